//! The files in a local directory of snapshots.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use anyhow::Context;
use tempfile::NamedTempFile;

/// The beginning of the names of files that are being written.
const PARTIAL: &str = ".pintle-partial-";
/// A partial file that has not been written for this long was left by a process that was killed.
const ABANDONED: Duration = Duration::from_secs(60 * 60);

/// Creates a private temporary file, and removes abandoned ones.
pub fn partial(dir: &Path) -> anyhow::Result<NamedTempFile> {
    for path in entries(dir).unwrap_or_default() {
        let age = || path.metadata().ok()?.modified().ok()?.elapsed().ok();
        if file_name(&path).starts_with(PARTIAL) && age().is_some_and(|age| age > ABANDONED) {
            // It is tried again with the next snapshot.
            let _ = fs::remove_file(&path);
        }
    }
    let file = tempfile::Builder::new().prefix(PARTIAL).tempfile_in(dir);
    let file = file.map_err(|error| io::Error::from(error.kind()));
    file.with_context(|| format!("failed to create a file in {}", dir.display()))
}

/// The paths in a directory, sorted. A missing directory has none.
pub fn entries(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let read = || -> io::Result<Vec<PathBuf>> {
        fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect()
    };
    let mut paths = match read() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        paths => paths.with_context(|| format!("failed to read {}", dir.display()))?,
    };
    paths.sort();
    Ok(paths)
}

/// The last component of a path.
pub fn file_name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}
