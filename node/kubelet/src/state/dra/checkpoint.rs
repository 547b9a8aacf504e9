//! The checkpoints of claims and drivers, as JSON files.

use std::io;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Error;

/// A damaged file is skipped, so that the node still runs pods.
pub(super) fn read<T: DeserializeOwned + Default>(path: &Path) -> T {
    let parsed = std::fs::read(path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    parsed.unwrap_or_else(|error| {
        if error.kind() != io::ErrorKind::NotFound {
            tracing::warn!(path = %path.display(), %error, "failed to read a DRA checkpoint: what it lists is not cleaned up");
        }
        T::default()
    })
}

pub(super) fn write(path: &Path, value: &impl Serialize) -> Result<(), Error> {
    let bytes = serde_json::to_vec(value).map_err(io::Error::from);
    let written = bytes.and_then(|bytes| osutil::fs::write_private(path, &bytes));
    written.map_err(|error| Error::Checkpoint(path.to_owned(), error))
}

/// For a change whose loss only repeats an idempotent call, so that a full disk does not keep pods from ending.
pub(super) fn write_or_warn(path: &Path, value: &impl Serialize) {
    if let Err(error) = write(path, value) {
        tracing::warn!(%error, "failed to update a DRA checkpoint");
    }
}
