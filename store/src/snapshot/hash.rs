//! Computes the KV hash of a backup file for `etcdutl hashkv`.

use std::path::Path;

use super::{Digest, Error, Import, load};
use crate::mvcc::HashKv;

/// Computes the hash that a server restored from the backup would return for `revision` (0 for the latest). The file is
/// only read, entirely into memory.
///
/// # Errors
/// The file is corrupt, or the revision is compacted or in the future.
pub fn hash_kv(path: &Path, revision: i64) -> Result<HashKv, Error> {
    let import = Import::open(path, Digest::Ignored)?;
    let mut store = load::store(&import, path)?;
    while !store.compact_step(usize::MAX) {}
    Ok(store.hash_kv(revision)?)
}
