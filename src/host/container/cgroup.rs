//! The root of a cgroup v2 namespace. Unlike the host's root, it cannot enable controllers for its children while it
//! has processes, and a container starts with all of its processes there.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rustix::io::Errno;

/// The cgroup that takes the container's own processes.
const LEAF: &str = "init";
/// How often processes are moved: `docker exec` may add one at any time before the controllers are enabled.
const ATTEMPTS: usize = 10;

/// Why pods cannot have cgroups in this container.
#[derive(Debug, thiserror::Error)]
#[error(
    "failed to {step} {}, so pods cannot start: run the container with --privileged and a PID namespace of its own, \
     or pass --no-node to run only the control plane",
    root.display()
)]
pub(crate) struct Error {
    step: &'static str,
    root: PathBuf,
    source: io::Error,
}

/// Moves all processes out of `/sys/fs/cgroup` and enables its controllers, if it is the root of a cgroup namespace.
pub(crate) fn delegate() -> Result<(), Error> {
    let root = Path::new("/sys/fs/cgroup");
    // Neither the host's root nor cgroup v1 has this file.
    if !root.join("cgroup.type").exists() {
        return Ok(());
    }
    let failed = |step| {
        move |source| Error {
            step,
            root: root.to_owned(),
            source,
        }
    };
    let mut attempts = 1;
    loop {
        let has_moved = evacuate(root).map_err(failed("move the processes out of the cgroup"))?;
        // The container's own init system has prepared it, or an earlier start.
        if !has_moved && attempts == 1 {
            return Ok(());
        }
        match enable_controllers(root) {
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy && attempts < ATTEMPTS => {
                attempts += 1;
            }
            enabled => return enabled.map_err(failed("enable the controllers of the cgroup")),
        }
    }
}

/// Returns whether the cgroup had processes.
fn evacuate(root: &Path) -> io::Result<bool> {
    let processes = fs::read_to_string(root.join("cgroup.procs"))?;
    if processes.is_empty() {
        return Ok(false);
    }
    let leaf = root.join(LEAF);
    fs::create_dir_all(&leaf)?;
    // A process of another PID namespace is listed as 0, and cannot be moved from here.
    for pid in processes.lines().filter(|pid| *pid != "0") {
        match fs::write(leaf.join("cgroup.procs"), pid) {
            Err(error) if Errno::from_io_error(&error) == Some(Errno::SRCH) => {}
            moved => moved?,
        }
    }
    Ok(true)
}

/// In one write, which is atomic: with a process left, `cpu` alone would succeed and make the subtree threaded.
fn enable_controllers(root: &Path) -> io::Result<()> {
    let available = fs::read_to_string(root.join("cgroup.controllers"))?;
    let changes: Vec<String> = available
        .split_whitespace()
        .map(|name| format!("+{name}"))
        .collect();
    fs::write(root.join("cgroup.subtree_control"), changes.join(" "))
}
