//! The paths at which charts expect a node's files. The files stay in the data directory, and a node leads these paths
//! there if they are free.
//!
//! ```text
//! /var/lib/kubelet         ─ link ─▶ /run/pintle/<id>/kubelet ─ link ─▶ <data-dir>/kubelet
//! /run/pintle/runtime.sock ─ link ─▶ /run/pintle/<id>/runtime.sock
//! /var/log/containers      ─ bind ─▶ /run/pintle/<id>/log-links
//! /var/log/pods            ─ bind ─▶ <data-dir>/logs
//! ```
//! The detour through `/run` shows which node owns a path. Logs are bind mounts, because a link would dangle in a pod
//! that mounts only `/var/log`. The kubelet's directory is not, because that would duplicate every volume's mount.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use super::identity::{NodeId, STATE_ROOT};
use super::node_config::NodeConfig;

const KUBELET: &str = "/var/lib/kubelet";
const CRI_SOCKET: &str = "/run/pintle/runtime.sock";
const POD_LOGS: &str = "/var/log/pods";
const LOG_LINKS: &str = "/var/log/containers";
/// Marks a mount point that Pintle has created, also after a reboot.
const MOUNT_POINT_MODE: u32 = 0o555;

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(
        "{0} belongs to another program or node; if that is gone, remove the path and restart Pintle"
    )]
    Taken(&'static str),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Takes the paths that are free, and warns of the others.
pub(super) fn take(node: &NodeConfig, kubelet: &mut kubelet::Config) {
    let warn = |path: &str, users: &str, error: Error| {
        tracing::warn!(%error, "failed to provide {path}, which {users} use");
    };
    let id = node.id;
    // The host's /var/lib is not a rootless node's to change.
    if let Err(error) = link_kubelet(id, &kubelet.root_dir)
        && !crate::host::container::is_rootless()
    {
        warn(KUBELET, "CSI drivers and device plugins", error);
    }
    if node.runtime.is_none()
        && let Err(error) = link(CRI_SOCKET, &id.socket())
    {
        warn(CRI_SOCKET, "crictl and node agents", error);
    }
    match mount_logs(id, &kubelet.pod_logs_dir) {
        Ok(()) => kubelet.link_logs(log_links(id), POD_LOGS.into()),
        Err(error) => warn(POD_LOGS, "log shippers", error),
    }
}

/// Gives back the paths that a node has taken.
pub(super) fn release(id: NodeId) -> io::Result<()> {
    for path in [KUBELET, CRI_SOCKET] {
        if link_owner(path) == Some(id) {
            fs::remove_file(path)?;
        }
    }
    if is_same(LOG_LINKS, &log_links(id)) {
        unmount_logs()?;
    }
    for path in [POD_LOGS, LOG_LINKS] {
        if fs::symlink_metadata(path).is_ok_and(|it| it.mode() & 0o7777 == MOUNT_POINT_MODE) {
            // It stays if another program has put something in it.
            let _ = fs::remove_dir(path);
        }
    }
    Ok(())
}

fn link_kubelet(id: NodeId, root: &Path) -> Result<(), Error> {
    fs::create_dir_all(root)?;
    let own = kubelet_link(id);
    if !is_same(&own, root) {
        // The data directory has moved, or there is no link yet.
        let _ = fs::remove_file(&own);
        symlink(root, &own)?;
    }
    link(KUBELET, &own)
}

/// A link or a mount that the user has made to the same place is left as it is.
fn link(path: &'static str, target: &Path) -> Result<(), Error> {
    if is_same(path, target) || fs::read_link(path).is_ok_and(|it| it == target) {
        return Ok(());
    }
    match link_owner(path) {
        Some(owner) if is_gone(owner) => fs::remove_file(path)?,
        _ if !is_free(path) => return Err(Error::Taken(path)),
        _ if Path::new(path).exists() => fs::remove_dir(path)?,
        _ => fs::create_dir_all(osutil::fs::parent(Path::new(path)))?,
    }
    Ok(symlink(target, path)?)
}

fn mount_logs(id: NodeId, logs: &Path) -> Result<(), Error> {
    let links = log_links(id);
    fs::create_dir_all(&links)?;
    fs::create_dir_all(logs)?;
    // The data directory's mode does not protect them at the other path.
    fs::set_permissions(logs, Permissions::from_mode(0o750))?;
    let is_stale = |owner: NodeId| is_gone(owner) || (owner == id && !is_same(POD_LOGS, logs));
    let owner = NodeId::all()
        .into_iter()
        .find(|it| is_same(LOG_LINKS, &log_links(*it)));
    if owner.is_some_and(is_stale) {
        unmount_logs()?;
    }
    // In this order, since the first marks the owner of both.
    let mut missing = vec![(LOG_LINKS, links.as_path()), (POD_LOGS, logs)];
    missing.retain(|(path, source)| !is_same(path, source));
    if let Some((path, _)) = missing.iter().find(|it| !is_free(it.0)) {
        return Err(Error::Taken(path));
    }
    for (path, source) in missing {
        if !Path::new(path).exists() {
            fs::create_dir_all(path)?;
            fs::set_permissions(path, Permissions::from_mode(MOUNT_POINT_MODE))?;
        }
        rustix::mount::mount_bind(source, path).map_err(io::Error::from)?;
    }
    Ok(())
}

fn unmount_logs() -> io::Result<()> {
    [POD_LOGS, LOG_LINKS]
        .into_iter()
        .try_for_each(|it| sys::mount::detach(Path::new(it)))
}

/// Whether the path is absent, or an empty directory that is no mount point.
fn is_free(path: &str) -> bool {
    match fs::symlink_metadata(path) {
        Err(error) => error.kind() == io::ErrorKind::NotFound,
        Ok(metadata) => {
            metadata.is_dir()
                && sys::fs::is_mount_point(Path::new(path)).is_ok_and(|it| !it)
                && fs::read_dir(path).is_ok_and(|mut it| it.next().is_none())
        }
    }
}

fn link_owner(path: &str) -> Option<NodeId> {
    let target = fs::read_link(path).ok()?;
    NodeId::parse(target.strip_prefix(STATE_ROOT).ok()?.parent()?.to_str()?)
}

/// Whether a node has not started since boot, or has lost its data directory.
fn is_gone(id: NodeId) -> bool {
    !kubelet_link(id).exists()
}

fn is_same(path: impl AsRef<Path>, other: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().map(|it| (it.dev(), it.ino()));
    identity(other).is_some_and(|it| identity(path.as_ref()) == Some(it))
}

fn kubelet_link(id: NodeId) -> PathBuf {
    id.state_dir().join("kubelet")
}

fn log_links(id: NodeId) -> PathBuf {
    id.state_dir().join("log-links")
}
