//! Sorted key and item storage of one B+-tree node.
//!
//! Keys are concatenated in one buffer, and each has an eight-byte mark. Marks sort like their keys, so a search
//! compares marks and reads only the few keys whose marks are equal: in a large index every key comparison is a cache
//! miss that depends on the previous one.
//!
//! ```text
//! mark:  | hint: the three bytes after the row's common prefix | where the key ends, 40 bits |
//! ```

use std::cmp::Ordering;

/// A row's capacity grows in steps of this size, to keep its slack small.
const STEP: usize = 8;
const HINT_BYTES: usize = 3;
/// The bits of a mark that hold its key's end offset. No request has 4 GiB, and no row 256 keys.
const END: u64 = u64::MAX >> (8 * HINT_BYTES);
/// Marks per cache line.
const LINE_MARKS: usize = 8;

/// The keys and items of one node, in key order.
#[derive(Debug)]
pub(super) struct Row<T> {
    keys: Vec<u8>,
    /// The length of the keys' common prefix.
    shared: usize,
    marks: Vec<u64>,
    items: Vec<T>,
}

impl<T> Row<T> {
    pub(super) fn new() -> Self {
        Self {
            keys: Vec::new(),
            shared: 0,
            marks: Vec::new(),
            items: Vec::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.items.len()
    }

    pub(super) fn key(&self, at: usize) -> &[u8] {
        &self.keys[self.start(at)..self.start(at + 1)]
    }

    pub(super) fn items(&self) -> &[T] {
        &self.items
    }

    pub(super) fn item_mut(&mut self, at: usize) -> &mut T {
        &mut self.items[at]
    }

    /// Returns the index or insertion point of `key`, among the keys from `low` on.
    pub(super) fn search(&self, low: usize, key: &[u8]) -> Result<usize, usize> {
        let hint = hint(key, self.shared);
        // The cache lines are independent, so the CPU fetches them in parallel.
        let lines = self.marks[low..].chunks_exact(LINE_MARKS);
        let passed = lines.filter(|line| line[LINE_MARKS - 1] < hint).count();
        let from = self.skip(low + passed * LINE_MARKS, |mark| mark < hint);
        let to = self.skip(from, |mark| mark <= hint | END);
        // On a miss the key may lack the common prefix, which makes its hint meaningless.
        self.bisect(from, to, key).map_err(|at| {
            match key[..self.shared.min(key.len())].cmp(&self.keys[..self.shared]) {
                Ordering::Less => low,
                Ordering::Equal => at,
                Ordering::Greater => self.len(),
            }
        })
    }

    /// Returns the first index from `at` on whose mark fails the predicate.
    fn skip(&self, at: usize, is_passed: impl Fn(u64) -> bool) -> usize {
        let marks = self.marks[at..].iter();
        at + marks.take_while(|mark| is_passed(**mark)).count()
    }

    fn bisect(&self, mut low: usize, mut high: usize, key: &[u8]) -> Result<usize, usize> {
        while low < high {
            let middle = low.midpoint(high);
            match self.key(middle).cmp(key) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok(middle),
                Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    pub(super) fn insert(&mut self, at: usize, key: &[u8], item: T) {
        if self.items.len() == self.items.capacity() {
            self.items.reserve_exact(STEP);
            self.marks.reserve_exact(STEP);
        }
        if self.keys.capacity() - self.keys.len() < key.len() {
            self.keys.reserve_exact(key.len() + self.keys.len() / 4);
        }
        let is_alike = self.len() > 0 && key.starts_with(&self.keys[..self.shared]);
        let (start, end) = (self.start(at), self.keys.len());
        self.keys.resize(end + key.len(), 0);
        self.keys.copy_within(start..end, start + key.len());
        self.keys[start..start + key.len()].copy_from_slice(key);
        self.marks.insert(at, hint(key, self.shared) | start as u64);
        for mark in &mut self.marks[at..] {
            *mark += key.len() as u64;
        }
        self.items.insert(at, item);
        if !is_alike {
            self.renew_hints();
        }
    }

    pub(super) fn remove(&mut self, at: usize) -> T {
        let key = self.start(at)..self.start(at + 1);
        self.marks.remove(at);
        for mark in &mut self.marks[at..] {
            *mark -= key.len() as u64;
        }
        self.keys.drain(key);
        if self.marks.is_empty() {
            self.shared = 0;
        }
        if self.keys.len() < self.keys.capacity() / 4 {
            self.keys.shrink_to_fit();
        }
        self.items.remove(at)
    }

    /// Splits off the items from `at` on, and shrinks the rest to fit.
    pub(super) fn split_off(&mut self, at: usize) -> Self {
        let start = self.start(at);
        let mut right = Self {
            keys: self.keys.split_off(start),
            shared: 0,
            marks: self
                .marks
                .drain(at..)
                .map(|mark| mark - start as u64)
                .collect(),
            items: self.items.split_off(at),
        };
        self.keys.shrink_to_fit();
        self.marks.shrink_to_fit();
        self.items.shrink_to_fit();
        self.renew_hints();
        right.renew_hints();
        right
    }

    /// Adds a row whose keys are all greater.
    pub(super) fn append(&mut self, right: Self) {
        let start = self.keys.len() as u64;
        self.keys.reserve_exact(right.keys.len());
        self.marks.reserve_exact(right.len());
        self.items.reserve_exact(right.len());
        self.keys.extend(right.keys);
        self.marks
            .extend(right.marks.iter().map(|mark| mark + start));
        self.items.extend(right.items);
        self.renew_hints();
    }

    /// Recomputes the common prefix and the hints after it. Scans all keys, since a branch's first key may be out of
    /// order.
    fn renew_hints(&mut self) {
        let keys = (0..self.len()).map(|at| self.key(at));
        self.shared = keys.reduce(common_prefix).map_or(0, <[u8]>::len);
        for at in 0..self.len() {
            self.marks[at] = hint(self.key(at), self.shared) | (self.marks[at] & END);
        }
    }

    fn start(&self, at: usize) -> usize {
        at.checked_sub(1)
            .map_or(0, |before| (self.marks[before] & END) as usize)
    }
}

/// Returns the bytes of `key` after the common prefix as the high bits of a mark, zero-padded.
fn hint(key: &[u8], shared: usize) -> u64 {
    let byte = |at| u64::from(key.get(shared + at).copied().unwrap_or(0));
    (0..HINT_BYTES).fold(0, |hint, at| hint << 8 | byte(at)) << END.count_ones()
}

fn common_prefix<'a>(one: &'a [u8], other: &'a [u8]) -> &'a [u8] {
    match other.starts_with(one) {
        true => one,
        false => &one[..one.iter().zip(other).take_while(|(a, b)| a == b).count()],
    }
}

#[cfg(test)]
mod tests;
