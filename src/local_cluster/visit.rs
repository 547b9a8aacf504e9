//! Moves a command into a node, together with the directories of the files that its arguments name.
//!
//! The command gets a copy of the node's mount namespace, in which those directories of the host are mounted at their own
//! paths. So a path means the same to the command as to its caller, also on a node with private files.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use rustix::fs::CWD;
use rustix::mount::{
    MountPropagationFlags, MoveMountFlags, OpenTreeFlags, mount_change, move_mount, open_tree,
};
use rustix::process::Pid;
use rustix::thread::{UnshareFlags, move_into_link_name_space};

use super::machine;
pub(crate) use super::mounts::DATA_DIR;
use super::process::Process;
use super::state::{Cluster, Node};

/// What a command needs of the node, so that no directory of the host may cover it.
const NEEDED: [&str; 3] = [DATA_DIR, "/run/node", "/run/pintle"];
/// The mount namespace is last, because it changes `/proc`.
const NAMESPACES: [&str; 5] = ["cgroup", "ipc", "net", "uts", "mnt"];
const THREAD_EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// A directory of the host, ready to be mounted in another namespace.
struct Carried {
    path: PathBuf,
    tree: OwnedFd,
}

/// Forks, and returns the child's PID. The child returns `None`, inside the node. The process must have one thread.
pub(crate) fn fork_into(
    cluster: &Cluster,
    node: &Node,
    files: &[PathBuf],
) -> anyhow::Result<Option<Pid>> {
    let init = machine::running(cluster, node)?;
    let failed = || format!("failed to enter {}", node.name);
    let carried = directories(files)?.into_iter().map(Carried::open);
    let carried = carried.collect::<anyhow::Result<Vec<_>>>()?;
    await_single_thread();
    let own = File::open("/proc/self/ns/pid").with_context(failed)?;
    join(&init, "pid").with_context(failed)?;
    if let Some(child) = sys::process::fork().with_context(failed)? {
        // Otherwise this process could start no thread.
        move_into_link_name_space(own.as_fd(), None)?;
        return Ok(Some(child));
    }
    let working_dir = std::env::current_dir();
    for namespace in NAMESPACES {
        join(&init, namespace).with_context(failed)?;
    }
    sys::process::unshare(UnshareFlags::NEWNS).with_context(failed)?;
    keep_mounts_here(Path::new("/")).with_context(failed)?;
    for directory in carried {
        directory.mount()?;
    }
    if files.iter().any(|file| file.is_relative()) {
        let working_dir = working_dir?;
        fs::create_dir_all(&working_dir).with_context(failed)?;
        std::env::set_current_dir(working_dir).with_context(failed)?;
    }
    Ok(None)
}

/// The nearest existing directory of each file, as it is written and behind its symlinks. Parents come first.
fn directories(files: &[PathBuf]) -> io::Result<BTreeSet<PathBuf>> {
    let mut found = BTreeSet::new();
    for file in files {
        let written = std::path::absolute(file)?;
        let resolved = written.ancestors().find_map(|it| it.canonicalize().ok());
        for path in resolved.iter().chain([&written]) {
            found.extend(path.ancestors().find(|it| it.is_dir()).map(Path::to_owned));
        }
    }
    Ok(found)
}

impl Carried {
    fn open(path: PathBuf) -> anyhow::Result<Self> {
        let flags = OpenTreeFlags::OPEN_TREE_CLONE
            | OpenTreeFlags::OPEN_TREE_CLOEXEC
            | OpenTreeFlags::AT_RECURSIVE;
        let tree = open_tree(CWD, &path, flags)
            .with_context(|| format!("failed to open {}", path.display()))?;
        Ok(Self { path, tree })
    }

    fn mount(self) -> anyhow::Result<()> {
        let shown = self.path.display();
        let failed = || format!("failed to use {shown} on the node");
        let wanted = rustix::fs::fstat(&self.tree).with_context(failed)?;
        let is_shared = fs::metadata(&self.path)
            .is_ok_and(|seen| seen.dev() == wanted.st_dev && seen.ino() == wanted.st_ino);
        if is_shared {
            return Ok(());
        }
        fs::create_dir_all(&self.path).with_context(failed)?;
        let target = self.path.canonicalize().with_context(failed)?;
        ensure!(
            !NEEDED.iter().any(|it| Path::new(it).starts_with(&target)),
            "the node has its own {shown}: name a file in another existing directory"
        );
        let flags = MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH;
        move_mount(&self.tree, "", CWD, &target, flags).with_context(failed)?;
        keep_mounts_here(&target).with_context(failed)
    }
}

/// A thread that has been joined stays in the kernel for a moment, and would make the fork fail.
fn await_single_thread() {
    let deadline = Instant::now() + THREAD_EXIT_TIMEOUT;
    let has_others = || fs::read_dir("/proc/self/task").is_ok_and(|tasks| tasks.count() > 1);
    while has_others() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(1));
    }
}

fn join(init: &Process, namespace: &str) -> io::Result<()> {
    let file = File::open(init.entry(&format!("ns/{namespace}")))?;
    Ok(move_into_link_name_space(file.as_fd(), None)?)
}

/// Keeps later mounts below a path from reaching the node or the host.
fn keep_mounts_here(path: &Path) -> io::Result<()> {
    let downstream = MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC;
    Ok(mount_change(path, downstream)?)
}
