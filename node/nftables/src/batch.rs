//! An nftables transaction (netlink batch): messages in call order, between a begin and an end message.
//!
//! ```text
//! | begin | add table | add chain | … | end |        each: | nlmsghdr: 16 | family, version, id: 4 | attributes |
//! ```
//! A message's sequence number is its index, which maps an error from the kernel back to the object.

use crate::attribute::Writer;
use crate::expression::{milliseconds, write_value, write_verdict};
use crate::table::SetData;
use crate::{Chain, Data, Element, Family, Rule, Set, SetUse, Table, Value};

const SUBSYSTEM: u16 = 10;
const BEGIN: u16 = 0x10;
const END: u16 = 0x11;
const REQUEST: u16 = 1;
const ACK: u16 = 4;
const CREATE: u16 = 0x400;
const APPEND: u16 = 0x800;
/// The size limit of one message's element list; an attribute has at most 64 KiB.
const MAX_LIST_BYTES: usize = 32 << 10;
/// The maximum comment length, including the null byte.
const MAX_COMMENT_BYTES: usize = 128;
/// The size of a message's two headers.
const HEADERS: usize = 20;
// From `enum nft_set_flags`.
pub(crate) const SET_ANONYMOUS: u32 = 0x1;
pub(crate) const SET_MAP: u32 = 0x8;
pub(crate) const SET_DYNAMIC: u32 = 0x20;

/// Message types (`enum nf_tables_msg_types`).
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    NewTable = 0,
    DeleteTable = 2,
    NewChain = 3,
    DeleteChain = 5,
    NewRule = 6,
    DeleteRule = 8,
    NewSet = 9,
    DeleteSet = 11,
    NewElement = 12,
    DeleteElement = 14,
}

/// An atomic nftables transaction.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    messages: Vec<u8>,
    /// Each message's object, family and offset.
    objects: Vec<(String, Family, usize)>,
    sets: u32,
    /// The indexes of the messages that delete a table for [`Self::rewrite_table`].
    rewrites: Vec<usize>,
}

/// An encoded message of a batch.
pub(crate) struct Message<'a> {
    object: &'a str,
    kind: u16,
    flags: u16,
    pub(crate) family: Family,
    pub(crate) attributes: &'a [u8],
}

impl Message<'_> {
    pub(crate) fn is(&self, kind: Kind) -> bool {
        self.kind == SUBSYSTEM << 8 | kind as u16
    }
}

impl Batch {
    /// Whether it has no messages.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    /// How many messages it has.
    #[must_use]
    pub fn len(&self) -> usize {
        self.objects.len()
    }

    /// The object of each message, in order.
    pub fn objects(&self) -> impl Iterator<Item = &str> {
        self.objects.iter().map(|(object, ..)| object.as_str())
    }

    /// Creates a table unless it exists.
    pub fn add_table(&mut self, table: &Table) {
        self.message(Kind::NewTable, table, CREATE, "table".into(), |_| {});
    }

    /// Deletes a table and its contents. The table must exist.
    pub fn delete_table(&mut self, table: &Table) {
        self.message(Kind::DeleteTable, table, 0, "table".into(), |_| {});
    }

    /// Creates an empty table, replacing any existing one. A packet in flight may miss the rules of both.
    pub fn replace_table(&mut self, table: &Table) {
        self.remove_table(table);
        self.add_table(table);
    }

    /// Makes a table hold what the rest of the batch adds to it, without a gap for packets in flight.
    ///
    /// Dynamic sets that are added again keep their elements. If the kernel refuses to reuse what the table has, the
    /// table is replaced.
    pub fn rewrite_table(&mut self, table: &Table) {
        self.remove_table(table);
        self.rewrites.push(self.len() - 1);
        self.add_table(table);
    }

    /// Removes the rules of all chains.
    pub(crate) fn flush_table(&mut self, table: &Table) {
        self.message(Kind::DeleteRule, table, 0, "rules".into(), |_| {});
    }

