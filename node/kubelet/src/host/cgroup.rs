//! Pod-level and QoS cgroups, which the kubelet manages. The runtime creates the container cgroups below them.
//!
//! ```text
//! <root>/kubepods/pod<uid>              Guaranteed
//! <root>/kubepods/burstable/pod<uid>    cpu.shares, cpu.cfs_quota_us, memory.limit_in_bytes (v1)
//! <root>/kubepods/besteffort/pod<uid>   cpu.weight, cpu.max, memory.max                     (v2)
//! ```
//!
//! Both cgroup v1 (one hierarchy per controller) and v2 are supported.

mod host;
mod limits;
mod qos;
pub(crate) mod usage;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;

use k8s_openapi::api::core::v1::Pod;
use telemetry::cadvisor::Cgroup;

use crate::base::config::Config;
use crate::base::pod::PodExt;
use crate::base::resources::{self, Class};
pub(crate) use host::Host;
pub(crate) use limits::NodeLimits;
pub(crate) use qos::QosWeights;

/// Where cgroups are mounted.
const MOUNT: &str = "/sys/fs/cgroup";
/// A file that exists only with cgroup v2.
const UNIFIED: &str = "/sys/fs/cgroup/cgroup.controllers";
/// The v2 controllers that must be enabled if the host has them.
const REQUIRED: [&str; 2] = ["cpu", "memory"];

/// A pod's CRI `cgroup_parent`; empty if pod cgroups are disabled.
#[must_use]
pub(crate) fn parent(config: &Config, pod: &Pod) -> String {
    if !config.cgroups_per_qos {
        return String::new();
    }
    path(config, resources::class(pod), pod.uid())
}

/// The cgroups of all pods, and of the lower QoS classes.
pub(crate) fn classes(config: &Config) -> [String; 3] {
    [Class::Guaranteed, Class::Burstable, Class::BestEffort].map(|class| class_path(config, class))
}

/// Opens a cgroup for its metrics; `None` if it does not exist or has had no process.
pub(crate) fn measure(path: &str) -> Option<Cgroup> {
    let controllers = ["memory", "cpu", "cpuacct", "blkio", "pids"];
    let mut directories = Vec::from(controllers.map(|it| limits::directory(it, path)));
    directories.dedup();
    let mut cgroup = Cgroup::new(directories, Path::new(UNIFIED).exists());
    cgroup.is_used().then_some(cgroup)
}

/// Whether the host has a controller. Raspberry Pi OS boots without `memory`, and a rootless node has none.
pub(crate) fn has_controller(name: &str) -> bool {
    match fs::read_to_string(UNIFIED) {
        Ok(list) => list.split_whitespace().any(|it| it == name),
        Err(_) => Path::new(MOUNT).join(name).is_dir(),
    }
}

/// A CPU quota, lowered to that of the node. cgroup v1 refuses a quota above an ancestor's, while v2 accepts it.
pub(crate) fn quota_within_node(quota: i64) -> i64 {
    let of_node = |file: &str| {
        let text = fs::read_to_string(Path::new(MOUNT).join("cpu").join(file)).ok()?;
        text.trim().parse::<i64>().ok().filter(|it| *it > 0)
    };
    match of_node("cpu.cfs_quota_us").zip(of_node("cpu.cfs_period_us")) {
        Some((limit, period)) => quota.min(resources::quota(limit.saturating_mul(1000) / period)),
        None => quota,
    }
}

fn path(config: &Config, class: Class, uid: &str) -> String {
    format!("{}/pod{uid}", class_path(config, class))
}

/// The cgroup that holds the pods of a QoS class.
fn class_path(config: &Config, class: Class) -> String {
    let root = config.cgroup_root.trim_end_matches('/');
    let class = match class {
        Class::Guaranteed => "",
        Class::Burstable => "/burstable",
        Class::BestEffort => "/besteffort",
    };
    format!("{root}/kubepods{class}")
}

