//! Volumes that hold more than their size, on a disk that is short of space.
//!
//! Evicting their pods frees nothing, but stops the growth. Evicting other pods for them would only empty the node.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use api::quantity::{Format, Quantity};
use k8s_openapi::api::core::v1::Pod;

use super::monitor::Breach;
use crate::base::hooks::OversizedVolume;
use crate::base::pods::Pods as _;
use crate::host::pressure::Kind;
use crate::state::shared::Shared;

const TIMEOUT: Duration = Duration::from_secs(30);
/// While volumes are the cause of the pressure, a pod is spared unless it uses the threshold divided by this.
const THRESHOLD_DIVISOR: i64 = 10;

/// The volumes, the one with the largest excess first.
pub(super) async fn find(shared: &Shared) -> Vec<OversizedVolume> {
    let has_disk_pressure = shared.pressures.has(Kind::Disk);
    let finding = shared.hooks.oversized_volumes(has_disk_pressure);
    let found = tokio::time::timeout(TIMEOUT, finding).await;
    let mut volumes = found.unwrap_or_else(|error| {
        let node = &shared.config.node_name;
        shared.failures.warn("measure local volumes", node, error);
        Vec::new()
    });
    volumes.sort_by_key(|it| Reverse(excess(it)));
    volumes
}

/// The pods that have mounted a volume, each with the message for its eviction.
pub(super) fn users(shared: &Shared, volume: &OversizedVolume) -> Vec<(Arc<Pod>, String)> {
    let size = Quantity::new(signed(volume.usage.capacity), Format::BinarySi);
    let claims = shared.table.claims().into_iter();
    // The mount point of a `local` PersistentVolume has its name.
    let own = claims.filter(|claim| claim.path.ends_with(&volume.name));
    own.filter_map(|claim| {
        let (pod, _) = shared.table.newest(&claim.pod_uid)?;
        let message = format!(
            "The volume of the claim {:?} holds more than its size of {size}, and its disk is short of space. ",
            claim.name
        );
        Some((pod, message))
    })
    .collect()
}

/// The usage below which no pod is evicted for a breach: 0, unless the excess of `volumes` accounts for it.
pub(super) fn min_usage(volumes: &[OversizedVolume], breach: &Breach) -> i64 {
    let threshold = breach.threshold.of(breach.level.capacity).value();
    let total = volumes.iter().map(excess).fold(0, i64::saturating_add);
    if total == 0 || breach.level.available.saturating_add(total) < threshold {
        return 0;
    }
    threshold / THRESHOLD_DIVISOR
}

fn excess(volume: &OversizedVolume) -> i64 {
    signed(volume.usage.used.saturating_sub(volume.usage.capacity))
}

fn signed(bytes: u64) -> i64 {
    bytes.try_into().unwrap_or(i64::MAX)
}
