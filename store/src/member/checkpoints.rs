//! Opens a member's backend checkpoints, its own or a received Raft snapshot, and removes replaced ones.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use prost::Message;

use super::Error;
use crate::apply::worker::Snapshots;
use crate::apply::{META_KEY, Meta, State};
use crate::backend::{Backend, LazyBackend, await_closed};
use crate::mvcc::{Options, Store, ValueSource};
use crate::raft::Received;
use crate::snapshot_transfer::{DiskStaging, Staging};

/// The timeout for readers of a replaced checkpoint to finish.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(60);

/// The directory in which the last damaged checkpoint is kept.
pub(super) const DAMAGED: &str = "damaged";

/// Opens, installs and discards a member's checkpoints.
pub struct Checkpoints {
    /// Reads values that are only in the WAL.
    pub(super) values: Arc<dyn ValueSource>,
    /// The staging area of received snapshots.
    pub(super) staging: Arc<DiskStaging>,
    /// The checkpoint of the current state.
    pub(super) current: Mutex<PathBuf>,
}

impl Checkpoints {
    /// Moves the current checkpoint to [`DAMAGED`], in place of an earlier one.
    pub(super) fn set_aside(&self) -> Result<(), Error> {
        let current = self.current.lock().clone();
        if !current.exists() {
            return Ok(());
        }
        let aside = current.with_file_name(DAMAGED);
        self.staging.discard(&aside);
        std::fs::rename(&current, &aside).map_err(Error::io("set aside", &current))?;
        tracing::warn!(path = %aside.display(), "set the damaged checkpoint aside; it may be deleted");
        osutil::fs::sync_name(&aside).map_err(Error::io("sync", &aside))
    }

    /// The store in the checkpoint at `path`.
    ///
    /// # Errors
    /// The checkpoint cannot be read.
    pub(super) fn store(&self, path: &Path, backend: Arc<dyn Backend>) -> Result<Store, Error> {
        let options = Options {
            values: Some(self.values.clone()),
            ..Options::default()
        };
        Store::open(backend, options).map_err(|source| Error::Mvcc {
            path: path.to_owned(),
            source,
        })
    }
}

/// Reads a checkpoint's metadata; `None` if the backend is empty.
///
/// # Errors
/// The checkpoint cannot be read.
pub(super) fn read_meta(backend: &dyn Backend) -> Result<Option<Meta>, Error> {
    let Some(bytes) = backend.get(META_KEY)? else {
        return Ok(None);
    };
    Ok(Some(
        Meta::decode(bytes).map_err(crate::apply::MetaError::from)?,
    ))
}

impl Snapshots for Checkpoints {
    fn open(&self, received: &Received) -> Result<State, Box<dyn std::error::Error + Send + Sync>> {
        let backend: Arc<dyn Backend> = Arc::new(LazyBackend::open(&received.path)?);
        let meta = read_meta(&*backend)?.ok_or("checkpoint is incomplete")?;
        let store = self.store(&received.path, backend)?;
        let state = meta.restore(store)?;
        if state.applied != (received.index, received.term) {
            return Err(format!(
                "checkpoint is at entry {}, expected {}",
                state.applied.0, received.index
            )
            .into());
        }
        Ok(state)
    }

    fn installed(&self, received: &Received) {
        let replaced = std::mem::replace(&mut *self.current.lock(), received.path.clone());
        let staging = self.staging.clone();
        let removing = std::thread::Builder::new()
            .name("remove".into())
            .spawn(move || {
                // Otherwise the next start removes it.
                if await_closed(&replaced, CLOSE_TIMEOUT).is_ok() {
                    staging.discard(&replaced);
                }
            });
        if let Err(error) = removing {
            tracing::warn!(%error, "failed to remove replaced checkpoint");
        }
    }

    fn repaired(&self, received: &Received) {
        if let Err(error) = self.set_aside() {
            tracing::warn!(?error, "failed to keep the damaged checkpoint");
        }
        self.installed(received);
    }

    fn discard(&self, path: &Path) {
        self.staging.discard(path);
    }
}
