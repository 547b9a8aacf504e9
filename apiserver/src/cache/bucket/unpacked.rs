//! The entries that a bucket has unpacked last. One write reads its object several times.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::cache::object::Packed;
use crate::cache::{Decompressor, Entry, Object, View};

const CAPACITY: usize = 32;

/// Newest first.
#[derive(Debug, Default)]
pub(super) struct Unpacked(Mutex<VecDeque<(Arc<Packed>, Arc<Entry>)>>);

impl Unpacked {
    /// As [`Object::entry`].
    pub(super) fn entry(&self, object: &Object) -> Arc<Entry> {
        let packed = match object.view() {
            View::Entry(entry) => return entry.clone(),
            View::Packed(packed) => packed,
        };
        if let Some((_, entry)) = self.0.lock().iter().find(|it| Arc::ptr_eq(&it.0, packed)) {
            return entry.clone();
        }
        let entry = Arc::new(packed.unpack(&mut Decompressor::default()));
        let mut entries = self.0.lock();
        entries.truncate(CAPACITY - 1);
        entries.push_front((packed.clone(), entry.clone()));
        entry
    }
}
