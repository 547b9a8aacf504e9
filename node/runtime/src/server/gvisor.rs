//! The server's part of a gVisor sandbox: its cgroup, and the shares of its containers in that cgroup's usage.

use std::collections::HashMap;

use super::{Error, Pod, Runtime, State, container, pod, shim, store};
use crate::cgroup::usage::{self, Usage};
use crate::message::Request;
use crate::spec::CgroupDir;

/// The CPU time of a sandbox, divided among its containers. Each one's counter only grows while others come and go.
#[derive(Debug, Default)]
pub(super) struct CpuShares {
    /// The sandbox's nanoseconds at the last reading.
    total: u64,
    by_container: HashMap<String, u64>,
}

impl Runtime {
    /// Starts the sandbox of a pod whose network is complete.
    pub(super) async fn start_sandbox(&self, record: &store::Pod) -> Result<(), Error> {
        let path = container::group(record, &record.id);
        let request = Request::StartSandbox {
            id: record.id.clone(),
            hostname: pod::hostname(&record.config),
            groups: self.tree.create(&path, &Default::default())?,
        };
        Ok(shim::call(&self.paths.state(&record.id), &request).await?)
    }

    /// Kills what a dead shim has left of a pod's sandbox, if it has one.
    pub(super) async fn remove_sandbox(&self, record: &store::Pod) {
        if record.is_gvisor {
            let groups = self.sandbox_groups(record);
            crate::cgroup::kill(&groups).await;
            crate::cgroup::remove(&groups).await;
        }
    }

    /// An equal share of the sandbox's usage. The host cannot tell its containers apart.
    pub(super) fn share_of_sandbox(&self, pod: &Pod, container: &str) -> Usage {
        let record = pod.record.lock().clone();
        let mut running = self.containers_of(&record.id);
        running.retain(|one| matches!(*one.state.borrow(), State::Running(_)));
        let running: Vec<String> = running
            .iter()
            .map(|one| one.record.lock().id.clone())
            .collect();
        let count = running.len().max(1) as u64;
        let mut shares = pod.cpu_shares.lock();
        let whole = usage::read(&self.sandbox_groups(&record));
        let added = whole.cpu_nanoseconds.saturating_sub(shares.total) / count;
        shares.total = shares.total.max(whole.cpu_nanoseconds);
        shares.by_container.retain(|id, _| running.contains(id));
        for id in running {
            *shares.by_container.entry(id).or_default() += added;
        }
        Usage {
            cpu_nanoseconds: shares
                .by_container
                .get(container)
                .copied()
                .unwrap_or_default(),
            memory: whole.memory / count,
            inactive_file: whole.inactive_file / count,
            anonymous: whole.anonymous / count,
            ..Usage::default()
        }
    }

    fn sandbox_groups(&self, record: &store::Pod) -> Vec<CgroupDir> {
        self.tree.group(&container::group(record, &record.id))
    }
}
