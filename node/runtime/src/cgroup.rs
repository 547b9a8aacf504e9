//! cgroup management for v1 (one hierarchy per controller) and v2 (the unified hierarchy).
//!
//! Paths are always absolute: a relative path would resolve against the caller's own cgroup, and the server may itself
//! run in a container.

pub(crate) mod devices;
mod limits;
pub(crate) mod usage;

use std::collections::{BTreeSet, HashSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use proto::cri::LinuxContainerResources;

use crate::spec::CgroupDir;

const MOUNT_ROOT: &str = "/sys/fs/cgroup";
/// The v2 controllers that every container of a kubelet has settings for.
const REQUIRED: [&str; 2] = ["cpu", "memory"];

/// The host's cgroup mounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Tree {
    /// The v1 hierarchies: their names below `/sys/fs/cgroup`, and their mount points.
    V1(Vec<(String, PathBuf)>),
    V2(PathBuf),
}

impl Tree {
    /// Detects this host's cgroup hierarchies. A user namespace that hides them has none.
    pub(crate) fn find() -> io::Result<Self> {
        let is_hidden = || fs::read_dir(MOUNT_ROOT).is_ok_and(|mut it| it.next().is_none());
        if crate::rootless::in_user_namespace() && is_hidden() {
            return Ok(Self::V1(Vec::new()));
        }
        Self::read(sys::mount::table()?)
            .ok_or_else(|| io::Error::other("no cgroup file system is mounted"))
    }

    /// A unified tree at the usual place wins, whatever is mounted elsewhere or covered by it. Otherwise controllers of
    /// version 1 win over a unified tree beside them, which then has none that matter.
    fn read(mounts: Vec<sys::mount::Mount>) -> Option<Self> {
        let top = mounts.iter().rfind(|it| it.point == Path::new(MOUNT_ROOT));
        if top.is_some_and(|it| it.fs_type == "cgroup2") {
            return Some(Self::V2(MOUNT_ROOT.into()));
        }
        let mut seen = BTreeSet::new();
        let (mut one, mut two) = (Vec::new(), None);
        for mount in mounts {
            let mount_point = mount.point;
            match mount.fs_type.as_str() {
                "cgroup" => {
                    let name = mount_point.file_name()?.to_string_lossy().into_owned();
                    if seen.insert(name.clone()) {
                        one.push((name, mount_point));
                    }
                }
                "cgroup2" if two.is_none() => two = Some(mount_point),
                _ => {}
            }
        }
        match one.is_empty() {
            false => Some(Self::V1(one)),
            true => two.map(Self::V2),
        }
    }

    /// A cgroup's directories, which need not exist.
    pub(crate) fn group(&self, path: &str) -> Vec<CgroupDir> {
        let below = |root: &Path| root.join(path.trim_matches('/'));
        match self {
            Self::V1(hierarchies) => {
                let group = |(name, root): &(String, PathBuf)| CgroupDir {
                    directory: below(root),
                    hierarchy: Some(name.clone()),
                };
                hierarchies.iter().map(group).collect()
            }
            Self::V2(root) => vec![CgroupDir {
                directory: below(root),
                hierarchy: None,
            }],
        }
    }

    /// Creates a cgroup with limits, and cleans up on failure.
    pub(crate) fn create(
        &self,
        path: &str,
        resources: &LinuxContainerResources,
    ) -> io::Result<Vec<CgroupDir>> {
        let groups = self.group(path);
        let make = || -> io::Result<()> {
            for CgroupDir { directory, .. } in &groups {
                crate::mode::create_directories(directory)?;
            }
            self.prepare(path)?;
            limits::set(&groups, resources)
        };
        make().inspect_err(|_| {
            for CgroupDir { directory, .. } in &groups {
                let _ = fs::remove_dir(directory);
            }
        })?;
        Ok(groups)
    }

    /// Removes a pod's cgroup from the unified hierarchy of a cgroup v1 host. Only OCI runtimes create it there.
    pub(crate) fn remove_unified(&self, path: &str) {
        if matches!(self, Self::V1(_)) {
            // It stays if it is in use.
            let _ = remove_tree(&Path::new("/sys/fs/cgroup/unified").join(path.trim_matches('/')));
        }
    }

    /// Updates a cgroup's limits.
    pub(crate) fn update(&self, path: &str, resources: &LinuxContainerResources) -> io::Result<()> {
        limits::set(&self.group(path), resources)
    }

    /// Makes new cgroups usable: initializes cpusets in v1, and enables controllers in v2.
    fn prepare(&self, path: &str) -> io::Result<()> {
        match self {
            Self::V1(hierarchies) => {
                let cpuset =
                    |(name, _): &&(String, PathBuf)| name.split(',').any(|one| one == "cpuset");
                for (_, root) in hierarchies.iter().filter(cpuset) {
                    let mut directory = root.clone();
                    for part in path.trim_matches('/').split('/') {
                        let parent = directory.clone();
                        directory.push(part);
                        inherit(&parent, &directory)?;
                    }
                }
            }
            Self::V2(root) => {
                let mut directory = root.clone();
                for part in path.trim_matches('/').split('/') {
                    enable(&directory)?;
                    directory.push(part);
                }
            }
        }
        Ok(())
    }
}

