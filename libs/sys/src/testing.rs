//! Fixtures for tests that mount. They need root.

use std::fs;
use std::path::{Path, PathBuf};

use rustix::mount::{MountFlags, MountPropagationFlags};
use rustix::thread::UnshareFlags;

/// Runs `test` on a thread with its own mount namespace, in an empty tmpfs whose path has a space.
pub(crate) fn in_mount_namespace(test: impl FnOnce(&Path) + Send) {
    let directory = tempfile::Builder::new().prefix("a b").tempdir().unwrap();
    let root = directory.path().canonicalize().unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            crate::process::unshare(UnshareFlags::NEWNS).unwrap();
            let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
            rustix::mount::mount_change("/", private).unwrap();
            test(&tmpfs(root));
        });
    });
}

/// Creates a directory and mounts a tmpfs on it.
pub(crate) fn tmpfs(path: PathBuf) -> PathBuf {
    fs::create_dir_all(&path).unwrap();
    rustix::mount::mount("tmpfs", &path, "tmpfs", MountFlags::empty(), None).unwrap();
    path
}

/// Creates a file and its parent directories.
pub(crate) fn file(path: PathBuf) -> PathBuf {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, "data").unwrap();
    path
}
