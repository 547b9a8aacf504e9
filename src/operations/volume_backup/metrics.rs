//! The metrics with each claim's [verdict](super::coverage). Every server exports them, so they outlast any one.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::LazyLock;
use std::time::Duration;

use prometheus::GaugeVec;
use reconcile::{FailureLog, metrics};

use super::coverage::{self, Covered};
use crate::operations::admin::Admin;
use crate::state::cluster_record::LocalCopy;

const INTERVAL: Duration = Duration::from_secs(15);
const LABELS: [&str; 4] = [
    "namespace",
    "persistentvolumeclaim",
    "persistentvolume",
    "reason",
];

static LAST_SUCCESS: LazyLock<GaugeVec> = LazyLock::new(|| {
    let help = "Time at which the last backup of a volume began; 0 if it has none.";
    metrics::gauge(
        "pintle_volume_backup_last_success_timestamp_seconds",
        help,
        &LABELS[..3],
    )
});
static PROBLEM: LazyLock<GaugeVec> = LazyLock::new(|| {
    let help = "1 while a claim lacks a recent and sound backup for this reason.";
    metrics::gauge("pintle_volume_backup_problem", help, &LABELS)
});

/// Runs for as long as it is polled. Without backups of volumes, it reads no object.
pub(super) async fn export(admin: &Admin) -> Infallible {
    let failures = FailureLog::default();
    let (mut successes, mut problems) = (BTreeSet::new(), BTreeSet::new());
    loop {
        match read(admin).await {
            Ok(mut volumes) => {
                volumes.retain(|it| !it.is_released);
                let time = |it: &Covered| {
                    it.last_backup
                        .map_or(0.0, |it| it.as_duration().as_secs_f64())
                };
                let saved = volumes.iter().filter(|it| it.source.is_some());
                update(
                    &LAST_SUCCESS,
                    &mut successes,
                    saved.map(|it| (labels(it, None), time(it))),
                );
                let lacking = volumes
                    .iter()
                    .filter_map(|it| Some((labels(it, Some(it.verdict.problem()?)), 1.0)));
                update(&PROBLEM, &mut problems, lacking);
            }
            Err(error) => {
                failures.transient("judge the backups of", "the volumes", format!("{error:#}"))
            }
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// The cluster's volumes, if their backups are wanted.
pub(super) async fn read(admin: &Admin) -> anyhow::Result<Vec<Covered>> {
    match LocalCopy::of_present_cluster(&admin.data_dir) {
        Some(copy) if copy.record.wants_volume_backups() => {
            Ok(coverage::read(&admin.api().await?, &copy.record).await?)
        }
        _ => Ok(Vec::new()),
    }
}

fn labels(volume: &Covered, reason: Option<&str>) -> Vec<String> {
    let (namespace, claim) = volume.record.claim.split_once('/').unwrap_or_default();
    let names = [namespace, claim, &volume.record.persistent_volume];
    names.into_iter().chain(reason).map(str::to_owned).collect()
}

/// A reset would hide a lasting problem from a concurrent scrape.
fn update(
    gauge: &GaugeVec,
    exported: &mut BTreeSet<Vec<String>>,
    series: impl Iterator<Item = (Vec<String>, f64)>,
) {
    let before = std::mem::take(exported);
    for (labels, value) in series {
        gauge.with_label_values(&labels).set(value);
        exported.insert(labels);
    }
    for gone in before.difference(exported) {
        // It fails only if there is no such series.
        let _ = gauge.remove_label_values(gone);
    }
}