fn inherit(parent: &Path, directory: &Path) -> io::Result<()> {
    for file in ["cpuset.cpus", "cpuset.mems"] {
        if fs::read_to_string(directory.join(file))?.trim().is_empty() {
            fs::write(directory.join(file), fs::read(parent.join(file))?)?;
        }
    }
    Ok(())
}

/// Enables all of a cgroup's controllers for its children.
fn enable(directory: &Path) -> io::Result<()> {
    let available = fs::read_to_string(directory.join("cgroup.controllers"))?;
    let file = directory.join("cgroup.subtree_control");
    let on = fs::read_to_string(&file)?;
    let on: BTreeSet<&str> = on.split_whitespace().collect();
    for controller in available.split_whitespace().filter(|one| !on.contains(one)) {
        match fs::write(&file, format!("+{controller}")) {
            Err(error) if REQUIRED.contains(&controller) => {
                let directory = directory.display();
                let text =
                    format!("failed to enable the {controller} controller in {directory}: {error}");
                return Err(io::Error::new(error.kind(), text));
            }
            // Another one is missed only by a container that sets its limits, which then fails or gets a warning.
            _ => {}
        }
    }
    Ok(())
}

/// Kills all processes in a cgroup in the order of their PIDs, so that a script usually dies before its commands.
pub(crate) async fn kill(groups: &[CgroupDir]) {
    for _ in 0..100 {
        let mut processes = Vec::from_iter(processes(groups));
        if processes.is_empty() {
            return;
        }
        processes.sort_unstable_by_key(|pid| pid.as_raw_pid());
        for pid in processes {
            let _ = rustix::process::kill_process(pid, rustix::process::Signal::KILL);
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Waits up to a second for a process that is exiting to leave a group.
pub(crate) async fn wait_until_left(groups: &[CgroupDir], pid: i32) {
    let is_match = |other: &rustix::process::Pid| other.as_raw_pid() == pid;
    for _ in 0..200 {
        if !processes(groups).iter().any(is_match) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// The processes in a cgroup and below it. One that has been moved out of some hierarchies is found by the others.
pub(crate) fn processes(groups: &[CgroupDir]) -> HashSet<rustix::process::Pid> {
    let mut found = HashSet::new();
    let mut directories: Vec<PathBuf> = groups.iter().map(|it| it.directory.clone()).collect();
    while let Some(directory) = directories.pop() {
        let list = fs::read_to_string(directory.join("cgroup.procs")).unwrap_or_default();
        let pids = list.lines().filter_map(|line| line.parse().ok());
        found.extend(pids.filter_map(rustix::process::Pid::from_raw));
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                directories.push(entry.path());
            }
        }
    }
    found
}

/// The cgroups for a further process of the container whose first one is `pid`.
///
/// A v2 cgroup that has enabled controllers for its children takes no processes. So if the first process has moved to a
/// cgroup below the container's, as systemd does, the others follow it. They never follow it out of the container's.
pub(crate) fn for_exec(groups: &[CgroupDir], pid: i32) -> Vec<CgroupDir> {
    let mut groups = groups.to_vec();
    for group in groups.iter_mut().filter(|it| it.hierarchy.is_none()) {
        let table = fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
        let path = table.lines().find_map(|line| line.strip_prefix("0::"));
        let parts = Path::new(path.unwrap_or_default()).iter();
        let id = group.directory.file_name();
        let below: PathBuf = parts.skip_while(|part| Some(*part) != id).skip(1).collect();
        group.directory.extend(&below);
    }
    groups
}

/// Removes an empty cgroup and its descendants.
pub(crate) async fn remove(groups: &[CgroupDir]) {
    for CgroupDir { directory, .. } in groups {
        for _ in 0..50 {
            match remove_tree(directory) {
                // The last process may still be exiting.
                Err(error) if error.kind() == io::ErrorKind::ResourceBusy => {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
                _ => break,
            }
        }
    }
}

fn remove_tree(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            remove_tree(&entry.path())?;
        }
    }
    fs::remove_dir(directory)
}

/// Whether a process of the cgroup was OOM-killed.
pub(crate) fn out_of_memory(groups: &[CgroupDir]) -> bool {
    let files = ["memory.oom_control", "memory.events"];
    let read = |group: &CgroupDir| {
        let mut found = files
            .iter()
            .map(|file| fs::read_to_string(group.directory.join(file)));
        found.find_map(Result::ok)
    };
    let killed = |text: String| {
        let mut counts = text
            .lines()
            .filter_map(|line| line.strip_prefix("oom_kill "));
        counts.any(|count| count.trim() != "0")
    };
    groups.iter().filter_map(read).any(killed)
}

#[cfg(test)]
mod tests;
