//! Applies batches, and empties the tables of [`Batch::rewrite_table`] in place.
//!
//! A packet does not see a transaction as one step. It picks the old or the new rules anew in each base chain, and
//! looks up elements as they are at that moment. So each kind of object has its own way to stay whole for it:
//!
//! | Object | Treatment | Reason |
//! |---|---|---|
//! | Chain | Kept, with new rules | A packet could pass a new base chain before the commit, and the deleted one after it. |
//! | Map | Kept, with new elements | A deleted map is empty at once, also for a packet that is still in the old rules. |
//! | Dynamic set | Kept with its elements | Packets have written them. |
//! | Other set | Deleted and added | A deleted set keeps its elements, so the old rules see the elements that belong to them. |
//!
//! An object is deleted if the batch does not add it, or defines it differently.

use std::collections::BTreeMap;

use rustix::io::Errno;

use crate::Table;
use crate::attribute::{Writer, find};
use crate::batch::{Batch, Kind, Message, SET_ANONYMOUS, SET_DYNAMIC, SET_MAP};
use crate::list::{DUMP, GET_CHAIN, GET_SET, GET_TABLE, number, text};
use crate::socket::{Error, commit, query};

/// `NF_ACCEPT`, the default policy.
const ACCEPT: u32 = 1;

/// What a base chain is attached to.
#[derive(PartialEq, Eq)]
struct BaseChain {
    kind: String,
    hook: u32,
    priority: u32,
    policy: u32,
}

/// The definition of a named set.
#[derive(PartialEq, Eq)]
struct SetType {
    flags: u32,
    key_type: Option<u32>,
    key_length: Option<u32>,
    data_type: Option<u32>,
    timeout: Option<Vec<u8>>,
}

/// The chains and named sets of a table, by name.
#[derive(Default)]
struct Contents {
    chains: BTreeMap<String, Option<BaseChain>>,
    sets: BTreeMap<String, SetType>,
}

/// Applies a batch atomically, in the calling thread's network namespace.
///
/// # Errors
///
/// If the kernel rejects a change, or the process lacks `CAP_NET_ADMIN`.
pub fn apply(batch: &Batch) -> Result<(), Error> {
    let error = match in_place(batch) {
        Ok(None) => return commit(batch),
        Ok(Some(in_place)) => match commit(&in_place) {
            Ok(()) => return Ok(()),
            Err(error) => error,
        },
        Err(error) => error,
    };
    // Another program's table may have objects that cannot be deleted one by one, and old kernels count a chain as used
    // after its last reference is gone. The batch as it is replaces the table, and reports any error of its own.
    commit(batch)?;
    tracing::info!(%error, "failed to rewrite an nftables table in place, replaced it instead");
    Ok(())
}

/// Returns a batch with the same result that deletes none of the rewritten tables, or `None` if there is none to keep.
fn in_place(batch: &Batch) -> Result<Option<Batch>, Error> {
    let mut existing = BTreeMap::new();
    for &index in batch.rewrites() {
        if let Some(contents) = Contents::in_kernel(&batch.message_at(index))? {
            existing.insert(index, contents);
        }
    }
    if existing.is_empty() {
        return Ok(None);
    }
    let mut result = Batch::default();
    for index in 0..batch.len() {
        let message = batch.message_at(index);
        if let Some(contents) = existing.get(&index) {
            let wanted = Contents::added_after(batch, index);
            let table = Table::new(message.family, table_name(&message));
            contents.clear(&mut result, &table, &wanted);
        } else {
            result.push(&message);
        }
    }
    Ok(Some(result))
}

impl Contents {
    /// Reads the table that a message refers to. It is `None` if it is missing, or has a flag such as `dormant`.
    fn in_kernel(message: &Message<'_>) -> Result<Option<Self>, Error> {
        let family = message.family as u8;
        let table = table_name(message);
        let mut name = Writer::default();
        name.text(1, table);
        let parse_flags = |content: &[u8]| number(find(content, 2)?);
        match query(GET_TABLE, 0, family, &name.0, parse_flags) {
            Ok(flags) if flags == [0] => {}
            Ok(_) | Err(Error::Socket(Errno::NOENT)) => return Ok(None),
            Err(error) => return Err(error),
        }
        // The kernel lists the chains of all tables.
        let chains = query(GET_CHAIN, DUMP, family, &name.0, |content| {
            (text(find(content, 1)?)? == table).then(|| parse_chain(content))?
        })?;
        let sets = query(GET_SET, DUMP, family, &name.0, parse_set)?;
        Ok(Some(Self {
            chains: chains.into_iter().collect(),
            sets: sets.into_iter().collect(),
        }))
    }

    /// What a batch adds to the table of the message at `index`, after that message.
    fn added_after(batch: &Batch, index: usize) -> Self {
        let first = batch.message_at(index);
        let mut contents = Self::default();
        for later in index + 1..batch.len() {
            let message = batch.message_at(later);
            if message.family != first.family || table_name(&message) != table_name(&first) {
                continue;
            }
            if message.is(Kind::NewChain) {
                contents.chains.extend(parse_chain(message.attributes));
            } else if message.is(Kind::NewSet) {
                contents.sets.extend(parse_set(message.attributes));
            }
        }
        contents
    }

    /// Removes all that `wanted` cannot reuse. Rules refer to sets, and both refer to chains, which gives the order.
    fn clear(&self, batch: &mut Batch, table: &Table, wanted: &Self) {
        batch.flush_table(table);
        for (name, set) in &self.sets {
            let is_wanted = wanted.sets.get(name) == Some(set);
            if is_wanted && set.flags & SET_DYNAMIC != 0 {
                continue;
            }
            if is_wanted && set.flags & SET_MAP != 0 {
                batch.flush_set(table, name);
            } else {
                batch.delete_set(table, name);
            }
        }
        for (name, chain) in &self.chains {
            if wanted.chains.get(name) != Some(chain) {
                batch.delete_chain(table, name);
            }
        }
    }
}

fn table_name<'a>(message: &Message<'a>) -> &'a str {
    let name = find(message.attributes, 1).and_then(text);
    name.expect("every message of a batch names its table")
}

/// Decodes `NFT_MSG_NEWCHAIN`, which has the same form in a batch and in the kernel's list.
fn parse_chain(content: &[u8]) -> Option<(String, Option<BaseChain>)> {
    let name = text(find(content, 3)?)?.to_owned();
    let Some(hook) = find(content, 4) else {
        return Some((name, None));
    };
    let base = BaseChain {
        kind: text(find(content, 7)?)?.to_owned(),
        hook: number(find(hook, 1)?)?,
        priority: number(find(hook, 2)?)?,
        policy: find(content, 5).and_then(number).unwrap_or(ACCEPT),
    };
    Some((name, Some(base)))
}

/// Decodes `NFT_MSG_NEWSET`. It skips anonymous sets, which go with their rules.
fn parse_set(content: &[u8]) -> Option<(String, SetType)> {
    let number_of = |attribute| find(content, attribute).and_then(number);
    let set = SetType {
        flags: number_of(3).unwrap_or(0),
        key_type: number_of(4),
        key_length: number_of(5),
        data_type: number_of(6),
        timeout: find(content, 11).map(<[u8]>::to_vec),
    };
    let name = text(find(content, 2)?)?;
    (set.flags & SET_ANONYMOUS == 0).then(|| (name.to_owned(), set))
}
