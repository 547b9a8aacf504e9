//! Container mounts, masked paths and read-only paths, applied after `pivot_root`.

use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, StatVfsMountFlags};
use rustix::mount::{
    MountFlags, MountPropagationFlags, MoveMountFlags, mount, mount_bind, mount_change,
    mount_remount, move_mount,
};

use super::{Failure, explain, path, root};
use crate::spec::{Group, Mount, Propagation, Source, Spec};

const ST_NOSYMFOLLOW: StatVfsMountFlags = StatVfsMountFlags::from_bits_retain(0x2000);

/// Makes all of them. `trees` are what comes from the host, `groups` the control groups by hierarchy.
pub(super) fn make(
    spec: &Spec,
    trees: Vec<(usize, OwnedFd)>,
    groups: Vec<(String, OwnedFd)>,
) -> Result<(), Failure> {
    let mut trees: std::collections::BTreeMap<usize, OwnedFd> = trees.into_iter().collect();
    let mut groups = Some(groups);
    for (index, mount) in spec.mounts.iter().enumerate() {
        let target = Path::new(&mount.target);
        match &mount.source {
            Source::Host {
                propagation,
                recursive_read_only,
                devices,
                ..
            } => {
                let tree = trees.remove(&index).ok_or("bind mount has no source")?;
                let target = &attach(&tree, target)?;
                let mut flags = MountFlags::empty();
                flags.set(MountFlags::RDONLY, mount.read_only);
                flags.set(MountFlags::NODEV, !devices);
                if !flags.is_empty() {
                    restrict(target, flags)?;
                }
                if *recursive_read_only {
                    let below = sys::mount::points_below(target)
                        .map_err(|error| explain("read", "mounts", error))?;
                    for below in below {
                        restrict(&below, flags)?;
                    }
                }
                if *propagation == Propagation::Private {
                    let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
                    mount_change(target, private).map_err(|error| {
                        explain("set mount propagation of", target.display(), error.into())
                    })?;
                }
            }
            Source::Image { .. } => {
                attach(
                    &trees.remove(&index).ok_or("image mount has no source")?,
                    target,
                )?;
            }
            Source::New { .. } => match trees.remove(&index) {
                Some(tree) => drop(attach(&tree, target)?),
                None => file_system(mount)?,
            },
            Source::Groups if spec.groups.is_empty() => {}
            Source::Groups => control(groups.take().unwrap_or_default(), mount)?,
        }
    }
    Ok(())
}

/// Hides what a container shall not see, and protects what it shall not change.
pub(super) fn hide(spec: &Spec) -> Result<(), Failure> {
    for path in &spec.read_only_paths {
        let result = mount_bind(path.as_str(), path.as_str()).map_err(io::Error::from);
        match result {
            Ok(()) => restrict(Path::new(path), MountFlags::RDONLY)?,
            Err(error) if absent(&error) => {}
            Err(error) => return Err(explain("restrict mount", path, error)),
        }
    }
    for path in &spec.masked_paths {
        let result = match fs::metadata(path) {
            Ok(found) if found.is_dir() => {
                let flags = MountFlags::RDONLY;
                mount("tmpfs", path.as_str(), "tmpfs", flags, c"size=0k").map_err(io::Error::from)
            }
            Ok(_) => mount_bind("/dev/null", path.as_str()).map_err(io::Error::from),
            Err(error) => Err(error),
        };
        match result {
            Err(error) if !absent(&error) => return Err(explain("mask", path, error)),
            _ => {}
        }
    }
    Ok(())
}

fn absent(error: &io::Error) -> bool {
    use io::ErrorKind::{NotADirectory, NotFound};
    matches!(error.kind(), NotFound | NotADirectory)
}

