//! Keeps what a restore has downloaded until it has succeeded.
//!
//! restic begins anew after an interruption, and asks for the same ranges of the same files. Their names are digests, so
//! a kept response never gets out of date.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http::header::RANGE;
use sha2::{Digest as _, Sha256};

/// In the kubelet's directory. Unlike the agent's work directory, it outlasts a restart.
const NAME: &str = "restore-downloads";
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 60 * 60);

/// The downloads for one backup.
pub(super) struct Downloads {
    directory: PathBuf,
    /// The disk has run short, and the restored files need it more.
    is_given_up: AtomicBool,
}

impl Downloads {
    pub(super) fn of(kubelet_root: &Path, backup: &str) -> Self {
        Self {
            directory: kubelet_root.join(NAME).join(digest(backup)),
            is_given_up: AtomicBool::new(false),
        }
    }

    /// The file for the response to a request.
    pub(super) fn file(&self, request: &Request<Bytes>) -> PathBuf {
        let range = request.headers().get(RANGE);
        self.directory
            .join(digest(&format!("{} {range:?}", request.uri().path())))
    }

    /// A failure only costs another download.
    pub(super) async fn keep(&self, file: PathBuf, body: Bytes) {
        if self.is_given_up.load(Ordering::Relaxed) {
            return;
        }
        let directory = self.directory.clone();
        let write = move || {
            osutil::fs::create_private_dir(&directory)?;
            osutil::fs::check_room(&directory, super::SPARE_BYTES)?;
            let partial = tempfile::NamedTempFile::new_in(&directory)?;
            fs::write(partial.path(), body)?;
            Ok(partial.persist(file).map(drop)?)
        };
        if super::blocking(write).await.is_err() {
            self.is_given_up.store(true, Ordering::Relaxed);
            self.remove().await;
        }
    }

    pub(super) async fn remove(&self) {
        // What is left is removed as abandoned.
        let _ = tokio::fs::remove_dir_all(&self.directory).await;
    }
}

/// Removes the downloads of restores that nobody has taken up again. The next call repeats what fails.
pub(super) async fn remove_abandoned(kubelet_root: &Path) {
    for entry in fs::read_dir(kubelet_root.join(NAME))
        .into_iter()
        .flatten()
        .flatten()
    {
        let age = entry
            .metadata()
            .and_then(|it| it.modified())
            .ok()
            .and_then(|it| it.elapsed().ok());
        if age > Some(ABANDONED_AFTER) {
            let _ = tokio::fs::remove_dir_all(entry.path()).await;
        }
    }
}

fn digest(text: &str) -> String {
    format!("{:x}", Sha256::digest(text))
}
