//! Free-space allocator for the extent file. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Gaps never touch each other, nor the end.
#[derive(Debug, Default)]
pub(super) struct Space {
    /// All is free from here on.
    end: u64,
    /// Where each gap begins and ends.
    gaps: BTreeMap<u64, u64>,
    /// The free ranges as (length, start), for lookup by size.
    by_len: BTreeSet<(u64, u64)>,
}

impl Space {
    /// All but `taken` is free; `None` if two of them overlap.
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

    /// Where `len` bytes go: into the smallest gap that has room, or to the end.
    pub(super) fn take(&mut self, len: u64) -> u64 {
        let Some(&(room, start)) = self.by_len.range((len, 0)..).next() else {
            self.end += len;
            return self.end - len;
        };
        self.remove(start..start + room);
        self.add(start + len..start + room);
        start
    }

    /// Frees what was taken. Returns it together with the gaps beside it.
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

    /// All is free from here on.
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