    /// Deletes a table if it exists.
    pub fn remove_table(&mut self, table: &Table) {
        self.add_table(table);
        self.delete_table(table);
    }

    /// Creates a chain unless it exists. A chain must be added before any jump to it.
    pub fn add_chain(&mut self, table: &Table, chain: &Chain) {
        let object = format!("chain {}", chain.name);
        self.message(Kind::NewChain, table, CREATE, object, |out| {
            out.text(3, &chain.name);
            if let Some((kind, hook, priority)) = &chain.base {
                out.nest(4, |out| {
                    out.u32(1, *hook as u32);
                    out.bytes(2, &priority.to_be_bytes());
                });
                out.text(7, kind);
            }
        });
    }

    /// Deletes an unreferenced chain and its rules.
    pub fn delete_chain(&mut self, table: &Table, name: &str) {
        self.flush_chain(table, name);
        let object = format!("chain {name}");
        self.message(Kind::DeleteChain, table, 0, object, |out| out.text(3, name));
    }

    /// Removes the rules of a chain.
    pub fn flush_chain(&mut self, table: &Table, name: &str) {
        let object = format!("rules of chain {name}");
        self.message(Kind::DeleteRule, table, 0, object, |out| out.text(2, name));
    }

    /// Adds a rule at the end of a chain.
    pub fn add_rule(&mut self, table: &Table, chain: &str, rule: &Rule) {
        let mut numbers = Vec::new();
        for step in &rule.steps {
            let number = match step {
                crate::Expression::Lookup {
                    set: SetUse::Inline(set, elements),
                    ..
                } => {
                    let number = self.new_set(table, set, true);
                    self.elements(Kind::NewElement, table, set, Some(number), elements);
                    number
                }
                _ => 0,
            };
            numbers.push(number);
        }
        let object = format!("rule in chain {chain}");
        self.message(Kind::NewRule, table, CREATE | APPEND, object, |out| {
            out.text(2, chain);
            out.nest(4, |out| {
                if let Some(prologue) = rule.prologue {
                    prologue.write(out);
                }
                for (step, number) in rule.steps.iter().zip(numbers) {
                    step.write(out, table.family, number);
                }
                if let Some(epilogue) = rule.epilogue {
                    epilogue.write(out);
                }
            });
            if !rule.comment.is_empty() {
                out.bytes(7, &comment(&rule.comment));
            }
        });
    }

    /// Creates a set or map unless it exists.
    pub fn add_set(&mut self, table: &Table, set: &Set) {
        self.new_set(table, set, false);
    }

    /// Removes a set that no rule uses any more.
    pub fn delete_set(&mut self, table: &Table, name: &str) {
        let object = format!("set {name}");
        self.message(Kind::DeleteSet, table, 0, object, |out| out.text(2, name));
    }

    /// Removes the elements of a set.
    pub(crate) fn flush_set(&mut self, table: &Table, name: &str) {
        let object = format!("elements of set {name}");
        self.message(Kind::DeleteElement, table, 0, object, |out| {
            out.text(2, name);
        });
    }

    /// Adds elements. An existing element is an error only if its data differs: delete it first.
    pub fn add_elements(&mut self, table: &Table, set: &Set, elements: &[Element]) {
        self.elements(Kind::NewElement, table, set, None, elements);
    }

    /// Deletes elements, which must exist.
    pub fn delete_elements(&mut self, table: &Table, set: &Set, elements: &[Element]) {
        self.elements(Kind::DeleteElement, table, set, None, elements);
    }

