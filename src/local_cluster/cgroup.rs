//! A cluster's cgroups, in every hierarchy of the host.
//!
//! ```text
//! /pintle-cluster-<id>/relay
//! /pintle-cluster-<id>/<node>      the root of the node's cgroup namespace, with `init` and the pods below it
//! ```

mod limits;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::state::{Home, Size};
use super::wait;

/// For the kernel to end or freeze a group's processes, which may be waiting for a disk.
const TIMEOUT: Duration = Duration::from_secs(60);

/// As the kubelet's, so that the kernel kills any pod first.
const OOM_SCORE_ADJ: i32 = -999;

/// A mounted hierarchy.
struct Hierarchy {
    root: PathBuf,
    is_unified: bool,
}

/// The same path in all hierarchies.
pub(crate) struct Cgroup {
    hierarchies: Vec<Hierarchy>,
    path: PathBuf,
}

impl Cgroup {
    pub(crate) fn of(home: &Home) -> anyhow::Result<Self> {
        let mut mounts = sys::mount::table().context("failed to read the mount table")?;
        mounts.retain(|it| {
            it.fs_type.starts_with("cgroup") && it.point.starts_with("/sys/fs/cgroup")
        });
        // A v2 host may have a v1 hierarchy inside, such as a VPN client's `net_cls`. Nodes do not use that.
        if Path::new("/sys/fs/cgroup/cgroup.controllers").exists() {
            mounts.retain(|it| it.fs_type == "cgroup2" && it.point == Path::new("/sys/fs/cgroup"));
        }
        mounts.sort_by(|one, other| one.point.cmp(&other.point));
        mounts.dedup_by(|one, other| one.point == other.point);
        let hierarchies = mounts.into_iter().map(|it| Hierarchy {
            is_unified: it.fs_type == "cgroup2",
            root: it.point,
        });
        Ok(Self {
            hierarchies: hierarchies.collect(),
            path: format!("pintle-cluster-{}", home.id).into(),
        })
    }

    pub(crate) fn child(mut self, name: &str) -> Self {
        self.path.push(name);
        self
    }

    /// Its directory in each hierarchy, with that hierarchy's mount point.
    pub(crate) fn directories(&self) -> impl Iterator<Item = (PathBuf, &Path)> {
        let hierarchies = self.hierarchies.iter();
        hierarchies.map(|it| (it.root.join(&self.path), &*it.root))
    }

    /// Creates the group, and moves this process into it.
    pub(crate) fn enter(&self) -> anyhow::Result<()> {
        for hierarchy in &self.hierarchies {
            let mut directory = hierarchy.root.clone();
            for name in &self.path {
                // Beside v1 hierarchies, the unified one has no controller that pods use.
                if hierarchy.is_unified && self.hierarchies.len() == 1 {
                    delegate(&directory)?;
                }
                directory.push(name);
                create(&directory, hierarchy.is_unified)
                    .with_context(|| format!("failed to create {}", directory.display()))?;
            }
            join(&directory)?;
        }
        Ok(())
    }

    /// Limits a new group to a node's size. This process is the node's first, and has to outlive its pods.
    pub(crate) fn limit(&self, size: Size) -> anyhow::Result<()> {
        if size.memory.is_some() {
            sys::process::set_oom_score_adj(OOM_SCORE_ADJ)
                .context("failed to set the OOM score")?;
        }
        let directories: Vec<PathBuf> = self.directories().map(|(it, _)| it).collect();
        limits::set(&directories, size)
    }

    /// Moves this process one level down in the unified hierarchy, where a group with processes can have no pods below.
    pub(crate) fn vacate(&self) -> anyhow::Result<()> {
        for hierarchy in self.hierarchies.iter().filter(|it| it.is_unified) {
            let leaf = hierarchy.root.join(&self.path).join("init");
            create(&leaf, true).with_context(|| format!("failed to create {}", leaf.display()))?;
            join(&leaf)?;
        }
        Ok(())
    }

