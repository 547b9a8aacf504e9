//! Usage of the PVCs and local files of pods, for the Summary API and as `kubelet_volume_stats_*` metrics.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt as _;
use telemetry::scrape::{Kind, Text};

use super::super::Server;
use super::node::Disk;
use crate::base::blocking;
use crate::base::pod::PodExt as _;
use crate::base::pods::MountedClaim;
use crate::state::pod_files::PodFiles;

/// A network file system may not respond.
const TIMEOUT: Duration = Duration::from_secs(2);
const CONCURRENT_WALKS: usize = 4;

/// A claim and the usage of its file system.
pub(super) type Usage = (MountedClaim, Disk);

/// Measures the mounted claims. Block volumes have no usage.
pub(super) async fn measure(server: &Server) -> Vec<Usage> {
    let measuring = server.pods.claims().into_iter().map(|claim| async {
        let read = blocking::read(claim.path.clone(), TIMEOUT, |path| {
            path.is_dir().then(|| Disk::of(path)).transpose()
        });
        let mut disk = read.await.ok()??;
        if let Some(usage) = claim.usage {
            (disk.total, disk.used) = (usage.capacity, usage.used);
            disk.available = disk.available.min(disk.total.saturating_sub(disk.used));
        }
        Some((claim, disk))
    });
    let measured = futures::future::join_all(measuring).await;
    measured.into_iter().flatten().collect()
}

/// Measures the emptyDirs and logs of running pods, by UID. A pod that takes too long is left out.
pub(super) async fn measure_local(server: &Server) -> BTreeMap<String, PodFiles> {
    let pods = server.pods.all().into_iter().filter(|it| !it.is_terminal());
    let walks = Vec::from_iter(pods.map(|pod| async move {
        let files = PodFiles::measure(&server.root, &server.pod_logs, &pod, TIMEOUT).await;
        Some((pod.uid().to_owned(), files.ok()?))
    }));
    let walks = futures::stream::iter(walks).buffer_unordered(CONCURRENT_WALKS);
    walks
        .collect::<Vec<_>>()
        .await
        .into_iter()
        .flatten()
        .collect()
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
    for (suffix, description, value) in GAUGES.iter().filter(|_| !by_claim.is_empty()) {
        let name = format!("kubelet_volume_stats_{suffix}");
        let help = format!("[ALPHA] {description} of the claim's file system.");
        let mut family = text.family(&name, Kind::Gauge, &help);
        for (&(namespace, name), disk) in &by_claim {
            let labels = [("namespace", namespace), ("persistentvolumeclaim", name)];
            family.put(&labels, value(disk) as f64, None);
        }
    }
    text.finish()
}
