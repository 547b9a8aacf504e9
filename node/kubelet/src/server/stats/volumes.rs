//! Usage of the PVCs that pods have mounted, for the Summary API and as `kubelet_volume_stats_*` metrics.

use std::collections::BTreeMap;
use std::time::Duration;

use super::super::Server;
use super::node::Disk;
use super::text::{Kind, Text};
use crate::pods::MountedClaim;

/// A network file system may not respond.
const TIMEOUT: Duration = Duration::from_secs(2);

/// A claim and the usage of its file system.
pub(super) type Usage = (MountedClaim, Disk);

/// Measures the mounted claims. Block volumes have no usage.
pub(super) async fn measure(server: &Server) -> Vec<Usage> {
    let measuring = server.pods.claims().into_iter().map(|claim| async {
        let task = tokio::task::spawn_blocking(move || {
            let mut disk = claim.path.is_dir().then(|| Disk::of(&claim.path).ok())??;
            if let Some(usage) = claim.usage {
                (disk.total, disk.used) = (usage.capacity, usage.used);
                disk.available = disk.available.min(disk.total.saturating_sub(disk.used));
            }
            Some((claim, disk))
        });
        tokio::time::timeout(TIMEOUT, task).await.ok()?.ok()?
    });
    let measured = futures::future::join_all(measuring).await;
    measured.into_iter().flatten().collect()
}

/// Renders one series for each claim, however many pods use it.
pub(super) fn metrics(usages: &[Usage]) -> String {
    type Gauge = (&'static str, &'static str, fn(&Disk) -> u64);
    const GAUGES: [Gauge; 6] = [
        ("available_bytes", "Free bytes", |it| it.available),
        ("capacity_bytes", "Total bytes", |it| it.total),
        ("used_bytes", "Used bytes", |it| it.used),
        ("inodes", "Total inodes", |it| it.inodes),
        ("inodes_free", "Free inodes", |it| it.inodes_free),
        ("inodes_used", "Used inodes", |it| {
            it.inodes.saturating_sub(it.inodes_free)
        }),
    ];
    let by_claim: BTreeMap<(&str, &str), &Disk> = usages
        .iter()
        .map(|(claim, disk)| ((&*claim.namespace, &*claim.name), disk))
        .collect();
    let mut text = Text::default();
    for (suffix, what, value) in GAUGES.iter().filter(|_| !by_claim.is_empty()) {
        let name = format!("kubelet_volume_stats_{suffix}");
        let help = format!("[ALPHA] {what} of the claim's file system.");
        let mut family = text.family(&name, Kind::Gauge, &help);
        for (&(namespace, name), disk) in &by_claim {
            let labels = [("namespace", namespace), ("persistentvolumeclaim", name)];
            family.put(&labels, value(disk), None);
        }
    }
    text.finish()
}
