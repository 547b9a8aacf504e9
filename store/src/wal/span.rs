//! Tracks the WAL's index range and terms, and enforces the ordering rules for entries and snapshot marks.
//!
//! The same rules validate a batch before it is written and the log during replay:
//!
//! - an entry's index is at most one past the last one;
//! - an entry at or below the last index replaces that entry and all later ones;
//! - a snapshot mark at an entry that the log holds, with the same term, is a checkpoint, and the entries stay. Any
//!   other mark is a received snapshot, which replaces the whole log.
//!
//! After the first segments have been removed, replay starts in the middle of the log: the span *floats* until a mark
//! shows that a snapshot covers everything before its first entry. A log that ends without such a mark is missing its
//! beginning.

use super::SnapshotMark;

/// The log's index range and terms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Span {
    floating: bool,
    /// While the first index is unknown: the last mark, which covers the entries up to it.
    base: u64,
    /// The first index that may still be replaced, or that will be written next.
    first: u64,
    /// The last index; `first - 1` if there is no entry.
    last: u64,
    /// Where each term begins, oldest first.
    runs: Vec<(u64, u64)>,
}

/// The effect of an entry or mark on earlier entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// Existing entries are unaffected.
    Nothing,
    /// Those at and above this index are gone.
    Truncate(u64),
}

/// The rule that an entry or mark breaks.
#[derive(Debug, thiserror::Error)]
pub(super) enum Disorder {
    #[error("{0} index overflows")]
    Overflow(&'static str),
    #[error(
        "the log begins with entry {first}, but a snapshot covers only entries up to {covered}"
    )]
    Beginning { first: u64, covered: u64 },
    #[error("entry {index} is at or before the snapshot mark {mark}")]
    Covered { index: u64, mark: u64 },
    #[error("entry {index} is out of order: the next index must be from {from} to {to}")]
    Index { index: u64, from: u64, to: u64 },
    #[error("entry {index} has term {term}, lower than the previous entry's {before}")]
    Term { index: u64, term: u64, before: u64 },
    #[error("snapshot mark {index} is older than the one at {before}")]
    Mark { index: u64, before: u64 },
}

impl Span {
    /// A log that starts at index 1 or, if `floating`, at any index.
    pub(super) fn new(floating: bool) -> Span {
        Span {
            floating,
            base: 0,
            first: 1,
            last: 0,
            runs: Vec::new(),
        }
    }

    /// The index of the last entry, or of the snapshot mark if no entry follows it.
    pub(super) fn last(&self) -> u64 {
        self.last
    }

    /// Finishes replay.
    pub(super) fn settle(&mut self) -> Result<(), Disorder> {
        if self.floating && self.runs.is_empty() {
            self.first = self.base + 1;
            self.last = self.base;
        } else if self.floating && self.first > self.base + 1 {
            return Err(Disorder::Beginning {
                first: self.first,
                covered: self.base,
            });
        }
        self.floating = false;
        Ok(())
    }

    /// Adds the next entry.
    pub(super) fn entry(&mut self, index: u64, term: u64) -> Result<Effect, Disorder> {
        if index == u64::MAX {
            return Err(Disorder::Overflow("entry"));
        }
        if self.floating && (self.runs.is_empty() || index < self.first) {
            if index <= self.base {
                return Err(Disorder::Covered {
                    index,
                    mark: self.base,
                });
            }
            let effect = match self.runs.is_empty() {
                true => Effect::Nothing,
                false => Effect::Truncate(index),
            };
            self.first = index;
            self.last = index;
            self.runs = vec![(index, term)];
            return Ok(effect);
        }
        if index < self.first || index > self.last + 1 {
            return Err(Disorder::Index {
                index,
                from: self.first,
                to: self.last + 1,
            });
        }
        let effect = if index <= self.last {
            self.runs.retain(|&(start, _)| start < index);
            Effect::Truncate(index)
        } else {
            Effect::Nothing
        };
        match self.runs.last() {
            Some(&(_, before)) if before == term => {}
            Some(&(_, before)) if before > term => {
                return Err(Disorder::Term {
                    index,
                    term,
                    before,
                });
            }
            _ => self.runs.push((index, term)),
        }
        self.last = index;
        Ok(effect)
    }

    /// Adds a snapshot mark.
    pub(super) fn mark(&mut self, mark: &SnapshotMark) -> Result<Effect, Disorder> {
        if mark.index == u64::MAX {
            return Err(Disorder::Overflow("snapshot mark"));
        }
        let before_first = mark.index + 1 < self.first;
        if self.floating && (self.runs.is_empty() || before_first) && mark.index >= self.base {
            self.base = mark.index;
            return Ok(Effect::Nothing);
        }
        if before_first || mark.index < self.base {
            return Err(Disorder::Mark {
                index: mark.index,
                before: self.base.max(self.first - 1),
            });
        }
        if mark.index + 1 == self.first {
            self.floating = false;
            return Ok(Effect::Nothing);
        }
        if self.term(mark.index) == Some(mark.term) {
            self.floating = false;
            self.first = mark.index + 1;
            let covering = self.runs.partition_point(|&(start, _)| start <= mark.index);
            self.runs.drain(..covering.saturating_sub(1));
            return Ok(Effect::Nothing);
        }
        *self = Span {
            floating: false,
            base: mark.index,
            first: mark.index + 1,
            last: mark.index,
            runs: Vec::new(),
        };
        Ok(Effect::Truncate(0))
    }

    fn term(&self, index: u64) -> Option<u64> {
        if index > self.last {
            return None;
        }
        let covering = self.runs.partition_point(|&(start, _)| start <= index);
        Some(self.runs[covering.checked_sub(1)?].1)
    }
}
