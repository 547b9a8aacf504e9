//! Checks of the kernel, the disk and the clock.

use std::fs;
use std::path::Path;
use std::process::Command;

use jiff::{SignedDuration, Timestamp};
use rustix::fs::{Access, StatVfsMountFlags};

use super::{Check, Subject};
use crate::host::machine;
use crate::host::shell;
use crate::running::local_node::storage;
use crate::state::data_dir::lock;

const CGROUPS: &str = "/sys/fs/cgroup";
/// The controllers that limits and statistics need.
const CONTROLLERS: [&str; 3] = ["cpu", "memory", "pids"];
/// Below this the kubelet evicts pods by default.
const NODE_MIN_FREE: u64 = 1 << 30;
/// Space for a few WAL segments.
const STORE_MIN_FREE: u64 = 256 << 20;
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_mins(5);

pub(super) fn privileges(subject: &Subject<'_>) -> Check {
    match machine::check_root() {
        Ok(()) => Check::ok("privileges", "root"),
        Err(_) if !subject.is_starting && which::which("sudo").is_ok() => Check::warning(
            "privileges",
            format!(
                "not root: `pintle cluster create dev` asks for sudo itself; `{} doctor` also checks the kernel and the firewall",
                shell::sudo_pintle()
            ),
        ),
        Err(error) => Check::fatal("privileges", error.to_string()),
    }
}

pub(super) fn cgroups() -> Check {
    if crate::host::container::is_rootless() {
        let message = "a rootless node has no cgroups, so pods have no CPU and memory limits or metrics: run as root for those";
        return Check::warning("cgroups", message);
    }
    let root = Path::new(CGROUPS);
    let unified = fs::read_to_string(root.join("cgroup.controllers")).ok();
    if let Err(error) = machine::check_cgroups() {
        return Check::fatal("cgroups", error.to_string());
    }
    let (version, writable) = match unified {
        Some(_) => (2, root.to_owned()),
        None if root.join("memory").exists() => (1, root.join("memory")),
        None => (1, root.join("cpu")),
    };
    if rustix::fs::statvfs(&writable).is_ok_and(|it| it.f_flag.contains(StatVfsMountFlags::RDONLY))
    {
        return Check::failure(
            "cgroups",
            format!(
                "{} is read-only, so pods cannot start: in a container, run it privileged",
                writable.display()
            ),
        );
    }
    let mut missing = CONTROLLERS.to_vec();
    missing.retain(|name| match &unified {
        Some(list) => !list.split_whitespace().any(|found| found == *name),
        None => !root.join(name).is_dir(),
    });
    match missing.is_empty() {
        true => Check::ok(
            "cgroups",
            format!("v{version} with {}", CONTROLLERS.join(", ")),
        ),
        false => Check::warning(
            "cgroups",
            format!(
                "cgroup v{version} lacks the controllers {}, so such limits of pods are not enforced: enable them, for \
                 example with cgroup_enable=memory on the kernel's command line",
                missing.join(", ")
            ),
        ),
    }
}

/// A module that is installed is loaded at the start.
pub(crate) fn modules(subject: &Subject<'_>) -> Vec<Check> {
    let release = rustix::system::uname()
        .release()
        .to_string_lossy()
        .into_owned();
    let directory = Path::new("/lib/modules").join(release);
    let index = ["modules.dep", "modules.builtin"]
        .map(|name| fs::read_to_string(directory.join(name)).ok());
    let filesystems = fs::read_to_string("/proc/filesystems").unwrap_or_default();
    let mut modules = vec![
        (
            "nf_tables",
            nftables::generation().is_ok(),
            true,
            "Services do not work",
        ),
        (
            "br_netfilter",
            Path::new("/proc/sys/net/bridge").exists(),
            false,
            "pods may not reach Service endpoints on their own node, and those that a NetworkPolicy isolates do not start",
        ),
    ];
    if subject.up.node.is_embedded() {
        modules.push((
            "overlay",
            filesystems.contains("\toverlay\n"),
            true,
            "containers cannot start",
        ));
    }
    let names: Vec<&str> = modules.iter().map(|module| module.0).collect();
    let mut checks = Vec::new();
    for (name, is_loaded, is_required, effect) in modules {
        if is_loaded
            || index
                .iter()
                .flatten()
                .any(|list| list.contains(&format!("/{name}.ko")))
        {
            continue;
        }
        let message = format!(
            "{name} is missing, so {effect}: install the kernel's modules and run `modprobe {name}`"
        );
        // In a container, the host's kernel may load a module that is not visible here.
        checks.push(match is_required && index[0].is_some() {
            true => Check::failure("modules", message),
            false => Check::warning("modules", message),
        });
    }
    if checks.is_empty() {
        checks.push(Check::ok("modules", names.join(", ")));
    }
    checks
}

