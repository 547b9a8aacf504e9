//! Free-space allocator for the extent file. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The free gaps, which are never adjacent to each other or to the end.
#[derive(Debug, Default)]
pub(super) struct Space {
    /// The offset from which all space is free.
    end: u64,
    /// Where each gap begins and ends.
    gaps: BTreeMap<u64, u64>,
    /// The free ranges as (length, start), for lookup by size.
    by_len: BTreeSet<(u64, u64)>,
}

impl Space {
    /// Creates an allocator with these ranges in use; `None` if two overlap.
    pub(super) fn around(mut taken: Vec<Range<u64>>) -> Option<Self> {
        taken.sort_unstable_by_key(|part| part.start);
        let mut space = Self::default();
        for part in taken {
            if part.start < space.end {
                return None;
            }
            space.add(space.end..part.start);
            space.end = part.end;
        }
        Some(space)
    }

    /// Allocates `len` bytes in the smallest gap that fits, or at the end.
    pub(super) fn take(&mut self, len: u64) -> u64 {
        let Some(&(room, start)) = self.by_len.range((len, 0)..).next() else {
            self.end += len;
            return self.end - len;
        };
        self.remove(start..start + room);
        self.add(start + len..start + room);
        start
    }

    /// Frees a range. Returns it merged with the adjacent gaps.
    pub(super) fn give(&mut self, mut part: Range<u64>) -> Range<u64> {
        if let Some((&start, &end)) = self.gaps.range(..part.start).next_back()
            && end == part.start
        {
            self.remove(start..end);
            part.start = start;
        }
        if let Some(&end) = self.gaps.get(&part.end) {
            self.remove(part.end..end);
            part.end = end;
        }
        match part.end == self.end {
            true => self.end = part.start,
            false => self.add(part.clone()),
        }
        part
    }

    /// The offset from which all space is free.
    pub(super) fn end(&self) -> u64 {
        self.end
    }

    fn add(&mut self, gap: Range<u64>) {
        if !gap.is_empty() {
            self.gaps.insert(gap.start, gap.end);
            self.by_len.insert((gap.end - gap.start, gap.start));
        }
    }

    fn remove(&mut self, gap: Range<u64>) {
        self.gaps.remove(&gap.start);
        self.by_len.remove(&(gap.end - gap.start, gap.start));
    }
}
