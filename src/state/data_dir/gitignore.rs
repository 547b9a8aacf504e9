//! The data directory's `.gitignore`. The default directory is in the current one, often a checkout, where `git add -A`
//! would stage the cluster's keys.
//!
//! It names only Pintle's entries: the user may keep manifests beside them.

use std::path::Path;
use std::{fs, io};

use super::{CLUSTER_ENTRIES, POD_ENTRIES, VOLUMES};

pub(crate) const NAME: &str = ".gitignore";
/// Marks the file as Pintle's.
const HEADER: &str = "# Written by Pintle: the cluster's keys and data.\n/.gitignore\n/pintle.*\n";

/// Writes the file unless there is one. A start must succeed on a full disk, so a failure is only logged.
pub(super) fn write(data_dir: &Path) {
    let path = data_dir.join(NAME);
    if path.symlink_metadata().is_ok() {
        return;
    }
    let lines = entries().filter(|name| !name.starts_with("pintle."));
    let text = lines.fold(HEADER.to_owned(), |text, name| text + "/" + name + "\n");
    if let Err(error) = osutil::fs::write_private(&path, text.as_bytes()) {
        tracing::warn!(%error, "failed to write {}", path.display());
    }
}

/// The entries that a purge has left, without Pintle's own file, which is removed unless it still covers one of them.
pub(super) fn settle(data_dir: &Path, mut left: Vec<String>) -> io::Result<Vec<String>> {
    let path = data_dir.join(NAME);
    if fs::read_to_string(&path).is_ok_and(|text| text.starts_with(HEADER)) {
        left.retain(|name| name != NAME);
        if !entries().any(|name| left.iter().any(|it| it == name)) {
            fs::remove_file(path)?;
        }
    }
    Ok(left)
}

fn entries() -> impl Iterator<Item = &'static str> {
    let all = [CLUSTER_ENTRIES, POD_ENTRIES, &[VOLUMES, "snapshots"]];
    all.concat().into_iter()
}
