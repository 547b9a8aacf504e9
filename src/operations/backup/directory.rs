//! A local directory of snapshots.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context;
pub(crate) use snapshots::directory::{entries, file_name, partial};

use super::encryption;
use super::file::{self, Manifest};
use super::name::SUFFIX;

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
