//! The applied entries: one log, on which all members must agree.

use std::collections::BTreeMap;

use anyhow::ensure;
use bytes::Bytes;
use proto::mvccpb::Event;
use store::apply::Reply;

use crate::history::Rejection;
use crate::timeline::Time;

/// An entry as a member applied it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Applied {
    /// Its log index.
    pub(crate) index: u64,
    /// Its term.
    pub(crate) term: u64,
    /// The encoded command; empty for none.
    pub(crate) data: Bytes,
    /// The result; `None` for an entry without a command.
    pub(crate) outcome: Option<Result<Reply, Rejection>>,
    /// The watch events that it produced.
    pub(crate) events: Vec<Event>,
    /// The revision after it.
    pub(crate) revision: i64,
}

/// An entry of the common log.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    /// As the first member applied it.
    pub(crate) applied: Applied,
    /// When the first member did.
    pub(crate) at: Time,
}

/// The applied log that all members must agree on.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    entries: BTreeMap<u64, Entry>,
    /// Digests of the state by applied index.
    states: BTreeMap<u64, (u64, String)>,
    /// The leader of each term.
    leaders: BTreeMap<u64, u64>,
}

impl Log {
    /// Records that a member applied an entry.
    ///
    /// # Errors
    /// Another member, or this one before a restart, applied something else at that index.
    pub(crate) fn record(&mut self, member: u64, applied: Applied, at: Time) -> anyhow::Result<()> {
        let index = applied.index;
        if let Some(known) = self.entries.get(&index) {
            ensure!(
                known.applied == applied,
                "member {member:x} applied entry {index} differently:\n it did {applied:?}\n before {:?}",
                known.applied
            );
            return Ok(());
        }
        self.entries.insert(index, Entry { applied, at });
        Ok(())
    }

    /// Records the digest of a member's state after an entry.
    ///
    /// # Errors
    /// Another member had a different state.
    pub(crate) fn state(&mut self, member: u64, index: u64, digest: String) -> anyhow::Result<()> {
        let (other, known) = self
            .states
            .entry(index)
            .or_insert_with(|| (member, digest.clone()));
        ensure!(
            *known == digest,
            "after entry {index} members {other:x} and {member:x} have different states:\n  {known}\n  {digest}"
        );
        Ok(())
    }

    /// Records that a member became leader.
    ///
    /// # Errors
    /// Another one led in that term.
    pub(crate) fn leads(&mut self, member: u64, term: u64) -> anyhow::Result<()> {
        let known = *self.leaders.entry(term).or_insert(member);
        ensure!(
            known == member,
            "both {known:x} and {member:x} lead in term {term}"
        );
        Ok(())
    }

    /// The entries in order.
    pub(crate) fn entries(&self) -> impl DoubleEndedIterator<Item = &Entry> {
        self.entries.values()
    }

    /// The last index.
    pub(crate) fn last(&self) -> u64 {
        self.entries.last_key_value().map_or(0, |(index, _)| *index)
    }

    /// How many terms had a leader.
    pub(crate) fn terms(&self) -> usize {
        self.leaders.len()
    }
}
