//! The limits that keep pods from taking the memory and the process IDs that the node needs.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use api::quantity::Quantity;

use super::{MOUNT, UNIFIED, class_path, set, uses_more_than};
use crate::base::config::Config;
use crate::base::resources::Class;

/// Without a reservation, the node keeps one in this many process IDs. That is less than `pid.available` evicts at.
const DEFAULT_PID_SHARE: i64 = 32;

/// The limits of all pods together, and of each one's processes.
#[derive(Debug)]
pub(crate) struct NodeLimits {
    memory: i64,
    pids: Option<i64>,
    pod_pids: Option<i64>,
}

impl NodeLimits {
    /// `memory` is the node's capacity.
    pub(crate) fn new(config: &Config, memory: i64) -> Self {
        let reserved = |name| Some(Quantity::parse(config.reserved.get(name)?).ok()?.value());
        let pids = Some(crate::host::pressure::pids().1).filter(|limit| *limit > 0);
        Self {
            memory: memory
                .saturating_sub(reserved("memory").unwrap_or(0))
                .max(0),
            pids: pids.map(|all| {
                let reserved_pids = reserved("pid").unwrap_or(all / DEFAULT_PID_SHARE);
                all.saturating_sub(reserved_pids).max(0)
            }),
            pod_pids: config.pod_pids_limit,
        }
    }

    /// The memory limit of all pods together.
    pub(crate) fn memory(&self) -> i64 {
        self.memory
    }

    /// Sets them for a pod whose cgroup is `path`.
    ///
    /// # Errors
    ///
    /// If a limit on the pod's processes is configured and cannot be set.
    pub(super) fn apply(&self, config: &Config, path: &str) -> io::Result<()> {
        let all = class_path(config, Class::Guaranteed);
        let (memory, cgroup) = (self.memory.to_string(), directory("memory", &all));
        let pids = self.pids.map(|it| it.to_string());
        for (file, value) in [
            (cgroup.join("memory.limit_in_bytes"), Some(&memory)),
            // The kernel would meet a limit below the usage by killing pods.
            (
                cgroup.join("memory.max"),
                Some(&memory).filter(|it| !uses_more_than(&cgroup, it)),
            ),
            (directory("pids", &all).join("pids.max"), pids.as_ref()),
        ] {
            // A rootless node may lack the controller.
            if let Some(value) = value.filter(|_| file.exists()) {
                set(&file, value);
            }
        }
        let Some(limit) = self.pod_pids else {
            return Ok(());
        };
        let file = directory("pids", path).join("pids.max");
        fs::write(&file, limit.to_string()).map_err(|error| {
            let text = format!("failed to set podPidsLimit in {}: {error}", file.display());
            io::Error::new(error.kind(), text)
        })
    }
}

pub(super) fn directory(controller: &str, cgroup: &str) -> PathBuf {
    let hierarchy = match Path::new(UNIFIED).exists() {
        true => PathBuf::from(MOUNT),
        false => Path::new(MOUNT).join(controller),
    };
    hierarchy.join(cgroup.trim_start_matches('/'))
}