    fn new_set(&mut self, table: &Table, set: &Set, inline: bool) -> u32 {
        self.sets += 1;
        let number = self.sets;
        let name = if inline { set.inline_name() } else { &set.name };
        let object = format!("set {name}");
        self.message(Kind::NewSet, table, CREATE, object, |out| {
            out.text(2, name);
            out.u32(3, flags(set, inline));
            let (kind, length) = set.key_type();
            out.u32(4, kind);
            out.u32(5, to_u32(length));
            match &set.data {
                None => {}
                Some(SetData::Verdict) => {
                    out.u32(6, 0xffff_ff00);
                    out.u32(7, 0);
                }
                Some(SetData::Value(types)) => {
                    let (kind, length) = crate::value::joined(types);
                    out.u32(6, kind);
                    out.u32(7, to_u32(length));
                }
            }
            if set.intervals && set.is_concatenated() {
                out.nest(9, |out| {
                    out.nest(2, |out| {
                        for part in &set.key {
                            out.nest(1, |out| out.u32(1, to_u32(part.length())));
                        }
                    });
                });
            }
            out.u32(10, number);
            if let Some(timeout) = set.timeout {
                out.u64(11, milliseconds(timeout));
            }
            // NFTNL_UDATA_SET_KEYBYTEORDER: only `nft list` reads it.
            let host = matches!(
                set.key[..],
                [crate::Type::Number | crate::Type::Mark | crate::Type::Interface]
            );
            let order = if host { 1_u32 } else { 2 };
            let mut user_data = vec![0, 4];
            user_data.extend_from_slice(&order.to_ne_bytes());
            out.bytes(13, &user_data);
        });
        number
    }

    fn elements(
        &mut self,
        kind: Kind,
        table: &Table,
        set: &Set,
        number: Option<u32>,
        elements: &[Element],
    ) {
        let mut rest = elements.iter().peekable();
        while rest.peek().is_some() {
            let mut list = Writer::default();
            let mut first = None;
            while let Some(element) = rest.next_if(|_| list.0.len() < MAX_LIST_BYTES) {
                first.get_or_insert(element);
                write_element(&mut list, set, element);
            }
            let name = if number.is_some() {
                set.inline_name()
            } else {
                &set.name
            };
            let object = match first {
                Some(first) => format!("elements of set {name} from {}", hexadecimal(&first.key)),
                None => format!("elements of set {name}"),
            };
            self.message(kind, table, CREATE, object, |out| {
                out.text(2, name);
                out.nest(3, |out| out.0.append(&mut list.0));
                if let Some(number) = number {
                    out.u32(4, number);
                }
            });
        }
    }

    /// Appends a message, whose first attribute is always the table's name.
    fn message(
        &mut self,
        kind: Kind,
        table: &Table,
        flags: u16,
        object: String,
        attributes: impl FnOnce(&mut Writer),
    ) {
        let mut out = Writer::default();
        out.text(1, &table.name);
        attributes(&mut out);
        let flags = if matches!(kind, Kind::DeleteElement) {
            0
        } else {
            flags
        };
        self.push(&Message {
            object: &format!("{object} of table {}", table.name),
            kind: SUBSYSTEM << 8 | kind as u16,
            flags,
            family: table.family,
            attributes: &out.0,
        });
    }

    /// Appends an encoded message, with the next sequence number.
    pub(crate) fn push(&mut self, message: &Message<'_>) {
        self.objects.push((
            message.object.to_owned(),
            message.family,
            self.messages.len(),
        ));
        header(
            &mut self.messages,
            message.kind,
            message.flags,
            to_u32(self.objects.len()),
            message.family as u8,
            0,
            message.attributes.len(),
        );
        self.messages.extend_from_slice(message.attributes);
    }

