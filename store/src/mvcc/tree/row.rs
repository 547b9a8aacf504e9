//! The contents of a node: items in the order of their keys.
//!
//! The keys lie end to end in one buffer. A key costs its bytes and eight more, and a search touches a few neighbouring
//! cache lines, where keys with an allocation each would cost a miss for every comparison.

/// A row grows by so many places, so that its slack stays small.
const STEP: usize = 8;

/// See the module.
#[derive(Debug)]
pub(super) struct Row<T> {
    keys: Vec<u8>,
    /// Where each key ends.
    ends: Vec<usize>,
    items: Vec<T>,
}

impl<T> Row<T> {
    pub(super) fn new() -> Self {
        Self {
            keys: Vec::new(),
            ends: Vec::new(),
            items: Vec::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.items.len()
    }

    pub(super) fn key(&self, at: usize) -> &[u8] {
        &self.keys[self.start(at)..self.ends[at]]
    }

    pub(super) fn items(&self) -> &[T] {
        &self.items
    }

    pub(super) fn item_mut(&mut self, at: usize) -> &mut T {
        &mut self.items[at]
    }

    /// Where `key` is, or where it would have to go, among the keys from `low` on.
    pub(super) fn search(&self, mut low: usize, key: &[u8]) -> Result<usize, usize> {
        let mut high = self.len();
        while low < high {
            let middle = low.midpoint(high);
            match self.key(middle).cmp(key) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Equal => return Ok(middle),
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    pub(super) fn insert(&mut self, at: usize, key: &[u8], item: T) {
        if self.items.len() == self.items.capacity() {
            self.items.reserve_exact(STEP);
            self.ends.reserve_exact(STEP);
        }
        if self.keys.capacity() - self.keys.len() < key.len() {
            self.keys.reserve_exact(key.len() + self.keys.len() / 4);
        }
        let (start, end) = (self.start(at), self.keys.len());
        self.keys.resize(end + key.len(), 0);
        self.keys.copy_within(start..end, start + key.len());
        self.keys[start..start + key.len()].copy_from_slice(key);
        self.ends.insert(at, start);
        self.ends[at..].iter_mut().for_each(|end| *end += key.len());
        self.items.insert(at, item);
    }

    pub(super) fn remove(&mut self, at: usize) -> T {
        let key = self.start(at)..self.ends.remove(at);
        self.ends[at..].iter_mut().for_each(|end| *end -= key.len());
        self.keys.drain(key);
        if self.keys.len() < self.keys.capacity() / 4 {
            self.keys.shrink_to_fit();
        }
        self.items.remove(at)
    }

    /// Takes all from `at` on; what stays keeps no slack.
    pub(super) fn split_off(&mut self, at: usize) -> Self {
        let start = self.start(at);
        let right = Self {
            keys: self.keys.split_off(start),
            ends: self.ends.drain(at..).map(|end| end - start).collect(),
            items: self.items.split_off(at),
        };
        self.keys.shrink_to_fit();
        self.ends.shrink_to_fit();
        self.items.shrink_to_fit();
        right
    }

    /// Adds a row whose keys are all greater.
    pub(super) fn append(&mut self, right: Self) {
        let start = self.keys.len();
        self.keys.reserve_exact(right.keys.len());
        self.ends.reserve_exact(right.len());
        self.items.reserve_exact(right.len());
        self.keys.extend(right.keys);
        self.ends.extend(right.ends.iter().map(|end| start + end));
        self.items.extend(right.items);
    }

    fn start(&self, at: usize) -> usize {
        at.checked_sub(1).map_or(0, |before| self.ends[before])
    }
}