/// Creates a pod's cgroup and sets its limits. Limits that the kernel rejects are skipped: containers have their own.
///
/// # Errors
///
/// If the cgroup cannot be created.
pub(crate) fn prepare(config: &Config, limits: &NodeLimits, pod: &Pod) -> io::Result<()> {
    if !config.cgroups_per_qos {
        return Ok(());
    }
    let path = parent(config, pod);
    let (started, exists) = (Instant::now(), limits::directory("memory", &path).exists());
    let prepared =
        create(path.trim_start_matches('/'), pod).and_then(|()| limits.apply(config, &path));
    crate::base::metrics::cgroup_changed(if exists { "update" } else { "create" }, started);
    prepared
}

fn create(path: &str, pod: &Pod) -> io::Result<()> {
    if Path::new(UNIFIED).exists() {
        delegate(Path::new(MOUNT), Path::new(path))?;
        let cgroup_dir = Path::new(MOUNT).join(path);
        fs::create_dir_all(&cgroup_dir)?;
        for (file, value) in limits_v2(pod) {
            // The host may lack the controller.
            if !cgroup_dir.join(file).exists() {
                continue;
            }
            // The kernel would meet such a limit by killing the pod; cgroup v1 refuses it.
            if file != "memory.max" || !uses_more_than(&cgroup_dir, &value) {
                set(&cgroup_dir.join(file), &value);
            }
        }
        return Ok(());
    }
    for controller in hierarchies()? {
        if controller.ends_with("unified") {
            continue;
        }
        let cgroup_dir = controller.join(path);
        fs::create_dir_all(&cgroup_dir)?;
        inherit(&controller, Path::new(path));
        for (file, value) in limits_v1(pod) {
            let file = cgroup_dir.join(file);
            if file.exists() {
                set(&file, &value);
            }
        }
    }
    Ok(())
}

/// Removes a pod's cgroups under every QoS class, except those in use.
pub(crate) fn remove(config: &Config, uid: &str) {
    let started = Instant::now();
    let hierarchies = if Path::new(UNIFIED).exists() {
        vec![PathBuf::from(MOUNT)]
    } else {
        hierarchies().unwrap_or_default()
    };
    for class in [Class::Guaranteed, Class::Burstable, Class::BestEffort] {
        let path = path(config, class, uid);
        for hierarchy in &hierarchies {
            remove_tree(&hierarchy.join(path.trim_start_matches('/')));
        }
    }
    crate::base::metrics::cgroup_changed("destroy", started);
}

/// Creates a cgroup in the CPU hierarchy, and sets its weight.
fn set_cpu_shares(path: &str, shares: i64) -> io::Result<()> {
    let (root, path) = (Path::new(MOUNT), Path::new(path.trim_start_matches('/')));
    if Path::new(UNIFIED).exists() {
        if !has_controller("cpu") {
            return Ok(());
        }
        delegate(root, path)?;
        let file = root.join(path).join("cpu.weight");
        return fs::write(file, weight(shares).to_string());
    }
    let hierarchies = hierarchies()?;
    // A rootless node has none, which it reports at its start.
    if hierarchies.is_empty() {
        return Ok(());
    }
    let hierarchy = hierarchies
        .iter()
        .find(|hierarchy| hierarchy.join("cpu.shares").exists());
    let hierarchy =
        hierarchy.ok_or_else(|| io::Error::other("the cpu controller is not mounted"))?;
    fs::create_dir_all(hierarchy.join(path))?;
    fs::write(hierarchy.join(path).join("cpu.shares"), shares.to_string())
}

/// Converts cgroup v1 shares to a v2 weight, as Kubernetes does.
fn weight(shares: i64) -> i64 {
    1 + (shares - 2) * 9999 / 262_142
}

/// Removes a cgroup and its descendants, depth first. Their control files need no unlinking.
fn remove_tree(cgroup_dir: &Path) {
    let Ok(entries) = fs::read_dir(cgroup_dir) else {
        return;
    };
    for entry in entries.flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_tree(&entry.path());
        }
    }
    if let Err(error) = fs::remove_dir(cgroup_dir) {
        tracing::debug!(path = %cgroup_dir.display(), %error, "failed to remove cgroup");
    }
}

