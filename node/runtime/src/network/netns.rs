//! Named network namespaces, for pods that CNI plugins attach. The agents of Cilium and Istio open the path that their
//! plugin got, from a container that mounts only this directory. A name also lasts until DEL, which a shim may not.

use std::path::{Path, PathBuf};
use std::{fs, io};

use parking_lot::Mutex;
use rustix::io::Errno;
use rustix::mount::{MountPropagationFlags, mount_bind, mount_bind_recursive, mount_change};

const DIRECTORY: &str = "/var/run/netns";

/// Gives the namespace of a sandbox a name, and returns its path.
pub(super) fn create(sandbox: &str, namespace: &Path) -> io::Result<PathBuf> {
    share_directory()?;
    let path = path(sandbox);
    fs::File::create(&path)?;
    mount_bind(namespace, &path)?;
    Ok(path)
}

/// The path of a sandbox's namespace, if it has a name.
pub(super) fn find(sandbox: &str) -> Option<PathBuf> {
    Some(path(sandbox)).filter(|it| sys::fs::is_mount_point(it).unwrap_or_default())
}

/// Removes the name, if there is one.
pub(crate) fn remove(sandbox: &str) -> io::Result<()> {
    let path = path(sandbox);
    sys::mount::detach(&path)?;
    match path.exists() {
        true => fs::remove_file(path),
        false => Ok(()),
    }
}

/// Makes the directory a shared mount, as `ip netns` does, so that new names reach running containers.
pub(crate) fn share_directory() -> io::Result<()> {
    /// A second bind mount would hide the names below the first.
    static SHARING: Mutex<()> = Mutex::new(());
    let _guard = SHARING.lock();
    fs::create_dir_all(DIRECTORY)?;
    let share = || mount_change(DIRECTORY, MountPropagationFlags::SHARED);
    Ok(match share() {
        Err(Errno::INVAL) => mount_bind_recursive(DIRECTORY, DIRECTORY).and_then(|()| share()),
        shared => shared,
    }?)
}

fn path(sandbox: &str) -> PathBuf {
    Path::new(DIRECTORY).join(format!("cni-{sandbox:.32}"))
}
