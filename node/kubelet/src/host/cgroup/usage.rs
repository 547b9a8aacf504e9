//! The memory and PIDs that the cgroups of pods use. `None` means that there is no such cgroup.

use std::fs;

use k8s_openapi::api::core::v1::Pod;

use super::limits::directory;
use super::{class_path, parent};
use crate::base::config::Config;
use crate::base::resources::Class;

/// The working set of all pods together.
pub(crate) fn of_all_pods(config: &Config) -> Option<i64> {
    working_set(config, &class_path(config, Class::Guaranteed))
}

/// A pod's working set, which includes what exited containers have left in a tmpfs.
pub(crate) fn memory(config: &Config, pod: &Pod) -> Option<i64> {
    working_set(config, &parent(config, pod))
}

/// A pod's processes and threads.
pub(crate) fn pids(config: &Config, pod: &Pod) -> Option<i64> {
    let text = read(config, &parent(config, pod), "pids", "current")?;
    text.trim().parse().ok()
}

fn working_set(config: &Config, cgroup: &str) -> Option<i64> {
    let read = |name| read(config, cgroup, "memory", name);
    let (used, field) = match read("current") {
        Some(used) => (used, "inactive_file "),
        None => (read("usage_in_bytes")?, "total_inactive_file "),
    };
    let stat = read("stat")?;
    let inactive: i64 = stat
        .lines()
        .find_map(|line| line.strip_prefix(field)?.parse().ok())?;
    Some((used.trim().parse::<i64>().ok()? - inactive).max(0))
}

fn read(config: &Config, cgroup: &str, controller: &str, name: &str) -> Option<String> {
    let file = directory(controller, cgroup).join(format!("{controller}.{name}"));
    config
        .cgroups_per_qos
        .then(|| fs::read_to_string(file).ok())?
}
