//! In-memory staging of received snapshots, for tests and the simulation.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use super::{Error, Staging};
use crate::backend::{Backend, MemoryBackend};

/// In-memory [`Staging`]. The owner simulates a crash of the member: [`MemoryStaging::abandon`]
/// drops unpublished data, as a restart does.
#[derive(Default)]
pub(crate) struct MemoryStaging {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    in_progress: Option<Arc<MemoryBackend>>,
    published: BTreeMap<PathBuf, Arc<MemoryBackend>>,
}

impl MemoryStaging {
    /// Creates an empty staging area.
    #[must_use]
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// Returns the backend published at this path.
    #[must_use]
    pub(crate) fn backend(&self, path: &Path) -> Option<Arc<MemoryBackend>> {
        self.inner.lock().published.get(path).cloned()
    }

    /// The path under which a state of this index is published.
    #[must_use]
    pub(crate) fn path(index: u64) -> PathBuf {
        PathBuf::from(format!("memory-{index:016x}"))
    }
}

impl Staging for MemoryStaging {
    fn begin(&self) -> Result<Arc<dyn Backend>, Error> {
        let backend = Arc::new(MemoryBackend::new());
        self.inner.lock().in_progress = Some(backend.clone());
        Ok(backend)
    }

    fn publish(&self, index: u64) -> Result<PathBuf, Error> {
        let path = Self::path(index);
        let inner = &mut *self.inner.lock();
        if inner.published.contains_key(&path) {
            return Err(Error::Exists(path));
        }
        let backend = inner.in_progress.take();
        let backend = backend.expect("publish is called only after begin");
        inner.published.insert(path.clone(), backend);
        Ok(path)
    }

    fn abandon(&self) {
        self.inner.lock().in_progress = None;
    }

    fn discard(&self, path: &Path) {
        self.inner.lock().published.remove(path);
    }
}
