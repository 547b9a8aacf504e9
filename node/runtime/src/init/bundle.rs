//! Prepares the bundle of a container for an [external OCI runtime](crate::oci).
//!
//! The root and the volumes are set up as for the built-in runtime, so that the same checks apply, but with each volume
//! at a numbered place on a scratch tmpfs. Clones of these mounts then go into the bundle, in a new copy of the host's
//! mount namespace:
//!
//! ```text
//! <bundle>/config.json  rootfs/  <index of a mount>
//! ```

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, FileType, StatVfsMountFlags};
use rustix::mount::{MountPropagationFlags, MoveMountFlags, OpenTreeFlags};
use rustix::thread::{LinkNameSpaceType, UnshareFlags};

use super::{Failure, explain, join, process, root, rootfs};
use crate::oci::Bundle;
use crate::oci::config::{self, Bind};
use crate::spec::{Identity, Mount, Restrictions, Source, Spec};

/// The mount point of the scratch tmpfs. Every container gets this directory anyway.
const SCRATCH: &str = "/dev";

/// The values read from the container's own root file system.
struct Staged {
    user: Identity,
    root: OwnedFd,
    /// For each mount of the spec, unless the runtime creates it.
    trees: Vec<Option<OwnedFd>>,
    /// The indices of the image's volumes that are mounted.
    volumes: Vec<usize>,
    is_tmp_empty: bool,
}

/// Executes the shim's task, which comes on stdin.
pub(crate) fn run() -> io::Result<()> {
    let socket = io::stdin();
    let Some((bundle, mut descriptors)) = ipc::receive::<Bundle>(&socket)? else {
        return Ok(());
    };
    let host = descriptors.pop().ok_or(io::ErrorKind::InvalidInput)?;
    let prepared = prepare(&bundle, &host);
    let namespace = prepared
        .is_ok()
        .then(|| File::open("/proc/self/ns/mnt"))
        .transpose()?;
    ipc::send(
        &socket,
        &prepared,
        namespace.as_ref().map(File::as_fd).as_slice(),
    )
}

fn prepare(bundle: &Bundle, host: &OwnedFd) -> Result<Identity, Failure> {
    let failed = |error| explain("prepare", "the OCI bundle", error);
    // Copying the image's volumes is the container's work.
    join(&bundle.spec.groups)?;
    sys::process::set_oom_score_adj(bundle.spec.process.oom_score_adj).map_err(failed)?;
    let staged = stage(&bundle.spec, host.try_clone().map_err(failed)?)?;
    assemble(bundle, &staged, host).map_err(failed)?;
    Ok(staged.user)
}

fn stage(spec: &Spec, host: OwnedFd) -> Result<Staged, Failure> {
    let locate = |(index, mount): (usize, &Mount)| {
        let is_bound = matches!(mount.source, Source::Host { .. } | Source::Image { .. });
        is_bound.then(|| format!("{SCRATCH}/{index}"))
    };
    let locations: Vec<_> = spec.mounts.iter().enumerate().map(locate).collect();
    let mut mounts = vec![scratch()];
    mounts.extend(
        spec.mounts
            .iter()
            .zip(&locations)
            .filter_map(|(mount, locate)| {
                Some(Mount {
                    target: locate.clone()?,
                    ..mount.clone()
                })
            }),
    );
    let staging = Spec {
        mounts,
        group_namespace: false,
        read_only: false,
        devices: Vec::new(),
        masked_paths: Vec::new(),
        read_only_paths: Vec::new(),
        ..spec.clone()
    };
    root::populate(&staging, root::enter(&staging, host, None)?, None)?;
    root::finish(&staging)?;
    let root = rootfs::open()?;
    let clone = |locate: &Option<String>| {
        let tree = locate
            .as_ref()
            .map(|locate| rootfs::clone_tree(root.find(locate)?));
        tree.transpose()
            .map_err(|error| explain("clone", "a volume", error))
    };
    let is_mounted = |index: &usize| {
        let found = root.find(&spec.volumes[*index]);
        found.is_ok_and(|found| found.path().is_dir() && found.path() != Path::new("/"))
    };
    let is_empty = |directory: beneath::Entry| {
        fs::read_dir(directory.path()).is_ok_and(|mut entries| entries.next().is_none())
    };
    let non_recursive = OpenTreeFlags::OPEN_TREE_CLONE | OpenTreeFlags::OPEN_TREE_CLOEXEC;
    Ok(Staged {
        user: process::identity(&root, &spec.process)?,
        root: rustix::mount::open_tree(CWD, "/", non_recursive)
            .map_err(|error| explain("clone", "/", error.into()))?,
        trees: locations.iter().map(clone).collect::<Result<_, _>>()?,
        volumes: (0..spec.volumes.len()).filter(is_mounted).collect(),
        is_tmp_empty: root.find("/tmp").map_or(true, is_empty),
    })
}

