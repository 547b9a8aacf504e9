//! Delta compression of similar byte strings: LZ4 with another string as the dictionary.
//!
//! ```text
//! root (uncompressed) ◀── base (one per group, such as a ReplicaSet's pods) ◀── the other strings of the group
//! ```
//!
//! A base is an ordinary string of its group, so a group of one pays nothing for it. A dictionary is freed with the last
//! string that refers to it.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use lz4_flex::block::{compress_with_dict, decompress_into_with_dict};

/// LZ4 looks back 64 KiB, so a longer string would not reach its counterpart in the dictionary.
pub(super) const MAX_BYTES: usize = 60 << 10;
/// The root is replaced after this many bases, so that it keeps resembling them.
const BASES_PER_ROOT: usize = 64;
/// About what the names, UIDs and timestamps of any two objects differ by. No other dictionary would do better.
const SMALL_DELTA: usize = 384;

/// A compressed byte string.
#[derive(Debug)]
pub(super) struct Delta {
    dictionary: Dictionary,
    pub(super) compressed: Bytes,
    /// The uncompressed length.
    pub(super) len: usize,
}

#[derive(Debug)]
enum Dictionary {
    Root(Arc<[u8]>),
    Base(Arc<Delta>),
}

/// Keeps the last base decompressed. In key order, the objects of a group are adjacent.
#[derive(Debug, Default)]
pub(crate) struct Decompressor {
    base: Option<Arc<Delta>>,
    bytes: Vec<u8>,
}

impl Decompressor {
    /// Appends the uncompressed string.
    pub(super) fn append(&mut self, delta: &Delta, out: &mut Vec<u8>) {
        let start = out.len();
        out.resize(start + delta.len, 0);
        let dictionary = self.load(&delta.dictionary);
        decompress_into_with_dict(&delta.compressed, &mut out[start..], dictionary)
            .expect("this process has compressed it");
    }

    fn load<'a>(&'a mut self, dictionary: &'a Dictionary) -> &'a [u8] {
        let base = match dictionary {
            Dictionary::Root(root) => return root,
            Dictionary::Base(base) => base,
        };
        if !self.base.as_ref().is_some_and(|it| Arc::ptr_eq(it, base)) {
            self.bytes.clear();
            Self::default().append(base, &mut self.bytes);
            self.base = Some(base.clone());
        }
        &self.bytes
    }
}

/// Compresses the strings of one resource and encoding.
#[derive(Debug, Default)]
pub(super) struct Compressor {
    root: Arc<[u8]>,
    /// The number of bases since the root was replaced.
    bases: usize,
    decompressor: Decompressor,
}

impl Compressor {
    /// Compresses a string against its group's `base`. If that is a poor dictionary, the string replaces it.
    pub(super) fn compress(&mut self, bytes: &[u8], base: &mut Weak<Delta>) -> Arc<Delta> {
        // A much shorter base lacks something, as a pending pod lacks the status of a running one.
        let usable = base
            .upgrade()
            .filter(|it| bytes.len() <= it.len + it.len / 8);
        let mut from_base = usable.map(|base| self.delta(bytes, Dictionary::Base(base)));
        let small = SMALL_DELTA.max(bytes.len() / 8);
        if let Some(delta) = from_base.take_if(|it| it.compressed.len() <= small) {
            return delta;
        }
        if self.bases >= BASES_PER_ROOT || bytes.len() > 2 * self.root.len() {
            (self.root, self.bases) = (bytes.into(), 0);
        }
        let from_root = self.delta(bytes, Dictionary::Root(self.root.clone()));
        let is_better = |it: &Arc<Delta>| it.compressed.len() < from_root.compressed.len() * 2 / 3;
        from_base.filter(is_better).unwrap_or_else(|| {
            self.bases += 1;
            *base = Arc::downgrade(&from_root);
            from_root
        })
    }

    fn delta(&mut self, bytes: &[u8], dictionary: Dictionary) -> Arc<Delta> {
        let compressed = compress_with_dict(bytes, self.decompressor.load(&dictionary));
        Arc::new(Delta {
            dictionary,
            // Copied, because shrinking the larger buffer in place would keep most of its pages.
            compressed: Bytes::copy_from_slice(&compressed),
            len: bytes.len(),
        })
    }
}
