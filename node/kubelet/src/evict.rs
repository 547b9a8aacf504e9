//! The eviction manager: under node pressure it garbage collects unused images first, then frees what the hooks can,
//! then evicts pods one at a time.
//!
//! Source of the rules: Kubernetes, `pkg/kubelet/eviction` and `pkg/kubelet/images/image_gc_manager.go`.

pub(crate) mod disk_usage;
mod disruption;
mod images;
mod rank;
mod storage;

use std::collections::HashMap;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use proto::cri;
use reconcile::events::EventType;

use crate::pod::PodExt;
use crate::pods::Pods as _;
use crate::pressure::{Free, Kind};
use crate::sandbox::UID;
use crate::shared::Shared;
use crate::worker_state::Failure;
use crate::workers::Workers;
pub(crate) use disruption::{DISRUPTION_REASON, mark_disruption};
use images::Images;
pub(crate) use storage::enforce as enforce_storage_limits;

/// The reason in the status and the Event of an evicted pod.
pub(crate) const REASON: &str = "Evicted";
/// The grace period of an evicted pod, in seconds.
pub(crate) const GRACE: i64 = 1;
/// How the message of an eviction under node pressure begins.
const NODE_LOW: &str = "The node was low on resource";
/// The interval between checks for node pressure.
const PERIOD: Duration = Duration::from_secs(10);
/// The interval between image garbage collections.
const IMAGES: Duration = Duration::from_secs(300);

/// Keeps the node from running out of things, for as long as it is polled.
pub(crate) async fn follow(shared: &Shared, workers: &Workers) {
    let mut images = Images::default();
    let mut last = Instant::now();
    loop {
        let free = Free::detect(&shared.settings.root_dir);
        let least = &shared.settings.eviction_hard;
        let short = free.short(least);
        shared.pressures.note(&short, Timestamp::now());
        let disk = short.contains(&Kind::Disk);
        if disk || last.elapsed() >= IMAGES {
            last = Instant::now();
            if let Err(error) = images.clean(&shared.cri, &free, disk).await {
                tracing::warn!(%error, "failed to garbage collect unused images");
            }
            if let Err(error) = shared.images.prune_records().await {
                tracing::warn!(%error, "failed to prune image pull records");
            }
        }
        let disk = disk && !reclaim_disk(shared).await;
        if short.contains(&Kind::Memory) || disk {
            evict(shared, workers, &free, disk).await;
        }
        tokio::time::sleep(PERIOD).await;
    }
}

/// Has the hooks free disk space until the pressure is over, and returns whether it is.
async fn reclaim_disk(shared: &Shared) -> bool {
    let settings = &shared.settings;
    let short = || Free::detect(&settings.root_dir).short(&settings.eviction_hard);
    while short().contains(&Kind::Disk) {
        if !shared.hooks.reclaim_disk().await {
            return false;
        }
    }
    true
}

/// Evicts the pod that exceeds its requests the most.
async fn evict(shared: &Shared, workers: &Workers, free: &Free, disk: bool) {
    let used = match usage(shared, disk).await {
        Ok(used) => used,
        Err(error) => {
            tracing::warn!(%error, "failed to get pod stats for eviction");
            return;
        }
    };
    let all = shared.table.all();
    let alive = all
        .iter()
        .filter(|pod| !pod.is_terminal() && !pod.is_deleting() && !rank::is_critical(pod));
    let uses = |pod: &Pod| used.get(pod.uid()).copied().unwrap_or(0);
    let name = if disk { "ephemeral-storage" } else { "memory" };
    let Some(pod) = alive.max_by_key(|pod| rank::rank(pod, name, uses(pod))) else {
        return;
    };
    let bounds = &shared.settings.eviction_hard;
    let (least, free) = if disk {
        (bounds.disk.of(free.disk.1), free.disk.0)
    } else {
        (bounds.memory.of(0), free.memory)
    };
    let quantity = |bytes: i64| format!("{}Ki", bytes / 1024);
    let message = format!(
        "{NODE_LOW}: {name}. Threshold quantity: {}, available: {}. ",
        quantity(least),
        quantity(free)
    );
    tracing::warn!(pod = pod.full_name(), message, "evicting pod");
    shared
        .events
        .pod(pod, None, EventType::Warning, REASON, message.clone());
    crate::metrics::evicted(if disk {
        "nodefs.available"
    } else {
        "memory.available"
    });
    workers.end(pod.uid(), Failure::new(REASON, message));
}

/// What pods use of memory or of the disk, in bytes, by their ids.
async fn usage(shared: &Shared, disk: bool) -> Result<HashMap<String, i64>, tonic::Status> {
    let request = cri::ListContainerStatsRequest::default();
    let answer = shared.cri.runtime().list_container_stats(request).await?;
    let mut used = HashMap::new();
    for stats in answer.into_inner().stats {
        let labels = stats.attributes.map(|attributes| attributes.labels);
        let uid = labels.and_then(|mut labels| labels.remove(UID));
        let bytes = if disk {
            stats.writable_layer.and_then(|layer| layer.used_bytes)
        } else {
            stats.memory.and_then(|memory| memory.working_set_bytes)
        };
        if let (Some(uid), Some(bytes)) = (uid, bytes) {
            *used.entry(uid).or_insert(0) += i64::try_from(bytes.value).unwrap_or(i64::MAX);
        }
    }
    Ok(used)
}
