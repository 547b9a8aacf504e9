//! Local storage capacity isolation: evicts a pod that exceeds an `ephemeral-storage` limit or an emptyDir's `sizeLimit`.
//!
//! Only a pod with such a limit has a task that measures it.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::pod_resources::{self, Field, Options};
use api::quantity::Quantity;
use k8s_openapi::api::core::v1::Pod;
use proto::cri;
use reconcile::events::EventType;
use reconcile::pod_resources::TypedPod;
use tokio::sync::watch;

use crate::base::pod::{Kind, PodExt, is_critical};
use crate::base::worker_state::Failure;
use crate::host::pod_dir;
use crate::pod_workers::worker::Desired;
use crate::rules::evicted::{GRACE, REASON};
use crate::rules::sandbox::{self, UID};
use crate::state::pod_files::disk_usage::{allocated, disk_usage};
use crate::state::pod_files::{EMPTY_DIRS, disk_volumes};
use crate::state::shared::Shared;

const RESOURCE: &str = "ephemeral-storage";
/// The first interval between measurements. It doubles up to [`MAX_INTERVAL`].
const INITIAL_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(10);
/// A pod with very many files is measured less often: the interval is at least this many times the measurement.
const IDLE_FACTOR: u32 = 10;

/// A pod's limits on local storage, none of them zero.
#[derive(Debug, Default, PartialEq)]
struct Limits {
    /// Of emptyDirs on disk, by volume name. The kernel enforces those in memory.
    volumes: BTreeMap<String, Quantity>,
    pod: Option<Quantity>,
    containers: BTreeMap<String, Quantity>,
}

/// A pod's usage, in bytes.
#[derive(Debug, Default)]
struct Usage {
    /// Of emptyDirs on disk, by volume name.
    volumes: BTreeMap<String, i64>,
    /// The writable layer, the logs and the termination messages of each container.
    containers: BTreeMap<String, i64>,
    /// The pod's `/etc/hosts`.
    hosts: i64,
}

/// Enforces a pod's limits, if it has any, until the pod ends.
pub(crate) fn enforce(shared: &Arc<Shared>, pod: &Arc<Pod>, desired: &watch::Sender<Desired>) {
    let limits = Limits::of(pod);
    if limits == Limits::default() || is_critical(pod) {
        return;
    }
    let (shared, pod, desired) = (shared.clone(), pod.clone(), desired.clone());
    tokio::spawn(async move {
        let message = tokio::select! {
            () = desired.closed() => None,
            message = wait_for_excess(&shared, &pod, &limits) => message,
        };
        if let Some(message) = message.filter(|_| desired.borrow().ended.is_none()) {
            tracing::warn!(pod = pod.full_name(), message, "evicting pod");
            let events = &shared.events;
            events.pod(&pod, None, EventType::Warning, REASON, message.clone());
            let failure = Failure::new(REASON, message);
            desired.send_modify(|it| (it.ended, it.max_grace) = (Some(failure), Some(GRACE)));
        }
    });
}

/// The eviction message, or `None` once the pod has ended.
async fn wait_for_excess(shared: &Shared, pod: &Arc<Pod>, limits: &Limits) -> Option<String> {
    let mut interval = INITIAL_INTERVAL;
    loop {
        tokio::time::sleep(interval).await;
        let started_at = Instant::now();
        let usage = measure(shared, pod, limits).await;
        let (newest, _) = shared.table.newest(pod.uid())?;
        if newest.is_terminal() || newest.is_deleting() {
            return None;
        }
        match usage.map(|usage| limits.excess(&usage)) {
            Ok(Some(message)) => return Some(message),
            Ok(None) => {}
            Err(error) => {
                let failures = &shared.failures;
                failures.warn("measure ephemeral storage", pod.full_name(), error);
            }
        }
        interval = (interval * 2)
            .min(MAX_INTERVAL)
            .max(started_at.elapsed() * IDLE_FACTOR);
    }
}

