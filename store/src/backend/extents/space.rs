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
        taken.sort_unstable_by_key(|range| range.start);
        let mut space = Self::default();
        for range in taken {
            if range.start < space.end {
                return None;
            }
            space.add(space.end..range.start);
            space.end = range.end;
        }
        Some(space)
    }

    /// Allocates `len` bytes in the smallest gap that fits, or at the end.
    pub(super) fn take(&mut self, len: u64) -> u64 {
        let Some(&(gap_len, start)) = self.by_len.range((len, 0)..).next() else {
            self.end += len;
            return self.end - len;
        };
        self.remove(start..start + gap_len);
        self.add(start + len..start + gap_len);
        start
    }

    /// Frees a range. Returns it merged with the adjacent gaps.
    pub(super) fn free(&mut self, mut range: Range<u64>) -> Range<u64> {
        if let Some((&start, &end)) = self.gaps.range(..range.start).next_back()
            && end == range.start
        {
            self.remove(start..end);
            range.start = start;
        }
        if let Some(&end) = self.gaps.get(&range.end) {
            self.remove(range.end..end);
            range.end = end;
        }
        match range.end == self.end {
            true => self.end = range.start,
            false => self.add(range.clone()),
        }
        range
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
