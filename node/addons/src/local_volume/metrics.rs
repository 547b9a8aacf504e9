//! The problems of a node's volumes as metrics, which unlike their Events last as long as the problem.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use parking_lot::Mutex;
use prometheus::GaugeVec;
use reconcile::metrics::{NO_LABELS, gauge};

use super::worker::Status;

static PROBLEM: LazyLock<GaugeVec> = LazyLock::new(|| {
    let labels = [
        "namespace",
        "persistentvolumeclaim",
        "persistentvolume",
        "reason",
    ];
    gauge(
        "pintle_volume_problem",
        "1 while a local volume has this problem.",
        &labels,
    )
});
static OVERCOMMITTED: LazyLock<GaugeVec> = LazyLock::new(|| {
    let help = "Whether sparse volume images may grow by more than the disk has free.";
    gauge("pintle_volumes_overcommitted", help, NO_LABELS)
});
/// The series of [`PROBLEM`]. A reset would hide a lasting problem from a concurrent scrape.
static EXPORTED: Mutex<BTreeSet<[String; 4]>> = Mutex::new(BTreeSet::new());

pub(super) fn update(statuses: &BTreeMap<String, Status>, is_overcommitted: bool) {
    OVERCOMMITTED
        .with_label_values(NO_LABELS)
        .set(is_overcommitted.into());
    let mut exported = EXPORTED.lock();
    let before = std::mem::take(&mut *exported);
    for status in statuses.values() {
        let Some(volume) = status.volume.as_ref().filter(|it| !it.is_released) else {
            continue;
        };
        for (reason, _) in status.warnings() {
            let claim = volume.claim.clone().unwrap_or_default();
            let labels = [
                claim.namespace.unwrap_or_default(),
                claim.name.unwrap_or_default(),
                volume.record.persistent_volume.clone(),
                reason.to_owned(),
            ];
            PROBLEM.with_label_values(&labels).set(1.0);
            exported.insert(labels);
        }
    }
    for solved in before.difference(&exported) {
        // It fails only if there is no such series.
        let _ = PROBLEM.remove_label_values(solved);
    }
}