    /// The message at an index below [`Self::len`].
    pub(crate) fn message_at(&self, index: usize) -> Message<'_> {
        let (object, family, start) = &self.objects[index];
        let next = self.objects.get(index + 1);
        let end = next.map_or(self.messages.len(), |(.., start)| *start);
        let bytes = &self.messages[*start..end];
        Message {
            object,
            kind: u16::from_ne_bytes([bytes[4], bytes[5]]),
            flags: u16::from_ne_bytes([bytes[6], bytes[7]]),
            family: *family,
            attributes: &bytes[HEADERS..],
        }
    }

    pub(crate) fn rewrites(&self) -> &[usize] {
        &self.rewrites
    }

    /// Encodes the batch, requesting an ACK for the last message.
    pub(crate) fn bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.messages.len() + 40);
        header(&mut bytes, BEGIN, 0, 0, 0, SUBSYSTEM, 0);
        let offset = bytes.len();
        bytes.extend_from_slice(&self.messages);
        if let Some((.., last)) = self.objects.last() {
            let flags = offset + last + 6;
            let both = u16::from_ne_bytes([bytes[flags], bytes[flags + 1]]) | ACK;
            bytes[flags..flags + 2].copy_from_slice(&both.to_ne_bytes());
        }
        header(
            &mut bytes,
            END,
            0,
            to_u32(self.objects.len() + 1),
            0,
            SUBSYSTEM,
            0,
        );
        bytes
    }

    /// The object of the message with this sequence number; `None` for the batch itself.
    pub(crate) fn object(&self, sequence: u32) -> Option<&str> {
        let index = usize::try_from(sequence).ok()?.checked_sub(1)?;
        self.objects.get(index).map(|(object, ..)| object.as_str())
    }
}

/// `nlmsghdr` and `nfgenmsg`.
pub(crate) fn header(
    out: &mut Vec<u8>,
    kind: u16,
    flags: u16,
    sequence: u32,
    family: u8,
    id: u16,
    content: usize,
) {
    out.extend_from_slice(&to_u32(HEADERS + content).to_ne_bytes());
    out.extend_from_slice(&kind.to_ne_bytes());
    out.extend_from_slice(&(flags | REQUEST).to_ne_bytes());
    out.extend_from_slice(&sequence.to_ne_bytes());
    out.extend_from_slice(&0_u32.to_ne_bytes());
    out.extend_from_slice(&[family, 0]);
    out.extend_from_slice(&id.to_be_bytes());
}

fn write_element(out: &mut Writer, set: &Set, element: &Element) {
    let joined = set.is_concatenated();
    out.nest(1, |out| {
        write_value(out, 1, &element.key);
        match &element.data {
            None => {}
            Some(Data::Value(value)) => write_value(out, 2, value),
            Some(Data::Verdict(verdict)) => write_verdict(out, 2, verdict),
        }
        if let Some(timeout) = element.timeout {
            out.u64(4, milliseconds(timeout));
        }
        if set.intervals && joined {
            write_value(out, 10, element.last.as_ref().unwrap_or(&element.key));
        }
    });
    // Without concatenation, an interval is two elements: its start and its exclusive end.
    if set.intervals && !joined {
        let last = element.last.as_ref().unwrap_or(&element.key);
        if let Some(next) = last.next() {
            out.nest(1, |out| {
                write_value(out, 1, &next);
                out.u32(3, 1);
            });
        }
    }
}

/// `enum nft_set_flags`
fn flags(set: &Set, inline: bool) -> u32 {
    let mut flags = 0;
    for (bit, is_set) in [
        (SET_ANONYMOUS | 0x2, inline),
        (0x4, set.intervals),
        (SET_MAP, set.data.is_some()),
        (0x10, set.timeout.is_some()),
        (SET_DYNAMIC, set.dynamic),
        (0x80, set.intervals && set.is_concatenated()),
    ] {
        if is_set {
            flags |= bit;
        }
    }
    flags
}

/// Encodes a comment as nft does: type, length, null-terminated text.
fn comment(text: &str) -> Vec<u8> {
    let mut end = text.len().min(MAX_COMMENT_BYTES - 1);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    let length = u8::try_from(end + 1).expect("the comment was truncated");
    let mut bytes = vec![0, length];
    bytes.extend_from_slice(&text.as_bytes()[..end]);
    bytes.push(0);
    bytes
}

fn hexadecimal(value: &Value) -> String {
    value.0.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn to_u32(number: usize) -> u32 {
    u32::try_from(number).expect("batches are far below 4 GiB")
}
