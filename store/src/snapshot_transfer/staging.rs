//! Staging area in which a received Raft snapshot is written and then published.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::Error;
use crate::backend::Backend;

/// Storage for received snapshots, of which one at a time may be in progress.
///
/// A published snapshot is durable, but a restart uses the old checkpoint until the WAL records the snapshot's index.
pub trait Staging: Send + Sync {
    /// Creates an empty backend, discarding any unpublished one.
    ///
    /// # Errors
    /// The backend cannot be created.
    fn begin(&self) -> Result<Arc<dyn Backend>, Error>;

    /// Durably publishes the filled backend under `index`. The caller must have dropped the backend.
    ///
    /// # Errors
    /// It cannot be made durable, or there is one of that index already.
    fn publish(&self, index: u64) -> Result<PathBuf, Error>;

    /// Removes the unpublished backend.
    fn abandon(&self);

    /// Removes a published snapshot that the member has rejected.
    fn discard(&self, path: &Path);
}