/// The control groups of a container, picked up while the host's files can be seen.
pub(super) fn groups(spec: &Spec) -> Result<Vec<(String, OwnedFd)>, Failure> {
    if !spec
        .mounts
        .iter()
        .any(|mount| mount.source == Source::Groups)
    {
        return Ok(Vec::new());
    }
    let mut trees = Vec::new();
    for Group {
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

/// Mounts a detached tree, and returns the mount point without symlinks.
pub(super) fn attach(tree: &OwnedFd, target: &Path) -> Result<PathBuf, Failure> {
    let failed = |error: io::Error| explain("mount", target.display(), error);
    let flags = rustix::fs::AtFlags::EMPTY_PATH;
    let found = rustix::fs::statat(tree, "", flags).map_err(|error| failed(error.into()))?;
    let kind = rustix::fs::FileType::from_raw_mode(found.st_mode);
    let point = path::create(target, kind == rustix::fs::FileType::Directory).map_err(failed)?;
    let flags = MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH;
    move_mount(tree, "", CWD, &point, flags).map_err(|error| failed(error.into()))?;
    Ok(point)
}

/// Adds flags to those that a mount has.
pub(super) fn restrict(target: &Path, more: MountFlags) -> Result<(), Failure> {
    let failed =
        |error: rustix::io::Errno| explain("restrict mount", target.display(), error.into());
    let now = rustix::fs::statvfs(target).map_err(failed)?.f_flag;
    let mut flags = MountFlags::BIND | more;
    for (is, flag) in [
        (StatVfsMountFlags::NOSUID, MountFlags::NOSUID),
        (StatVfsMountFlags::NODEV, MountFlags::NODEV),
        (StatVfsMountFlags::NOEXEC, MountFlags::NOEXEC),
        (StatVfsMountFlags::NOATIME, MountFlags::NOATIME),
        (StatVfsMountFlags::NODIRATIME, MountFlags::NODIRATIME),
        (StatVfsMountFlags::RELATIME, MountFlags::RELATIME),
        (ST_NOSYMFOLLOW, MountFlags::NOSYMFOLLOW),
        (StatVfsMountFlags::RDONLY, MountFlags::RDONLY),
    ] {
        if now.contains(is) {
            flags |= flag;
        }
    }
    mount_remount(target, flags, "").map_err(failed)
}

fn file_system(entry: &Mount) -> Result<(), Failure> {
    let Source::New {
        kind,
        options,
        exec,
        devices,
    } = &entry.source
    else {
        return Ok(());
    };
    let target = Path::new(&entry.target);
    let failed = |error: io::Error| explain("mount", target.display(), error);
    let point = path::create(target, true).map_err(failed)?;
    let mut flags = MountFlags::NOSUID;
    if !exec {
        flags |= MountFlags::NOEXEC;
    }
    if !devices {
        flags |= MountFlags::NODEV;
    }
    if entry.read_only {
        flags |= MountFlags::RDONLY;
    }
    let options = std::ffi::CString::new(options.as_str()).map_err(|error| error.to_string())?;
    mount(kind, &point, kind, flags, options.as_c_str()).map_err(|error| failed(error.into()))
}

/// Version 1: a directory of hierarchies, each showing the container's own group. Version 2: the
/// namespace of control groups has the container's as its root.
fn control(trees: Vec<(String, OwnedFd)>, entry: &Mount) -> Result<(), Failure> {
    let new = |kind: &str, options: &str, read_only: bool| Mount {
        target: entry.target.clone(),
        source: Source::New {
            kind: kind.to_owned(),
            options: options.to_owned(),
            exec: false,
            devices: false,
        },
        read_only,
        id_mapped: false,
    };
    if trees.is_empty() {
        return file_system(&new("cgroup2", "", entry.read_only));
    }
    file_system(&new("tmpfs", "mode=755", false))?;
    for (hierarchy, tree) in trees {
        let target = Path::new(&entry.target).join(&hierarchy);
        attach(&tree, &target)?;
        let mut flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
        if entry.read_only {
            flags |= MountFlags::RDONLY;
        }
        restrict(&target, flags)?;
        for controller in hierarchy.split(',').filter(|one| *one != hierarchy) {
            let link = Path::new(&entry.target).join(controller);
            std::os::unix::fs::symlink(&hierarchy, &link)
                .map_err(|error| explain("link", link.display(), error))?;
        }
    }
    if entry.read_only {
        restrict(Path::new(&entry.target), MountFlags::RDONLY)?;
    }
    Ok(())
}
