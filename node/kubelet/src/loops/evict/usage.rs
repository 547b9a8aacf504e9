//! A pod's usage of the resource that the node is short of.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use proto::cri;
use tokio::time::timeout;

use super::containers;
use super::signals::{Observer, condition};
use crate::base::pod::PodExt;
use crate::base::thresholds::Signal;
use crate::host::cgroup;
use crate::host::pressure::Kind;
use crate::state::pod_files::{PodFiles, Size};
use crate::state::shared::Shared;

const TIMEOUT: Duration = Duration::from_secs(30);
/// For stats that only the eviction message needs.
const DETAIL_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Usage {
    pub(super) total: i64,
    /// The containers' parts of the total, by name.
    pub(super) containers: BTreeMap<String, i64>,
    /// The time of the oldest measurement. Some runtimes measure writable layers in the background.
    pub(super) measured: Option<Timestamp>,
}

/// Measures pods for one signal.
pub(super) struct Meter<'a> {
    pub(super) shared: &'a Shared,
    pub(super) observer: &'a Observer,
    pub(super) signal: Signal,
    /// All containers of the node.
    pub(super) containers: Vec<cri::Container>,
}

impl Meter<'_> {
    /// A pod that cannot be measured in time counts as the largest, so that having too many files protects none.
    pub(super) async fn measure(&self, pod: Arc<Pod>) -> (Arc<Pod>, Usage) {
        let usage = timeout(TIMEOUT, self.try_measure(&pod)).await;
        let usage = usage.unwrap_or_else(|elapsed| Err(elapsed.into()));
        let usage = usage.unwrap_or_else(|error| {
            self.shared
                .failures
                .warn("measure a pod for eviction", pod.full_name(), error);
            Usage::of(i64::MAX)
        });
        (pod, usage)
    }

    /// Adds the containers' parts where [`Meter::measure`] has only read the pod's cgroup.
    pub(super) async fn itemize(&self, pod: &Pod, usage: &mut Usage) {
        if condition(self.signal) == Kind::Memory
            && usage.containers.is_empty()
            && let Ok(detailed) = timeout(DETAIL_TIMEOUT, self.container_stats(pod)).await
        {
            usage.containers = detailed.containers;
        }
    }

    async fn try_measure(&self, pod: &Arc<Pod>) -> io::Result<Usage> {
        let config = &self.shared.config;
        Ok(match condition(self.signal) {
            Kind::Memory => match cgroup::usage::memory(config, pod) {
                Some(bytes) => Usage::of(bytes),
                None => self.container_stats(pod).await,
            },
            Kind::Processes => Usage::of(match cgroup::usage::pids(config, pod) {
                Some(count) => count,
                None => self.process_count(pod).await.unwrap_or(0),
            }),
            Kind::Disk => self.disk(pod).await?,
        })
    }

    async fn disk(&self, pod: &Arc<Pod>) -> io::Result<Usage> {
        let mut usage = Usage::default();
        if self.observer.has_layers(self.signal) {
            usage = self.container_stats(pod).await;
        }
        if self.observer.has_pod_files(self.signal) {
            let config = &self.shared.config;
            let files =
                PodFiles::measure(&config.root_dir, &config.pod_logs_dir, pod, TIMEOUT).await?;
            usage.total = usage.total.saturating_add(self.count(files.total()));
            for (name, size) in files.logs {
                usage.attribute(name, self.count(size));
            }
        }
        Ok(usage)
    }

    /// The working sets or the writable layers of a pod's containers, exited ones included.
    async fn container_stats(&self, pod: &Pod) -> Usage {
        let mut usage = Usage::default();
        for container in containers::of_pod(&self.containers, pod.uid()) {
            let request = cri::ContainerStatsRequest {
                container_id: container.id.clone(),
            };
            // It may be gone, and not all runtimes have stats of an exited container.
            let response = self.shared.cri.runtime().container_stats(request).await;
            let Some(stats) = response.ok().and_then(|it| it.into_inner().stats) else {
                continue;
            };
            let number = |value: Option<cri::UInt64Value>| value.map_or(0, |it| it.value);
            let size = if condition(self.signal) == Kind::Memory {
                Size::new(number(stats.memory.and_then(|it| it.working_set_bytes)), 0)
            } else {
                let layer = stats.writable_layer.unwrap_or_default();
                let time = Timestamp::from_nanosecond(layer.timestamp.into()).ok();
                usage.measured = usage.measured.into_iter().chain(time).min();
                Size::new(number(layer.used_bytes), number(layer.inodes_used))
            };
            usage.total = usage.total.saturating_add(self.count(size));
            usage.attribute(containers::name(container).to_owned(), self.count(size));
        }
        usage
    }

    async fn process_count(&self, pod: &Pod) -> Option<i64> {
        let running = containers::of_pod(&self.containers, pod.uid())
            .find(|it| containers::is_running(it))?;
        let request = cri::PodSandboxStatsRequest {
            pod_sandbox_id: running.pod_sandbox_id.clone(),
        };
        let response = self.shared.cri.runtime().pod_sandbox_stats(request).await;
        let count = response
            .ok()?
            .into_inner()
            .stats?
            .linux?
            .process?
            .process_count?;
        count.value.try_into().ok()
    }

    fn count(&self, size: Size) -> i64 {
        if self.signal.is_bytes() {
            size.bytes
        } else {
            size.inodes
        }
    }
}

impl Usage {
    fn of(total: i64) -> Self {
        Self {
            total,
            ..Self::default()
        }
    }

    fn attribute(&mut self, container: String, amount: i64) {
        let sum = self.containers.entry(container).or_default();
        *sum = sum.saturating_add(amount);
    }
}
