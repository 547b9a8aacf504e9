//! Reloads a CA bundle: when its file changes, the next handshake trusts the new one.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::Error;
use crate::files::{self, Stamp};

static FAILED_RELOADS: AtomicU64 = AtomicU64::new(0);

/// How many versions of a CA file this process could not use.
pub fn failed_reloads() -> u64 {
    FAILED_RELOADS.load(Ordering::Relaxed)
}

/// A configuration that is built again when its CA file changes. That also ends its resumable sessions.
pub(crate) struct Trusted<T> {
    /// Empty if there is no file.
    path: PathBuf,
    build: Box<dyn Fn() -> Result<T, Error> + Send + Sync>,
    kept: Mutex<Kept<T>>,
}

struct Kept<T> {
    value: T,
    /// Of the file that it was built from, and of the last one that was tried.
    built: Option<Stamp>,
    tried: Option<Stamp>,
}

impl<T: Clone> Trusted<T> {
    pub(crate) fn new(
        path: &Path,
        build: impl Fn() -> Result<T, Error> + Send + Sync + 'static,
    ) -> Result<Self, Error> {
        let stamp = files::stamp(path).ok();
        let kept = Kept {
            value: build()?,
            built: stamp,
            tried: stamp,
        };
        Ok(Self {
            path: path.to_owned(),
            build: Box::new(build),
            kept: Mutex::new(kept),
        })
    }

    /// A file that is missing, empty or half written leaves the earlier trust in place.
    pub(crate) fn current(&self) -> T {
        let has_file = !self.path.as_os_str().is_empty();
        let stamp = has_file.then(|| files::stamp(&self.path).ok()).flatten();
        let mut kept = self.kept.lock();
        if stamp != kept.built {
            match is_whole(&self.path).and_then(|()| (self.build)()) {
                Ok(value) => (kept.value, kept.built) = (value, stamp),
                Err(error) if stamp != kept.tried => {
                    FAILED_RELOADS.fetch_add(1, Ordering::Relaxed);
                    let file = self.path.display();
                    tracing::warn!(%file, %error, "failed to reload trusted CAs; keeping the earlier ones");
                }
                Err(_) => {}
            }
            kept.tried = stamp;
        }
        kept.value.clone()
    }
}

/// The parser would take the beginning of a certificate's first line for a comment.
fn is_whole(path: &Path) -> Result<(), Error> {
    files::chain(path)?;
    let text = std::fs::read(path).unwrap_or_default();
    let last = text
        .rsplit(|byte| *byte == b'\n')
        .next()
        .unwrap_or_default();
    match !last.is_empty() && b"-----BEGIN ".starts_with(last) {
        true => Err(Error::NoCertificate {
            instead: Vec::new(),
        }),
        false => Ok(()),
    }
}
