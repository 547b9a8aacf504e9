//! A node's copies of directories that the source of its clone shared with the host, and the `/opt` that it had before
//! it got private files.
//!
//! ```text
//! inherited/<n>/path   where the node has it
//! inherited/<n>/data   the copy
//! ```

use std::ffi::OsString;
use std::fs;
use std::io;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

use anyhow::Context;

use super::tree::Tree;

pub(super) const DIRECTORY: &str = "inherited";

/// Records that the node has a copy at `path`, and returns where the caller has to put it.
pub(crate) fn add(node_dir: &Path, path: &Path) -> io::Result<PathBuf> {
    let entry = entry(node_dir, entries(node_dir).count());
    fs::create_dir_all(&entry)?;
    fs::write(entry.join("path"), path.as_os_str().as_bytes())?;
    Ok(entry.join("data"))
}

/// Where the node's copy at `path` is, or was about to be put.
pub(crate) fn find(node_dir: &Path, path: &Path) -> Option<PathBuf> {
    let is_at_path = |entry: &PathBuf| {
        fs::read(entry.join("path")).is_ok_and(|it| it == path.as_os_str().as_bytes())
    };
    Some(entries(node_dir).find(is_at_path)?.join("data"))
}

pub(super) fn open(node_dir: &Path) -> anyhow::Result<Vec<Tree>> {
    let open = |entry: PathBuf| {
        let path = fs::read(entry.join("path"))
            .with_context(|| format!("failed to read {}/path", entry.display()))?;
        Tree::of(&entry.join("data"), OsString::from_vec(path))
    };
    entries(node_dir).map(open).collect()
}

fn entries(node_dir: &Path) -> impl Iterator<Item = PathBuf> {
    let all = (0..usize::MAX).map(|number| entry(node_dir, number));
    all.take_while(|it| it.exists())
}

fn entry(node_dir: &Path, number: usize) -> PathBuf {
    node_dir.join(DIRECTORY).join(number.to_string())
}
