//! Chooses the state over which the WAL is replayed.
//!
//! A manifest has the revision and the metadata has the Raft index. With one of each from different checkpoints, a
//! replay would silently skip or repeat writes.

use prost::Message;

use super::Error;
use crate::apply::{META_KEY, Meta, MetaError};
use crate::backend::salvage::Write;
use crate::mvcc::salvage::{MANIFEST_KEY, Manifest};
use crate::wal::salvage::Remains;

#[derive(Clone)]
pub(super) struct Base {
    pub(super) manifest: Manifest,
    pub(super) meta: Meta,
    /// If the two are not known to belong together: the index up to which the chunks probably have all writes.
    pub(super) keys_index: Option<u64>,
}

/// Returns the newest base, and older ones from which the log is complete. Chunks reach `last_revision`.
pub(super) fn choose(
    writes: &[Write],
    log: &Remains,
    last_revision: i64,
) -> Result<(Base, Vec<Base>), Error> {
    let mut last = Base {
        manifest: Manifest::empty(),
        meta: Meta::default(),
        keys_index: None,
    };
    let mut newest = last.clone();
    let mut older: Vec<Base> = Vec::new();
    let mut is_manifest_current = false;
    for write in writes {
        let manifest = write.entries.get(MANIFEST_KEY);
        let meta = write.entries.get(META_KEY);
        // A whole segment can be lost without a trace in sled's log, but not without one in the chunks.
        let is_unchanged =
            is_manifest_current && !write.follows_loss && last.manifest.revision() >= last_revision;
        is_manifest_current = write.is_whole && (manifest.is_some() || is_unchanged);
        if let Some(manifest) = manifest {
            last.manifest = Manifest::decode(manifest)?;
        }
        if let Some(meta) = meta {
            last.meta = Meta::decode(meta.clone()).map_err(MetaError::from)?;
        }
        if meta.is_some()
            && is_manifest_current
            && last.meta.applied_index >= newest.meta.applied_index
        {
            let previous = std::mem::replace(&mut newest, last.clone());
            let index = previous.meta.applied_index;
            if index < newest.meta.applied_index && continues(log, index, newest.meta.applied_index)
            {
                // The oldest needs the fewest chunks, and the latest has had the fewest replaced.
                older.truncate(1);
                older.push(previous);
            }
        } else if last.manifest.revision() == newest.manifest.revision() {
            // The same keys, in chunks that have been rewritten.
            newest.manifest = last.manifest.clone();
        }
    }
    let first_entry = log
        .entries
        .first()
        .map_or(0, |(entry, _)| entry.index.saturating_sub(1));
    let checkpointed = log.mark.max(last.meta.applied_index);
    let is_only_source = log.entries.is_empty() && !log.has_end;
    if is_only_source || !continues(log, newest.meta.applied_index, checkpointed) {
        last.keys_index = Some(checkpointed.max(first_entry));
        return Ok((last, Vec::new()));
    }
    Ok((newest, older))
}

/// Whether the log has every entry after `from`, up to `to`.
fn continues(log: &Remains, from: u64, to: u64) -> bool {
    let after = |index| {
        log.entries
            .partition_point(|(entry, _)| entry.index <= index) as u64
    };
    to <= from || after(to) - after(from) == to - from
}
