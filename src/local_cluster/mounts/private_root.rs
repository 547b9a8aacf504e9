//! The root of a node with private files: an overlay of each of the host's file systems, since one overlay does not
//! reach across mount points. What cannot be overlaid is read-only or absent, and never shared. The [`Homes`] are
//! overlays of blank directories.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rustix::io::Errno;
use rustix::mount::{UnmountFlags, unmount};

use super::etc;
use super::homes::{self, Homes};
use super::tree::{Tree, is_visible, mount_new};
use super::upper::Upper;
use crate::local_cluster::node_flags;
use crate::local_cluster::node_links::SPECIAL;
use crate::local_cluster::state::{Cluster, Node};

/// The types of file systems whose server may be away, which would block the node's start.
const REMOTE: [&str; 9] = [
    "9p", "afs", "autofs", "ceph", "cifs", "fuse", "nfs", "nfs4", "smb3",
];
/// The types of file systems that hold no files.
const OF_KERNEL: [&str; 4] = ["devtmpfs", "nsfs", "proc", "sysfs"];
/// An overlay would keep a disk in use after the user has ejected it.
const REMOVABLE: &str = "/media";

/// What is below a node's own changes to a directory.
#[derive(Clone, Copy, PartialEq)]
enum Lower {
    Host,
    Blank,
}

/// Makes the overlays the root of this mount namespace, with the host's `/dev`, `/proc` and `/sys`.
pub(super) fn enter(cluster: &Cluster, node: &Node, etc: &etc::Files<'_>) -> anyhow::Result<()> {
    let home = cluster.home.path.canonicalize()?;
    let node_dir = cluster.home.node_dir(node);
    let mut needed = node_flags::paths(&cluster.spec, node);
    needed.extend(["/etc", "/usr"].map(PathBuf::from));
    let of_host = carried(sys::mount::table()?, &needed);

    let mut upper = Upper::open(&node_dir)?;
    let mut points = hide_homes(cluster, node, &upper)?;
    for point in of_host {
        let around = point.ancestors().find_map(|it| points.get(it));
        if around != Some(&Lower::Blank) && !etc.hides(&point) && is_visible(&point) {
            points.insert(point, Lower::Host);
        }
    }
    points.retain(|it, _| !it.starts_with(&home));
    let own_etc = upper.directory(Path::new("/etc"))?;
    etc.write(&own_etc.context("the node's /etc is not a directory")?)?;
    upper.hide(Path::new(etc::CNI))?;
    // An overlay fails a lookup of its own upper layer.
    upper.hide(&home)?;
    // Children first: the kernel objects to an upper directory inside one that is in use.
    let mut trees = Vec::new();
    for (point, lower) in points.iter().rev() {
        let tree = match lower {
            Lower::Host => private_view(&mut upper, point),
            Lower::Blank => blank_view(&mut upper, point),
        };
        trees.extend(tree.with_context(|| format!("failed to overlay {}", point.display()))?);
    }
    for path in ["/dev", "/sys", "/proc"] {
        trees.push(Tree::of(Path::new(path), path)?);
    }
    let root = upper
        .overlay(Path::new("/"), Path::new("/"))
        .context("failed to overlay /, which must not be an overlay of an overlay")?;
    pivot(&Tree::new(
        root.context("the node has no root")?,
        node_dir.join("root"),
    ))?;
    for tree in trees.iter().rev() {
        tree.attach()?;
    }
    if Path::new("/dev/shm").is_dir() {
        mount_new("tmpfs", "/dev/shm", "mode=1777")?;
    }
    Ok(())
}

/// The mount points below `/` that a node gets, parents first. Remote and removable file systems are among them only if
/// they hold a `needed` path.
fn carried(table: Vec<sys::mount::Mount>, needed: &[PathBuf]) -> Vec<PathBuf> {
    // Of mounts on one point, the last is on top.
    let types: BTreeMap<PathBuf, String> =
        table.into_iter().map(|it| (it.point, it.fs_type)).collect();
    let mut left_out = Vec::from(SPECIAL.map(PathBuf::from));
    let mut points = Vec::new();
    for (point, fs_type) in types {
        if point == Path::new("/") || left_out.iter().any(|it| point.starts_with(it)) {
            continue;
        }
        let family = fs_type.split('.').next().unwrap_or_default();
        let may_vanish = REMOTE.contains(&family) || point.starts_with(REMOVABLE);
        let is_needed = needed.iter().any(|it| it.starts_with(&point));
        if OF_KERNEL.contains(&family) || (may_vanish && !is_needed) {
            left_out.push(point);
        } else {
            points.push(point);
        }
    }
    points
}

/// The home directories, and the directories in them that the node uses. Single files are copied to the blank layer.
fn hide_homes(
    cluster: &Cluster,
    node: &Node,
    upper: &Upper,
) -> anyhow::Result<BTreeMap<PathBuf, Lower>> {
    // Until the cluster has been searched, its pods may keep data there.
    if cluster.spec.kept_paths.is_none() {
        return Ok(BTreeMap::new());
    }
    let homes = Homes::of(cluster);
    let mut points = BTreeMap::from_iter(homes.iter().map(|it| (it.clone(), Lower::Blank)));
    for path in homes::used_paths(&cluster.spec, node) {
        let failed = || format!("failed to give {} to the node", path.display());
        // A relative path needs the working directory, and a file that the node is to write needs its own.
        let parents = path.ancestors().skip(1).filter_map(|it| homes.locate(it));
        for parent in parents.filter(|it| it.is_dir()) {
            upper.blank(&parent).with_context(failed)?;
        }
        match homes.locate(&path) {
            Some(found) if found.is_dir() => {
                points.insert(found, Lower::Host);
            }
            Some(found) if found.is_file() => {
                let directory = upper.blank(osutil::fs::parent(&found));
                let name = found.file_name().unwrap_or_default();
                let copied = directory.and_then(|it| fs::copy(&found, it.join(name)));
                copied.with_context(failed)?;
            }
            _ => {}
        }
    }
    Ok(points)
}

fn blank_view(upper: &mut Upper, point: &Path) -> anyhow::Result<Option<Tree>> {
    let blank = upper.blank(point)?;
    Ok(upper.overlay(point, &blank)?.map(|it| Tree::new(it, point)))
}

fn private_view(upper: &mut Upper, point: &Path) -> anyhow::Result<Option<Tree>> {
    let read_only = || Ok(Some(Tree::of(point, point)?.read_only()));
    if !point.is_dir() {
        return if point.is_file() {
            read_only()
        } else {
            Ok(None)
        };
    }
    match upper.overlay(point, point) {
        Ok(overlay) => Ok(overlay.map(|it| Tree::new(it, point))),
        Err(error) => match Errno::from_io_error(&error) {
            // FAT, for example, or overlays that are stacked too deep.
            Some(Errno::INVAL) => read_only(),
            // It has just been removed, or root may not read it.
            Some(Errno::NOENT | Errno::ACCESS) => Ok(None),
            _ => Err(error.into()),
        },
    }
}

fn pivot(root: &Tree) -> anyhow::Result<()> {
    root.attach()?;
    std::env::set_current_dir(&root.target)?;
    // This leaves the old root mounted on top of the new one.
    rustix::process::pivot_root(".", ".").context("failed to change the root")?;
    unmount(".", UnmountFlags::DETACH).context("failed to unmount the host's root")?;
    Ok(std::env::set_current_dir("/")?)
}
