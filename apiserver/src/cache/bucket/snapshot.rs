//! An immutable view of a bucket's objects at one revision.

use std::ops::Bound;
use std::sync::{Arc, OnceLock};

use rpds::RedBlackTreeMapSync;

use crate::cache::{Decompressor, Entry, Object, View};

/// How many lists of one snapshot can be paginated at once without counting their objects for each page.
const MAX_REMAINDERS: usize = 8;

/// Objects by `<namespace>/<name>`. A clone shares all unchanged nodes.
pub(super) type Objects = RedBlackTreeMapSync<Arc<str>, Object>;

/// The state of a bucket at one revision.
///
/// [`Snapshot::get`] and [`Snapshot::from`] unpack compressed objects, such as pods, and the snapshot keeps those entries
/// until it is dropped.
#[derive(Clone, Debug)]
pub struct Snapshot {
    pub(super) objects: Objects,
    /// The revision of this state.
    pub revision: i64,
    /// The number of the first event after it.
    pub(super) next: u64,
    /// No object has changed since this revision.
    pub(super) since: i64,
    pub(super) unpacked: OnceLock<Arc<boxcar::Vec<Arc<Entry>>>>,
    /// Where the paginated lists of this snapshot go on, oldest first.
    pub(super) remainders: Vec<Remainder>,
}

/// The number of objects with a key prefix, from a key on.
#[derive(Clone, Debug)]
pub(super) struct Remainder {
    prefix: String,
    start: String,
    count: usize,
}

impl Snapshot {
    /// Whether no object has changed between two snapshots of a bucket.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.objects.ptr_eq(&other.objects)
    }

    /// Returns this snapshot as of an earlier revision, or `None` if the objects may have differed then.
    #[must_use]
    pub(crate) fn backdated(mut self, revision: i64) -> Option<Self> {
        let is_same = self.since <= revision && revision <= self.revision;
        self.revision = revision;
        is_same.then_some(self)
    }

    /// The number of objects.
    #[must_use]
    pub fn len(&self) -> usize {
        self.objects.size()
    }

    /// Whether there are no objects.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    /// Returns the object with this key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Arc<Entry>> {
        Some(self.entry(self.object(key)?, &mut Decompressor::default()))
    }

    /// As [`Snapshot::get`], without unpacking.
    pub(crate) fn object(&self, key: &str) -> Option<&Object> {
        self.objects.get(key)
    }

    /// The objects whose keys begin with `prefix`, from `start` on, by ascending key.
    pub fn from<'a>(
        &'a self,
        prefix: &'a str,
        start: &'a str,
    ) -> impl Iterator<Item = &'a Arc<Entry>> {
        let mut decompressor = Decompressor::default();
        self.range(prefix, start)
            .map(move |object| self.entry(object, &mut decompressor))
    }

    /// As [`Snapshot::from`], without unpacking.
    pub(crate) fn range<'a>(
        &'a self,
        prefix: &'a str,
        start: &'a str,
    ) -> impl Iterator<Item = &'a Object> {
        let first = if start > prefix { start } else { prefix };
        self.objects
            .range::<str, _>((Bound::Included(first), Bound::Unbounded))
            .take_while(move |(key, _)| has_prefix(key, prefix))
            .map(|(_, object)| object)
    }

    /// The number of objects after `page`, which is the beginning of [`Snapshot::range`]. Only a first page counts them.
    pub(crate) fn count_after(&mut self, prefix: &str, start: &str, page: &[Object]) -> usize {
        let is_same = |known: &Remainder| known.prefix == prefix && known.start == start;
        let with_page = match self.remainders.iter().position(is_same) {
            Some(position) => self.remainders.remove(position).count,
            None if prefix.is_empty() && start.is_empty() => self.len(),
            None => self.range(prefix, start).count(),
        };
        let count = with_page - page.len();
        if self.remainders.len() == MAX_REMAINDERS {
            self.remainders.remove(0);
        }
        self.remainders.extend(page.last().map(|last| Remainder {
            prefix: prefix.to_owned(),
            start: format!("{}\0", last.key()),
            count,
        }));
        count
    }

    fn entry<'a>(&'a self, object: &'a Object, decompressor: &mut Decompressor) -> &'a Arc<Entry> {
        if let View::Entry(entry) = object.view() {
            return entry;
        }
        let unpacked = self.unpacked.get_or_init(Arc::default);
        &unpacked[unpacked.push(object.entry(decompressor))]
    }
}

/// As `starts_with`. With AVX-512, glibc takes forty times as long to compare with an empty string, whose address is
/// not mapped, and the prefix of every request for all namespaces is one.
pub(crate) fn has_prefix(key: &str, prefix: &str) -> bool {
    prefix.is_empty() || key.starts_with(prefix)
}