async fn measure(shared: &Shared, pod: &Arc<Pod>, limits: &Limits) -> io::Result<Usage> {
    let is_total_needed = limits.pod.is_some();
    let mut usage = Usage::default();
    if is_total_needed {
        usage.containers = writable_layers(shared, pod.uid()).await?;
    }
    let names = disk_volumes(pod).map(|(name, _)| name);
    let names = names.filter(|name| is_total_needed || limits.volumes.contains_key(*name));
    usage.volumes = names.map(|name| (name.clone(), 0)).collect();
    let config = &shared.config;
    let directory = pod_dir::path(&config.root_dir, pod.uid());
    let volumes = directory.join(EMPTY_DIRS);
    let logs = sandbox::log_directory(&config.pod_logs_dir, pod);
    let walk = faults::detached(move || {
        let add = |parent: &Path, used: &mut BTreeMap<String, i64>| {
            used.iter_mut().try_for_each(|(name, bytes)| {
                *bytes = bytes.saturating_add(disk_usage(&parent.join(name))?);
                io::Result::Ok(())
            })
        };
        add(&volumes, &mut usage.volumes)?;
        add(&logs, &mut usage.containers)?;
        add(&directory.join("containers"), &mut usage.containers)?;
        let hosts = rustix::fs::stat(directory.join("etc-hosts"));
        usage.hosts = hosts.as_ref().map_or(0, allocated);
        Ok(usage)
    });
    walk.await?
}

/// The size of the writable layer of each running container, by name.
async fn writable_layers(shared: &Shared, uid: &str) -> io::Result<BTreeMap<String, i64>> {
    let request = cri::ListContainerStatsRequest {
        filter: Some(cri::ContainerStatsFilter {
            label_selector: [(UID.to_owned(), uid.to_owned())].into(),
            ..cri::ContainerStatsFilter::default()
        }),
    };
    let response = shared.cri.runtime().list_container_stats(request).await;
    let mut sizes = BTreeMap::new();
    for stats in response.map_err(io::Error::other)?.into_inner().stats {
        let Some(metadata) = stats.attributes.and_then(|it| it.metadata) else {
            continue;
        };
        let bytes = stats.writable_layer.and_then(|layer| layer.used_bytes);
        let bytes = bytes.map_or(0, |bytes| i64::try_from(bytes.value).unwrap_or(i64::MAX));
        // Some runtimes also list a container's earlier runs.
        let newest = sizes.entry(metadata.name).or_insert((0, 0));
        *newest = (metadata.attempt, bytes).max(*newest);
    }
    let sizes = sizes.into_iter().map(|(name, (_, bytes))| (name, bytes));
    Ok(sizes.collect())
}

impl Limits {
    fn of(pod: &Pod) -> Self {
        let parse = |text: &str| Quantity::parse(text).ok().filter(|it| it.value() > 0);
        let volumes = disk_volumes(pod);
        let volumes = volumes.filter_map(|(name, limit)| Some((name.clone(), parse(limit?)?)));
        let containers = pod.members().filter(|member| member.kind != Kind::Init);
        let containers = containers.filter_map(|member| {
            let limits = member.container.resources.as_ref()?.limits.as_ref()?;
            let limit = parse(&limits.get(RESOURCE)?.0)?;
            Some((member.container.name.clone(), limit))
        });
        let mut total = pod_resources::total(&TypedPod(pod), Field::Limits, Options::default());
        Self {
            volumes: volumes.collect(),
            pod: total.remove(RESOURCE).filter(|limit| limit.value() > 0),
            containers: containers.collect(),
        }
    }

    /// Kubernetes' message for the first limit that is exceeded.
    fn excess(&self, usage: &Usage) -> Option<String> {
        let first = |limits: &BTreeMap<String, Quantity>, used: &BTreeMap<String, i64>| {
            limits.iter().find_map(|(name, limit)| {
                (*used.get(name)? > limit.value()).then(|| (name.clone(), limit.to_string()))
            })
        };
        if let Some((name, limit)) = first(&self.volumes, &usage.volumes) {
            return Some(format!(
                "Usage of EmptyDir volume {name:?} exceeds the limit {limit:?}. "
            ));
        }
        let parts = usage.volumes.values().chain(usage.containers.values());
        let total = parts.copied().fold(usage.hosts, i64::saturating_add);
        if let Some(limit) = self.pod.as_ref().filter(|limit| total > limit.value()) {
            return Some(format!(
                "Pod ephemeral local storage usage exceeds the total limit of containers {limit}. "
            ));
        }
        let (name, limit) = first(&self.containers, &usage.containers)?;
        Some(format!(
            "Container {name} exceeded its local ephemeral storage limit {limit:?}. "
        ))
    }
}