/// The cgroup v1 hierarchies, and a hybrid host's v2 hierarchy, which has none of the controllers used here.
fn hierarchies() -> io::Result<Vec<PathBuf>> {
    let mut hierarchies = Vec::new();
    for entry in fs::read_dir(MOUNT)? {
        let path = entry?.path();
        // Symlinks are aliases of other hierarchies.
        if !path.is_symlink() && path.join("cgroup.procs").exists() {
            hierarchies.push(path);
        }
    }
    Ok(hierarchies)
}

/// A new v1 cpuset cgroup has no CPUs until they are copied from its parent.
fn inherit(hierarchy: &Path, path: &Path) {
    let mut cgroup_dir = hierarchy.to_owned();
    for component in path {
        let parent_dir = cgroup_dir.clone();
        cgroup_dir.push(component);
        for file in ["cpuset.cpus", "cpuset.mems"] {
            let Ok(value) = fs::read_to_string(parent_dir.join(file)) else {
                return;
            };
            let own = fs::read_to_string(cgroup_dir.join(file)).unwrap_or_default();
            if own.trim().is_empty() {
                set(&cgroup_dir.join(file), value.trim());
            }
        }
    }
}

/// Enables the cgroup v2 controllers in the ancestors' `cgroup.subtree_control`.
fn delegate(root: &Path, path: &Path) -> io::Result<()> {
    let mut cgroup_dir = root.to_owned();
    for component in path {
        let known = fs::read_to_string(cgroup_dir.join("cgroup.controllers"))?;
        for controller in known.split_whitespace() {
            let file = cgroup_dir.join("cgroup.subtree_control");
            match fs::write(file, format!("+{controller}")) {
                Err(error) if REQUIRED.contains(&controller) => {
                    let cgroup_dir = cgroup_dir.display();
                    let text = format!(
                        "failed to enable the {controller} controller in {cgroup_dir}: {error}"
                    );
                    return Err(io::Error::new(error.kind(), text));
                }
                Err(error) => {
                    tracing::debug!(controller, %error, "failed to enable cgroup controller")
                }
                Ok(()) => {}
            }
        }
        cgroup_dir.push(component);
        fs::create_dir_all(&cgroup_dir)?;
    }
    Ok(())
}

/// Whether a v2 cgroup has more anonymous and shared memory, which cannot be reclaimed, than `limit` bytes.
fn uses_more_than(cgroup: &Path, limit: &str) -> bool {
    let stat = fs::read_to_string(cgroup.join("memory.stat")).unwrap_or_default();
    let fields = stat.lines().filter_map(|line| line.split_once(' '));
    let fields = fields.filter(|(name, _)| ["anon", "shmem"].contains(name));
    let used: u64 = fields.filter_map(|(_, it)| it.parse::<u64>().ok()).sum();
    limit.parse().is_ok_and(|limit: u64| used > limit)
}

fn set(file: &Path, value: &str) {
    if let Err(error) = fs::write(file, value) {
        tracing::warn!(file = %file.display(), value, %error, "failed to set cgroup limit");
    }
}

fn limits_v1(pod: &Pod) -> Vec<(&'static str, String)> {
    let (requests, limits) = (resources::requests(pod), resources::limits(pod));
    let shares = resources::shares(requests.get("cpu").copied().unwrap_or(0));
    let mut all = vec![("cpu.shares", shares.to_string())];
    if let Some(milli) = limits.get("cpu") {
        let quota = quota_within_node(resources::quota(*milli));
        all.push(("cpu.cfs_quota_us", quota.to_string()));
    }
    if let Some(memory) = limits.get("memory") {
        all.push(("memory.limit_in_bytes", memory.to_string()));
    }
    all
}

fn limits_v2(pod: &Pod) -> Vec<(&'static str, String)> {
    let (requests, limits) = (resources::requests(pod), resources::limits(pod));
    let shares = resources::shares(requests.get("cpu").copied().unwrap_or(0));
    let mut all = vec![("cpu.weight", weight(shares).to_string())];
    if let Some(milli) = limits.get("cpu") {
        all.push(("cpu.max", format!("{} 100000", resources::quota(*milli))));
    }
    if let Some(memory) = limits.get("memory") {
        all.push(("memory.max", memory.to_string()));
    }
    all
}
