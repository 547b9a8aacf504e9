//! The atomic writer for volume files: readers see the old set of files or the new one, never a mixture.
//!
//! ```text
//! config.yaml ─▶ ..data/config.yaml          one symlink per top-level name
//! ..data      ─▶ ..2026_12_18_14_58.123456789   swapped by a rename
//! ..2026_12_18_14_58.123456789/config.yaml
//! ```
//!
//! The names match Kubernetes (`pkg/volume/util/atomic_writer.go`): programs watch `..data`.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::{PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};

use jiff::Timestamp;

use super::payload::Payload;

/// The symlink to the current set of files.
const DATA: &str = "..data";
/// The new symlink, before it is renamed.
const NEXT: &str = "..data_tmp";

/// Makes `volume_dir` hold exactly these files, owned by `group` if set. Returns whether anything changed.
///
/// # Errors
///
/// If a path escapes the directory, or on an I/O error.
pub(crate) fn write(
    volume_dir: &Path,
    payload: &Payload,
    group: Option<u32>,
    now: Timestamp,
) -> io::Result<bool> {
    for path in payload.keys() {
        check(path)?;
    }
    let current = fs::read_link(volume_dir.join(DATA)).ok();
    // The link is in the volume, so it is trusted only to name a sibling.
    let current = current.filter(|name| name.file_name() == Some(name.as_os_str()));
    let current = current.map(|name| volume_dir.join(name));
    if current
        .as_ref()
        .is_some_and(|current| is_same(current, payload))
    {
        // The links may be missing, if the kubelet died before it made them.
        link(volume_dir, payload)?;
        return Ok(false);
    }
    let name = format!(
        "..{}.{:09}",
        now.strftime("%Y_%m_%d_%H_%M_%S"),
        now.subsec_nanosecond()
    );
    let fresh = volume_dir.join(&name);
    fs::create_dir(&fresh)?;
    let next = volume_dir.join(NEXT);
    let publish = || {
        fill(&fresh, payload, group)?;
        let _ = fs::remove_file(&next);
        symlink(&name, &next)?;
        fs::rename(&next, volume_dir.join(DATA))
    };
    // Each retry has a new name, so failed attempts would pile up on a disk that is nearly full.
    publish().inspect_err(|_| drop(sys::fs::remove_tree(&fresh)))?;
    link(volume_dir, payload)?;
    if let Some(old) = current.filter(|old| *old != fresh) {
        sys::fs::remove_tree(&old)?;
    }
    Ok(true)
}

/// Whether a set of files has been published in `volume_dir`.
pub(super) fn is_written(volume_dir: &Path) -> bool {
    volume_dir.join(DATA).is_symlink()
}

/// Writes the files into an empty directory. No mode depends on the umask.
fn fill(directory: &Path, payload: &Payload, group: Option<u32>) -> io::Result<()> {
    let open_to_all = |path: &Path| crate::host::fs_group::set_directory(path, 0o755, group);
    open_to_all(directory)?;
    for (path, file) in payload {
        let target = directory.join(path);
        if let Some(parent) = target.parent() {
            fs::create_dir_all(parent)?;
            let mut created = parent.ancestors().take_while(|path| *path != directory);
            created.try_for_each(open_to_all)?;
        }
        fs::write(&target, &file.data)?;
        let mut mode = file.mode;
        if let Some(group) = group {
            // Members of the group may read.
            mode |= 0o440;
            chown(&target, file.user, Some(group))?;
        } else if file.user.is_some() {
            chown(&target, file.user, None)?;
        }
        fs::set_permissions(&target, fs::Permissions::from_mode(mode))?;
    }
    Ok(())
}

/// Rejects a user-supplied path that could escape the volume.
fn check(path: &str) -> io::Result<()> {
    let is_plain = Path::new(path)
        .components()
        .all(|part| matches!(part, std::path::Component::Normal(_)));
    if path.is_empty() || path.starts_with("..") || !is_plain {
        let text = format!("invalid path {path:?}: must be relative and stay in its volume");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
    }
    Ok(())
}

fn is_same(volume_dir: &Path, payload: &Payload) -> bool {
    let mut there = BTreeSet::new();
    if collect(volume_dir, volume_dir, &mut there).is_err() || there.len() != payload.len() {
        return false;
    }
    payload.iter().all(|(path, file)| {
        let path = volume_dir.join(path);
        fs::read(path).is_ok_and(|data| data == file.data)
    })
}

fn collect(root: &Path, volume_dir: &Path, all: &mut BTreeSet<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(volume_dir)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(root, &path, all)?;
        } else {
            all.insert(path.strip_prefix(root).unwrap_or(&path).to_owned());
        }
    }
    Ok(())
}

/// Creates the top-level symlinks, and removes stale ones.
fn link(volume_dir: &Path, payload: &Payload) -> io::Result<()> {
    let tops: BTreeSet<&str> = payload
        .keys()
        .filter_map(|path| path.split('/').next())
        .collect();
    for top in &tops {
        let link = volume_dir.join(top);
        if fs::symlink_metadata(&link).is_err() {
            symlink(Path::new(DATA).join(top), link)?;
        }
    }
    for entry in fs::read_dir(volume_dir)? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        // Anything but a symlink is the mount point of a nested volume.
        let is_link = entry.file_type()?.is_symlink();
        if is_link && !name.starts_with("..") && !tops.contains(name.as_ref()) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}