    /// Suspends all processes in and below the group.
    pub(crate) async fn freeze(&self) -> anyhow::Result<()> {
        let (control, state, words) = self.freezer().context("the kernel has no cgroup freezer")?;
        let is_frozen = || {
            fs::write(&control, words[0]).is_ok()
                && fs::read_to_string(&state)
                    .is_ok_and(|it| it.lines().any(|it| matches!(it, "FROZEN" | "frozen 1")))
        };
        let is_done = wait::within(TIMEOUT, is_frozen).await;
        ensure!(is_done, "failed to freeze {}", control.display());
        Ok(())
    }

    /// Undoes [`Self::freeze`], if the group exists.
    pub(crate) fn thaw(&self) {
        if let Some((control, _, words)) = self.freezer() {
            // It fails only if the group has just gone.
            let _ = fs::write(control, words[1]);
        }
    }

    /// Kills the processes in and below the group, and removes it.
    pub(crate) async fn remove(&self) -> anyhow::Result<()> {
        let mut left = Ok(());
        wait::within(TIMEOUT, || {
            left = self.directories().try_for_each(|(it, _)| remove_tree(&it));
            left.is_ok()
        })
        .await;
        left.with_context(|| format!("failed to remove the cgroup /{}", self.path.display()))
    }

    /// The file to write, the file that shows the result, and the words that freeze and thaw.
    fn freezer(&self) -> Option<(PathBuf, PathBuf, [&'static str; 2])> {
        let with = |name| {
            let mut files = self.directories().map(|(it, _)| it.join(name));
            files.find(|it| it.exists())
        };
        match with("freezer.state") {
            Some(file) => Some((file.clone(), file, ["FROZEN", "THAWED"])),
            None => Some((with("cgroup.freeze")?, with("cgroup.events")?, ["1", "0"])),
        }
    }
}

fn create(directory: &Path, is_unified: bool) -> io::Result<()> {
    match fs::create_dir(directory) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    // A new v1 cpuset has no CPUs and no memory nodes, and accepts no process.
    for name in ["cpuset.cpus", "cpuset.mems"] {
        let file = directory.join(name);
        if !is_unified && fs::read_to_string(&file).is_ok_and(|it| it.trim().is_empty()) {
            fs::write(file, fs::read(osutil::fs::parent(directory).join(name))?)?;
        }
    }
    Ok(())
}

fn join(directory: &Path) -> anyhow::Result<()> {
    fs::write(directory.join("cgroup.procs"), "0")
        .with_context(|| format!("failed to enter the cgroup {}", directory.display()))
}

/// Enables a v2 group's controllers for its children.
fn delegate(directory: &Path) -> anyhow::Result<()> {
    let file = directory.join("cgroup.subtree_control");
    let available = fs::read_to_string(directory.join("cgroup.controllers"))?;
    // First, because it fails in a group with processes, which `cpu` and `pids` would turn into a threaded one.
    if available.split_whitespace().any(|it| it == "memory") {
        fs::write(&file, "+memory").map_err(|error| {
            anyhow::anyhow!(
                "failed to enable controllers in {} ({error}): in a container, first move its processes to a \
                 child cgroup",
                directory.display()
            )
        })?;
    }
    for controller in available.split_whitespace() {
        // A missing one matters only to pods with such a limit, which report it.
        let _ = fs::write(&file, format!("+{controller}"));
    }
    Ok(())
}

/// One attempt, which fails until the killed processes are gone.
fn remove_tree(directory: &Path) -> io::Result<()> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    let processes = fs::read_to_string(directory.join("cgroup.procs")).unwrap_or_default();
    for pid in processes
        .lines()
        .filter_map(|it| Pid::from_raw(it.parse().ok()?))
    {
        // It may have exited since.
        let _ = kill_process(pid, Signal::KILL);
    }
    let mut result = Ok(());
    for entry in entries.flatten() {
        if entry.file_type().is_ok_and(|it| it.is_dir()) {
            result = result.and(remove_tree(&entry.path()));
        }
    }
    result.and_then(|()| fs::remove_dir(directory))
}
