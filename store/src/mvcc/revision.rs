//! MVCC revisions, and the 32-byte index record of one version of a key.

use std::num::NonZeroU64;

/// The position of a record in history: `main` counts write transactions, and `sub` orders the records within one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Revision {
    /// The store's revision after the transaction; the first write makes 2.
    pub main: i64,
    /// Counts from 0 within one transaction.
    pub sub: i64,
}

impl Revision {
    /// The smallest revision of transaction `main`.
    pub(crate) const fn first_of(main: i64) -> Self {
        Self { main, sub: 0 }
    }

    /// Of `len` sorted revision ranges, finds the last whose `first` revision is at most this one.
    ///
    /// The ranges tend to be equally long, so this interpolates and then gallops. That takes two or three probes
    /// instead of a binary search's dozen cache misses, and at worst twice as many.
    pub(super) fn locate(self, len: usize, first: impl Fn(usize) -> Self) -> Option<usize> {
        let (mut low, mut high) = (0, len.checked_sub(1)?);
        let oldest = Some(first(low)).filter(|oldest| *oldest <= self)?;
        let newest = first(high);
        if newest <= self {
            return Some(high);
        }
        let part = (self.main - oldest.main) as f64 / (newest.main - oldest.main).max(1) as f64;
        let (mut at, mut step) = ((part * high as f64) as usize, 1);
        // `low` starts at or before the revision, `high` after it.
        while high - low > 1 {
            at = at.clamp(low + 1, high - 1);
            let is_before = first(at) <= self;
            (low, high) = if is_before { (at, high) } else { (low, at) };
            step = step.min((high - low) / 2);
            at = if is_before { low + step } else { high - step };
            step *= 2;
        }
        Some(low)
    }
}

const TOMBSTONE: u64 = 1;
const LEASED: u64 = 2;

/// One version of a key as the index holds it. `main` is never zero, which leaves the index a
/// niche to tell one version from many without a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Version {
    main: NonZeroU64,
    create: u64,
    /// Version number, shifted left by two, above the bits [`TOMBSTONE`] and [`LEASED`].
    number: u64,
    sub: u32,
    value_len: u32,
}

impl Version {
    /// A put. Panics if a field is out of its range, which only a broken caller can cause.
    pub(super) fn put(rev: Revision, create: i64, number: i64, value_len: usize) -> Self {
        assert!(
            number > 0 && create > 0,
            "a put has a version and a create revision"
        );
        Self::new(rev, create, (number as u64) << 2, value_len)
    }

    /// Notes whether its record has a lease, so that a read without values skips the others.
    pub(super) fn with_lease(mut self, lease: i64) -> Self {
        if lease != 0 {
            self.number |= LEASED;
        }
        self
    }

    /// Creates the version of a deletion.
    pub(super) fn tombstone(rev: Revision) -> Self {
        Self::new(rev, 0, TOMBSTONE, 0)
    }

    fn new(rev: Revision, create: i64, number: u64, value_len: usize) -> Self {
        assert!(rev.main > 0, "revision {} is not positive", rev.main);
        Self {
            main: NonZeroU64::new(rev.main as u64).expect("checked to be positive"),
            create: create as u64,
            number,
            sub: u32::try_from(rev.sub).expect("a transaction has fewer than 2^32 operations"),
            value_len: u32::try_from(value_len).expect("a value is smaller than 4 GiB"),
        }
    }

    pub(super) fn main(&self) -> i64 {
        self.main.get() as i64
    }

    pub(super) fn rev(&self) -> Revision {
        Revision {
            main: self.main(),
            sub: i64::from(self.sub),
        }
    }

    pub(super) fn create(&self) -> i64 {
        self.create as i64
    }

    pub(super) fn number(&self) -> i64 {
        (self.number >> 2) as i64
    }

    pub(super) fn is_tombstone(&self) -> bool {
        self.number & TOMBSTONE != 0
    }

    pub(super) fn has_lease(&self) -> bool {
        self.number & LEASED != 0
    }

    pub(super) fn value_len(&self) -> usize {
        self.value_len as usize
    }
}

#[cfg(test)]
mod tests;
