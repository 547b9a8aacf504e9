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

    /// Finishes replay. The error names a missing entry.
    pub(super) fn settle(&mut self) -> Result<(), String> {
        if self.floating && self.runs.is_empty() {
            self.first = self.base + 1;
            self.last = self.base;
        } else if self.floating && self.first > self.base + 1 {
            return Err(format!(
                "the log begins with entry {}, but a snapshot covers only entries up to {}",
                self.first, self.base
            ));
        }
        self.floating = false;
        Ok(())
    }

    /// Adds the next entry. The error names the violated rule.
    pub(super) fn entry(&mut self, index: u64, term: u64) -> Result<Effect, String> {
        if index == u64::MAX {
            return Err("entry index overflows".to_owned());
        }
        if self.floating && (self.runs.is_empty() || index < self.first) {
            if index <= self.base {
                return Err(format!(
                    "entry {index} is at or before the snapshot mark {}",
                    self.base
                ));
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
            return Err(format!(
                "entry {index} is out of order: the next index must be from {} to {}",
                self.first,
                self.last + 1
            ));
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
                return Err(format!(
                    "entry {index} has term {term}, lower than the previous entry's {before}"
                ));
            }
            _ => self.runs.push((index, term)),
        }
        self.last = index;
        Ok(effect)
    }

    /// Adds a snapshot mark. The error names the violated rule.
    pub(super) fn mark(&mut self, mark: &SnapshotMark) -> Result<Effect, String> {
        if mark.index == u64::MAX {
            return Err("snapshot mark index overflows".to_owned());
        }
        let before_first = mark.index + 1 < self.first;
        if self.floating && (self.runs.is_empty() || before_first) && mark.index >= self.base {
            self.base = mark.index;
            return Ok(Effect::Nothing);
        }
        if before_first || mark.index < self.base {
            return Err(format!(
                "snapshot mark {} is older than the one at {}",
                mark.index,
                self.base.max(self.first - 1)
            ));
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
