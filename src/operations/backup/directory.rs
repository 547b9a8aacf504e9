//! A local directory of snapshots.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use tempfile::NamedTempFile;

use super::encryption;
use super::file::{self, Manifest};
use super::name::SUFFIX;

/// The beginning of the names of files that are being written.
const PARTIAL: &str = ".pintle-partial-";
/// A partial file that has not been written for this long was left by a process that was killed.
const ABANDONED: Duration = Duration::from_secs(60 * 60);

/// A snapshot in a local file.
pub(crate) struct Local {
    pub(crate) path: PathBuf,
    pub(crate) manifest: Manifest,
}

/// The files that are named like snapshots. A missing directory has none.
pub(crate) fn paths(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut paths = entries(dir)?;
    paths.retain(|path| file_name(path).ends_with(SUFFIX));
    Ok(paths)
}

/// The keys that a snapshot is encrypted to.
pub(crate) fn recipients(path: &Path) -> anyhow::Result<Vec<String>> {
    let read = || encryption::header(File::open(path)?);
    let header = read().with_context(|| format!("failed to read {}", path.display()))?;
    Ok(header.map(|it| it.recipients).unwrap_or_default())
}

/// Reads the manifest of one file.
pub(crate) fn open(path: PathBuf) -> anyhow::Result<Local> {
    let read = || anyhow::Ok(header(File::open(&path)?)?.manifest);
    let manifest = read().with_context(|| format!("failed to read {}", path.display()))?;
    Ok(Local { path, manifest })
}

/// Reads the manifest and the recipients from the beginning of a snapshot, encrypted or not.
pub(crate) fn header(mut input: impl io::Read + io::Seek) -> anyhow::Result<encryption::Header> {
    match encryption::header(&mut input)? {
        Some(header) => Ok(header),
        None => Ok(encryption::Header {
            recipients: Vec::new(),
            manifest: file::manifest(input)?,
        }),
    }
}

/// The snapshots whose manifest can be read, oldest first.
pub(crate) fn list(dir: &Path) -> anyhow::Result<Vec<Local>> {
    let mut found: Vec<Local> = paths(dir)?.into_iter().flat_map(open).collect();
    found.sort_by_key(|it| it.manifest.created);
    Ok(found)
}

/// Creates a private temporary file, and removes abandoned ones.
pub(super) fn partial(dir: &Path) -> anyhow::Result<NamedTempFile> {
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
pub(super) fn entries(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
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
pub(crate) fn file_name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}
