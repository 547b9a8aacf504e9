//! The memory and PIDs that the cgroups of pods use. `None` means that there is no such cgroup.

use std::fs;

use k8s_openapi::api::core::v1::Pod;

use super::limits::directory;
use super::{class_path, parent};
use crate::resources::Class;
use crate::settings::Settings;

/// The working set of all pods together.
pub(crate) fn of_all_pods(settings: &Settings) -> Option<i64> {
    working_set(settings, &class_path(settings, Class::Guaranteed))
}

/// A pod's working set, which includes what exited containers have left in a tmpfs.
pub(crate) fn memory(settings: &Settings, pod: &Pod) -> Option<i64> {
    working_set(settings, &parent(settings, pod))
}

/// A pod's processes and threads.
pub(crate) fn pids(settings: &Settings, pod: &Pod) -> Option<i64> {
    let text = read(settings, &parent(settings, pod), "pids", "current")?;
    text.trim().parse().ok()
}

fn working_set(settings: &Settings, cgroup: &str) -> Option<i64> {
    let read = |name| read(settings, cgroup, "memory", name);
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

fn read(settings: &Settings, cgroup: &str, controller: &str, name: &str) -> Option<String> {
    let file = directory(controller, cgroup).join(format!("{controller}.{name}"));
    settings
        .cgroups_per_qos
        .then(|| fs::read_to_string(file).ok())?
}