pub(super) fn disk(subject: &Subject<'_>) -> Check {
    let data_dir = &subject.up.data_dir;
    let shown = data_dir.display();
    let absolute = std::path::absolute(data_dir).unwrap_or_default();
    let existing = absolute
        .ancestors()
        .find(|path| path.exists())
        .unwrap_or(Path::new("/"));
    if !existing.is_dir() {
        let file = existing.display();
        return Check::fatal(
            "disk",
            format!("failed to create {shown}: {file} is not a directory; pass another --data-dir"),
        );
    }
    let usable = rustix::fs::accessat(
        rustix::fs::CWD,
        existing,
        Access::WRITE_OK,
        rustix::fs::AtFlags::EACCESS,
    );
    let disk = match usable.and_then(|()| rustix::fs::statvfs(existing)) {
        Ok(disk) => disk,
        Err(error) => {
            return Check::failure(
                "disk",
                format!("cannot write to {shown}: {error}; pass another --data-dir"),
            );
        }
    };
    let free = disk.f_bavail.saturating_mul(disk.f_frsize);
    let amount = format!(
        "{:.1} GiB free for {shown}",
        free as f64 / f64::from(1 << 30)
    );
    let (least, effect) = match subject.has_node() {
        true => (NODE_MIN_FREE, "pods are evicted below 1 GiB"),
        false => (STORE_MIN_FREE, "the store stops on a full disk"),
    };
    let low = format!("only {amount}, and {effect}: free some space, or pass another --data-dir");
    // Some file systems report no size, or no number of inodes.
    if disk.f_blocks > 0 && free < least {
        Check::failure("disk", low)
    } else if disk.f_files > 0 && disk.f_favail < 1000 {
        Check::failure(
            "disk",
            format!("the file system of {shown} has run out of inodes: delete files"),
        )
    } else if subject.is_starting {
        Check::ok("disk", amount)
    } else if disk.f_blocks > 0 && free < 2 * least {
        Check::warning("disk", low)
    } else if data_dir.join(storage::IMAGE).exists() {
        let advice = "a --data-dir on ext4, xfs or btrfs is faster";
        Check::warning(
            "disk",
            format!(
                "{amount}; containers are kept in {}: {advice}",
                storage::IMAGE
            ),
        )
    } else {
        Check::ok("disk", amount)
    }
}

pub(super) fn clock(subject: &Subject<'_>) -> Check {
    const ADVICE: &str = "set the time, for example with `timedatectl set-ntp true`";
    let now = Timestamp::now();
    let shown = now.strftime("%F %T UTC").to_string();
    if let Err(error) = crate::host::clock::check() {
        return Check::failure("clock", error.to_string());
    }
    let started =
        fs::metadata(subject.up.data_dir.join(lock::NAME)).and_then(|file| file.modified());
    let started = started.ok().and_then(|time| Timestamp::try_from(time).ok());
    if let Some(started) = started.filter(|time| time.duration_since(now) > CLOCK_TOLERANCE) {
        let started = started.strftime("%F %T UTC");
        let message = format!(
            "the clock reads {shown}, before the last start at {started}: if it is wrong, {ADVICE}"
        );
        return Check::warning("clock", message);
    }
    if subject.is_starting {
        return Check::ok("clock", shown);
    }
    let mut query = Command::new("timedatectl");
    let output = query
        .args(["show", "--property=NTPSynchronized", "--value"])
        .output();
    match output.as_ref().map(|output| output.stdout.trim_ascii()) {
        Ok(b"yes") => Check::ok("clock", format!("{shown}, synchronized")),
        Ok(b"no") => Check::warning(
            "clock",
            format!(
                "{shown}, not synchronized, and the machines of a cluster must agree on the time: {ADVICE}"
            ),
        ),
        _ => Check::ok("clock", shown),
    }
}
