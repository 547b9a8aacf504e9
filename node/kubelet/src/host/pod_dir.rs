//! A pod's directory, `<root>/pods/<uid>`: its path, the locations of its volumes, and its removal.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// In a pod's directory, it has a mount for each `local` PersistentVolume.
pub(crate) const LOCAL_VOLUMES: &str = "volumes/kubernetes.io~local-volume";
/// It has a directory for each `ReadWriteOncePod` one. Backup agents expect only one match of `volumes/*/NAME`.
pub(crate) const HELD_VOLUMES: &str = "volumes/pintle.io~exclusive/.held";

/// The source of a volume mount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum VolumeLocation {
    /// A directory or file on the host.
    Path(PathBuf),
    /// An image, which the runtime mounts.
    Image(String),
}

/// The locations of a pod's volumes, by name.
pub(crate) type VolumeLocations = BTreeMap<String, VolumeLocation>;

/// A pod's directory under the kubelet's root.
#[must_use]
pub(crate) fn path(root: &Path, uid: &str) -> PathBuf {
    root.join("pods").join(uid)
}

/// Whether the pod with this directory keeps a `local` volume from other pods.
pub(crate) fn holds_volumes(directory: &Path) -> bool {
    directory.join(HELD_VOLUMES).exists()
}

/// Lazily unmounts everything at or below a directory.
///
/// # Errors
///
/// If an unmount fails.
pub(crate) fn unmount_below(directory: &Path) -> io::Result<()> {
    sys::mount::detach(directory)?;
    if directory.is_symlink() {
        return Ok(());
    }
    sys::mount::unmount_below(directory)
}

/// Unmounts everything in a directory, and removes it. Mounted file systems keep their files.
///
/// # Errors
///
/// If something cannot be unmounted or removed.
pub(crate) fn remove(directory: &Path) -> io::Result<()> {
    unmount_below(directory)?;
    sys::fs::remove_tree(directory)
}
