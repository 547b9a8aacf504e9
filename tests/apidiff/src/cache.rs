//! The real server's responses on disk, one file per episode.
//!
//! They are stored unmasked, so a changed mask keeps them valid. Several runs may share a directory.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use serde_json::Value;

use crate::episode::Episode;

pub(crate) fn path(directory: &Path, episode: &Episode) -> PathBuf {
    directory.join(format!("{}:{}.json", episode.id, episode.fingerprint()))
}

pub(crate) fn load(path: &Path) -> Option<Vec<Value>> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

pub(crate) fn store(path: &Path, responses: &[Value]) -> anyhow::Result<()> {
    let directory = path.parent().context("a cache file has a directory")?;
    fs::create_dir_all(directory).with_context(|| format!("create {}", directory.display()))?;
    let file = tempfile::NamedTempFile::new_in(directory)?;
    fs::write(&file, serde_json::to_vec(responses)?)?;
    file.persist(path)
        .with_context(|| format!("write {}", path.display()))?;
    Ok(())
}