fn scratch() -> Mount {
    Mount {
        target: SCRATCH.to_owned(),
        source: Source::New {
            kind: "tmpfs".to_owned(),
            options: String::new(),
            exec: false,
            devices: false,
        },
        read_only: false,
        id_mapped: false,
        restrictions: Restrictions::default(),
    }
}

fn assemble(bundle: &Bundle, staged: &Staged, host: &OwnedFd) -> io::Result<()> {
    let Bundle {
        directory, spec, ..
    } = bundle;
    rustix::thread::move_into_link_name_space(host.as_fd(), Some(LinkNameSpaceType::Mount))?;
    leave_host_mounts()?;
    attach(&staged.root, directory.join(config::ROOT))?;
    let locate = |(index, tree): (usize, &Option<OwnedFd>)| {
        let path = directory.join(index.to_string());
        tree.as_ref().map(|tree| attach(tree, path)).transpose()
    };
    let binds = staged.trees.iter().enumerate().map(locate);
    let binds = binds.collect::<io::Result<Vec<_>>>()?;
    let mut first = Vec::new();
    let has_tmp = spec.mounts.iter().any(|mount| mount.target == "/tmp")
        || spec.volumes.iter().any(|volume| volume == "/tmp");
    if bundle.sandbox.is_some() && spec.read_only && staged.is_tmp_empty && !has_tmp {
        // gVisor would mount a writable tmpfs there.
        let (source, flags) = (directory.join("tmp"), vec!["ro"]);
        fs::create_dir(&source)?;
        first.push(("/tmp".to_owned(), Bind { source, flags }));
    }
    for index in &staged.volumes {
        let source = spec.directory.join(format!("volumes/{index}"));
        first.push((spec.volumes[*index].clone(), with_flags(source)?));
    }
    let config = config::container(bundle, &staged.user, &first, &binds)?;
    fs::write(directory.join("config.json"), config.to_string())
}

/// Moves to a copy of this mount namespace, from which no mount propagates back.
pub(super) fn leave_host_mounts() -> io::Result<()> {
    sys::process::unshare(UnshareFlags::NEWNS)?;
    let downstream = MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC;
    Ok(rustix::mount::mount_change("/", downstream)?)
}

fn attach(tree: &OwnedFd, path: PathBuf) -> io::Result<Bind> {
    match FileType::from_raw_mode(rustix::fs::fstat(tree)?.st_mode) {
        FileType::Directory => fs::create_dir(&path)?,
        _ => drop(File::create_new(&path)?),
    }
    rustix::mount::move_mount(
        tree,
        "",
        CWD,
        &path,
        MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH,
    )?;
    with_flags(path)
}

fn with_flags(source: PathBuf) -> io::Result<Bind> {
    let found = rustix::fs::statvfs(&source)?.f_flag;
    let flags = [
        (StatVfsMountFlags::RDONLY, "ro"),
        (StatVfsMountFlags::NOSUID, "nosuid"),
        (StatVfsMountFlags::NODEV, "nodev"),
        (StatVfsMountFlags::NOEXEC, "noexec"),
    ];
    let flags = flags
        .into_iter()
        .filter_map(|(flag, name)| found.contains(flag).then_some(name));
    Ok(Bind {
        source,
        flags: flags.collect(),
    })
}
