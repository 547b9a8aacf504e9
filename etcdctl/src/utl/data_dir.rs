//! Access to a Pintle data directory for the commands that take `--data-dir`.

use std::path::Path;

use store::datadir::{self, DataDir, Error};

/// Checks and locks the data directory, wherever its WAL is; `None` if it is not Pintle's.
pub(super) fn open(dir: &Path) -> Option<Result<DataDir, Error>> {
    // The WAL's directory is not created if it is gone: opening reports that instead.
    let wal = Some(datadir::wal_of(dir)?).filter(|wal| wal.is_dir());
    Some(DataDir::open(dir, wal.as_deref()))
}
