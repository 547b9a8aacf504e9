//! Conditions that let several revisions be in flight to etcd at once, and apply only in order.
//!
//! A transaction cannot compare the store's revision, so it recognises its predecessor by the keys:
//!
//! - A put leaves its revision on its key, until that is changed again.
//! - A deletion leaves only an absence. If the key was created after the target's known revision, it was absent before
//!   too, and a put since its creation has to tell the two apart.
//!
//! A read of the wanted revision within the transaction would be exact, but etcd's other members leave reads out when they
//! apply it, and would diverge.

use std::collections::HashMap;

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::mvccpb::KeyValue;

use super::changes::{Revision, has_revision, is_absent};

/// The revisions after one that the target is known to have applied.
#[derive(Default)]
pub(super) struct Chain<'a> {
    /// The current pair of each key that they have put.
    live: HashMap<&'a Bytes, &'a KeyValue>,
    first: Option<i64>,
}

impl<'a> Chain<'a> {
    /// Adds the next revision, which changes no key twice. Returns conditions that hold right after it and at no earlier
    /// revision of the chain, if there are any.
    pub(super) fn push(&mut self, revision: &'a Revision) -> Option<Vec<pb::Compare>> {
        let first = *self.first.get_or_insert(revision.number);
        // The deleted key that has existed the longest, with its creation if that is in the chain.
        let mut deleted = None;
        for change in &revision.changes {
            let key = &change.pair.key;
            if change.is_put {
                self.live.insert(key, &change.pair);
                continue;
            }
            let created = self.live.remove(key).map(|pair| pair.create_revision);
            let candidate = (created.filter(|created| *created >= first), key);
            deleted = deleted.into_iter().chain([candidate]).min();
        }
        if let Some(put) = revision.changes.iter().find(|change| change.is_put) {
            return Some(vec![has_revision(&put.pair)]);
        }
        let (created, key) = deleted?;
        let Some(created) = created else {
            return Some(vec![is_absent(key)]);
        };
        let mut puts = self.live.values();
        let witness = puts.find(|pair| pair.mod_revision >= created)?;
        Some(vec![is_absent(key), has_revision(witness)])
    }
}

#[cfg(test)]
mod tests;
