//! Applies a pod's `fsGroup` ownership and permissions to a volume.
//!
//! Source of the modes: Kubernetes, `pkg/volume/volume_linux.go`.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, lchown};
use std::path::Path;

/// What the group may do with files.
const FILE: u32 = 0o660;
/// What it may do with folders, whose new files are the group's, too.
const FOLDER: u32 = 0o2770;

/// Gives all of a folder to a group. Unless `always`, nothing is done if the folder itself is the group's.
pub(crate) fn give(path: &Path, group: u32, always: bool) -> io::Result<()> {
    let top = fs::symlink_metadata(path)?;
    let is_given = top.gid() == group && top.mode() & FOLDER == FOLDER;
    if is_given && !always {
        return Ok(());
    }
    walk(path, group)
}

fn walk(path: &Path, group: u32) -> io::Result<()> {
    let metadata = fs::symlink_metadata(path)?;
    if metadata.gid() != group {
        lchown(path, None, Some(group))?;
    }
    if metadata.is_symlink() {
        return Ok(());
    }
    let more = if metadata.is_dir() { FOLDER } else { FILE };
    let mode = metadata.mode() & 0o7777;
    if mode | more != mode {
        fs::set_permissions(path, fs::Permissions::from_mode(mode | more))?;
    }
    if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            walk(&entry?.path(), group)?;
        }
    }
    Ok(())
}
