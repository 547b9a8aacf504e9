//! MVCC index entry: one key with all its versions (etcd's `keyIndex`).
//!
//! After compaction almost every key has one version, so a single version is stored inline and only several need an
//! allocation. An entry takes 40 bytes plus its key.

use super::revision::Version;

/// A key and its versions, oldest first, never empty while it is in the tree.
#[derive(Debug, Clone, Copy)]
pub(super) struct Entry<'a> {
    pub(super) key: &'a [u8],
    pub(super) versions: &'a Versions,
}

#[derive(Debug)]
pub(super) enum Versions {
    One(Version),
    Many(Vec<Version>),
}

const _: () = assert!(size_of::<Version>() == 32);
const _: () = assert!(size_of::<Versions>() == 32);

impl Versions {
    pub(super) fn as_slice(&self) -> &[Version] {
        match self {
            Self::One(version) => std::slice::from_ref(version),
            Self::Many(versions) => versions,
        }
    }

    /// The newest version.
    pub(super) fn last(&self) -> &Version {
        self.as_slice()
            .last()
            .expect("an entry has at least one version")
    }

    /// True when the newest version is not a deletion.
    pub(super) fn is_live(&self) -> bool {
        !self.last().is_tombstone()
    }

    /// The version visible at `main`, unless the key did not exist then.
    pub(super) fn at(&self, main: i64) -> Option<&Version> {
        let versions = self.as_slice();
        let after = versions.partition_point(|version| version.main() <= main);
        let version = versions[..after].last()?;
        (!version.is_tombstone()).then_some(version)
    }

    /// The version that a compaction at `main` would keep by etcd's index, of which the hash is
    /// made (`doCompact` in mvcc/key_index.go): the one visible, or a deletion in `main` itself,
    /// also where the same transaction wrote the key again.
    pub(super) fn kept_at(&self, main: i64) -> Option<&Version> {
        let versions = self.as_slice();
        let first = versions.partition_point(|version| version.main() < main);
        let own = versions[first..].iter();
        let mut own = own.take_while(|version| version.main() == main);
        let deletion = own.find(|version| version.is_tombstone());
        deletion.or_else(|| self.at(main))
    }

    /// Appends a version; revisions only grow.
    pub(super) fn push(&mut self, version: Version) {
        let last = self.last().rev();
        assert!(
            version.rev() > last,
            "revision {:?} does not follow {last:?}",
            version.rev()
        );
        match self {
            Self::One(first) => *self = Self::Many(vec![*first, version]),
            Self::Many(versions) => {
                // Doubling would leave a quarter of the index empty.
                if versions.len() == versions.capacity() {
                    versions.reserve_exact(versions.len().div_ceil(4));
                }
                versions.push(version);
            }
        }
    }

    /// Returns how many of the oldest versions a compaction at `compact` removes: all before the newest one at or below
    /// it, and that one too if it is a tombstone older than `compact`.
    pub(super) fn dead_at(&self, compact: i64) -> usize {
        let versions = self.as_slice();
        let after = versions.partition_point(|version| version.main() <= compact);
        match versions[..after].last() {
            None => 0,
            Some(kept) if kept.is_tombstone() && kept.main() < compact => after,
            Some(_) => after - 1,
        }
    }

    /// Keeps `versions[from..to]`; returns false, and changes nothing, if nothing would be left.
    pub(super) fn keep(&mut self, from: usize, to: usize) -> bool {
        let kept = &self.as_slice()[from..to];
        *self = match kept {
            [] => return false,
            [only] => Self::One(*only),
            several => Self::Many(several.to_vec()),
        };
        true
    }
}
