//! Holds the uploads of a backup's last pass on the node's disk, so that paused pods do not wait for the network.

use std::io;
use std::path::Path;

use bytes::Bytes;
use parking_lot::Mutex;
use tempfile::{NamedTempFile, TempPath};

/// The requests' paths and bodies, in the order in which restic has completed them. So an index follows its packs.
#[derive(Default)]
pub(super) struct Spool(Mutex<Vec<(String, TempPath)>>);

impl Spool {
    /// Fails for a pack if the disk is short of room. The caller then uploads it at once.
    pub(super) async fn add(&self, directory: &Path, path: &str, body: &Bytes) -> io::Result<()> {
        if path.starts_with("/data/") {
            osutil::fs::check_room(directory, super::SPARE_BYTES)?;
        }
        let file = NamedTempFile::new_in(directory)?.into_temp_path();
        tokio::fs::write(&file, body).await?;
        self.0.lock().push((path.to_owned(), file));
        Ok(())
    }

    /// Each file is deleted when it is dropped.
    pub(super) fn take(&self) -> Vec<(String, TempPath)> {
        std::mem::take(&mut *self.0.lock())
    }
}
