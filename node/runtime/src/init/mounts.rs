//! A container's mounts, made after `pivot_root`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use beneath::{Entry, Root};
use rustix::fs::{AtFlags, StatxFlags};
use rustix::mount::{MountAttrFlags, MountFlags, MountPropagationFlags, mount_change};

use super::rootfs::{self, INERT, path_of, restrict};
use super::{Failure, explain, mount_point, root};
use crate::spec::{CgroupDir, Mount, Propagation, Source, Spec};

/// Sets up all mounts. `trees` are the detached ones, by index, and `groups` the cgroups by hierarchy.
pub(super) fn make(
    root: &Root,
    spec: &Spec,
    trees: Vec<(usize, OwnedFd)>,
    groups: &[(String, OwnedFd)],
) -> Result<(), Failure> {
    mount_point::plain(root, "/proc", "proc").map_err(|error| explain("mount", "/proc", error))?;
    let mut trees: BTreeMap<usize, OwnedFd> = trees.into_iter().collect();
    for (index, mount) in spec.mounts.iter().enumerate() {
        let result = match &mount.source {
            Source::Groups if spec.groups.is_empty() => Ok(()),
            Source::Groups => cgroups(root, groups, mount),
            _ => trees
                .remove(&index)
                .map_or_else(|| new_file_system(mount), Ok)
                .and_then(|tree| make_one(root, mount, &tree)),
        };
        result.map_err(|error| explain("mount", &mount.target, error))?;
    }
    Ok(())
}

/// Opens a container's cgroup directories while the host's file system is visible.
pub(super) fn groups(spec: &Spec) -> Result<Vec<(String, OwnedFd)>, Failure> {
    if !spec
        .mounts
        .iter()
        .any(|mount| mount.source == Source::Groups)
    {
        return Ok(Vec::new());
    }
    let mut trees = Vec::new();
    for CgroupDir {
        directory,
        hierarchy,
    } in &spec.groups
    {
        if let Some(name) = hierarchy {
            trees.push((name.clone(), root::tree(directory)?));
        }
    }
    Ok(trees)
}

/// The detached mount of a [`Source::New`].
pub(super) fn new_file_system(mount: &Mount) -> io::Result<OwnedFd> {
    let Source::New {
        kind,
        options,
        exec,
        devices,
    } = &mount.source
    else {
        return Err(io::Error::other("it has no source"));
    };
    let mut attributes = MountAttrFlags::MOUNT_ATTR_NOSUID;
    attributes.set(MountAttrFlags::MOUNT_ATTR_NOEXEC, !exec);
    attributes.set(MountAttrFlags::MOUNT_ATTR_NODEV, !devices);
    attributes.set(MountAttrFlags::MOUNT_ATTR_RDONLY, mount.read_only);
    rootfs::new_file_system(kind, options, attributes)
}

/// Mounts a detached tree at a path, which is created if it is missing.
pub(super) fn attach(root: &Root, tree: &OwnedFd, target: &Path) -> io::Result<Entry> {
    let point = mount_point::create(root, target, tree)?;
    rootfs::attach(tree, &point)?;
    Ok(point)
}

fn make_one(root: &Root, mount: &Mount, tree: &OwnedFd) -> io::Result<()> {
    let target = Path::new(&mount.target);
    match &mount.source {
        Source::New { kind, .. } if kind == "sysfs" => {
            rootfs::attach(tree, &mount_point::plain(root, &mount.target, "sysfs")?)
        }
        Source::Host {
            propagation,
            recursive_read_only,
            devices,
            ..
        } => {
            let before = recursive_read_only.then(rootfs::mount_points).transpose()?;
            attach(root, tree, target)?;
            if *propagation == Propagation::Private {
                let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
                mount_change(path_of(tree), private)?;
            }
            let mut flags = MountFlags::empty();
            flags.set(MountFlags::RDONLY, mount.read_only);
            flags.set(MountFlags::NODEV, !devices);
            flags.set(MountFlags::NOSUID, mount.restrictions.nosuid);
            flags.set(MountFlags::NOEXEC, mount.restrictions.noexec);
            if !flags.is_empty() {
                restrict(&path_of(tree), flags)?;
            }
            before.map_or(Ok(()), |before| restrict_new(root, &before, flags))
        }
        _ => attach(root, tree, target).map(drop),
    }
}

/// Adds flags to every mount that has appeared since the mount points were `before`. `mount_setattr` would do this in
/// one call, but needs Linux 5.12.
fn restrict_new(root: &Root, before: &[PathBuf], flags: MountFlags) -> io::Result<()> {
    let mut points = rootfs::mount_points()?;
    for old in before {
        if let Some(index) = points.iter().position(|point| point == old) {
            points.swap_remove(index);
        }
    }
    let mut restricted = BTreeSet::new();
    for point in BTreeSet::from_iter(points) {
        let mount = root.find(&point)?;
        let found = rustix::fs::statx(&mount, "", AtFlags::EMPTY_PATH, StatxFlags::MNT_ID)?;
        // A concurrent rename in the volume could cause the wrong mount to be restricted.
        if mount.path() != point || !restricted.insert(found.stx_mnt_id) {
            let text = format!("its submount {} is hidden or has moved", point.display());
            return Err(io::Error::other(text));
        }
        restrict(&path_of(&mount), flags)?;
    }
    Ok(())
}

/// Mounts the cgroups. v1: a directory of hierarchies, each showing the container's cgroup. v2: the cgroup namespace,
/// whose root is the container's cgroup.
fn cgroups(root: &Root, hierarchies: &[(String, OwnedFd)], mount: &Mount) -> io::Result<()> {
    let target = Path::new(&mount.target);
    let mut flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    flags.set(MountFlags::RDONLY, mount.read_only);
    let top = match hierarchies {
        [] => rootfs::new_file_system("cgroup2", "", INERT)?,
        _ => rootfs::new_file_system("tmpfs", "mode=755", INERT)?,
    };
    attach(root, &top, target)?;
    for (hierarchy, tree) in hierarchies {
        attach(root, tree, &target.join(hierarchy))?;
        restrict(&path_of(tree), flags)?;
        for controller in hierarchy.split(',').filter(|one| one != hierarchy) {
            rustix::fs::symlinkat(hierarchy, &top, controller)?;
        }
    }
    restrict(&path_of(&top), flags)
}
