//! Layout of the data directory: the names that are the store's own at each level.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use super::{LOCK, WAL_LOCATION, recorded_wal};
use crate::backend::files;
use crate::disk::inventory::{Conflict, Inventory, Role};
use crate::snapshot_transfer::is_checkpoint_name;
use crate::wal::segment_number;

/// What a crash may leave of the record of the log's directory.
const WAL_LOCATION_UNFINISHED: &str = "wal-dir.new";
/// Holds the certificates of `--auto-tls` and `--peer-auto-tls`.
const CERTIFICATES: &str = "fixtures";

/// Everything in the data directory `path`, and in the log's directory `wal`.
pub(super) fn inventory(path: &Path, wal: &Path) -> Inventory {
    let mut found = Inventory::default();
    let member = path.join("member");
    let own = found.scan(path, |name| match name.to_str() {
        Some("member") => Role::Directory,
        Some(CERTIFICATES) if path.join(name).is_dir() => Role::Directory,
        _ => Role::Foreign,
    });
    found.directories.extend(own);
    let inside = member.join("wal");
    for dir in found.scan(&member, member_role) {
        if dir != inside {
            files::scan(&mut found, &dir);
        }
    }
    if recorded_wal(&member).is_some_and(|noted| !noted.is_absolute()) {
        found.reject(&member.join(WAL_LOCATION));
    }
    found.scan(&inside, wal_role);
    if wal != inside {
        found.scan(wal, wal_role);
        // One of the two directories may lie in the other.
        let absolute = |path: &PathBuf| std::path::absolute(path).unwrap_or_default();
        let own: Vec<_> = found
            .directories
            .iter()
            .chain(&found.files)
            .map(absolute)
            .collect();
        found.foreign.retain(|entry| {
            let entry = absolute(entry);
            !own.iter().any(|own| own.starts_with(&entry))
        });
        found.foreign.sort_unstable();
        found.foreign.dedup();
    }
    found
}

/// The segment files in `wal`.
pub(super) fn segments(wal: &Path) -> Result<Vec<PathBuf>, Conflict> {
    let mut found = Inventory::default();
    found.scan(wal, |name| match is_segment(name) {
        true => Role::File,
        false => Role::Foreign,
    });
    Ok(found.checked()?.files)
}

/// Whether something in `wal` has the name of one of our segments.
pub(super) fn has_segments(wal: &Path) -> bool {
    let mut entries = std::fs::read_dir(wal).into_iter().flatten().flatten();
    entries.any(|entry| is_segment(&entry.file_name()))
}

fn member_role(name: &OsStr) -> Role {
    match name.to_str() {
        Some(LOCK | WAL_LOCATION | WAL_LOCATION_UNFINISHED) => Role::File,
        Some(name) if name == "wal" || is_checkpoint_name(name) => Role::Directory,
        _ => Role::Foreign,
    }
}

fn wal_role(name: &OsStr) -> Role {
    match name == LOCK || is_segment(name) {
        true => Role::File,
        false => Role::Foreign,
    }
}

fn is_segment(name: &OsStr) -> bool {
    name.to_str().and_then(segment_number).is_some()
}
