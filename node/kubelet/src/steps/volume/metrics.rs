//! The number of wanted and mounted volumes, and the latency of mounts, by the name of Kubernetes' volume plugin.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Instant;

use k8s_openapi::api::core::v1::Volume;
use prometheus::{Gauge, GaugeVec, HistogramVec};
use reconcile::metrics::{gauge, histogram};

use super::{VolumeLocation, VolumeLocations};

static VOLUMES: LazyLock<GaugeVec> = LazyLock::new(|| {
    let help = "Volumes that pods need, and that they have mounted.";
    gauge(
        "volume_manager_total_volumes",
        help,
        &["plugin_name", "state"],
    )
});
static OPERATIONS: LazyLock<HistogramVec> = LazyLock::new(|| {
    histogram(
        "storage_operation_duration_seconds",
        "Time to mount or refresh a volume.",
        &["migrated", "operation_name", "status", "volume_plugin"],
        &[
            0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 15.0, 25.0, 50.0, 120.0, 300.0, 600.0,
        ],
    )
});

/// One pod's share of the metrics. Dropping it takes its volumes out of the counts.
#[derive(Default)]
pub(super) struct PodVolumes {
    /// Each has been incremented.
    counted: Vec<Gauge>,
    /// The starts of the mounts that are in flight.
    mounting: BTreeMap<String, Instant>,
}

impl PodVolumes {
    pub(super) fn count(&mut self, wanted: &[Volume], mounted: &VolumeLocations) {
        let mut counted = Vec::new();
        for volume in wanted {
            let location = mounted.get(&volume.name);
            let plugin = plugin(volume, location);
            let gauge = |state| VOLUMES.with_label_values(&[plugin.as_str(), state]);
            counted.push(gauge("desired_state_of_world"));
            // A `hostPath` needs no mount, and is not checked again for a pod that was adopted.
            let is_there = location.is_some() || volume.host_path.is_some();
            counted.extend(is_there.then(|| gauge("actual_state_of_world")));
        }
        counted.iter().for_each(Gauge::inc);
        std::mem::replace(&mut self.counted, counted)
            .iter()
            .for_each(Gauge::dec);
    }

    /// Starts to time a mount that may take several syncs.
    pub(super) fn begin(&mut self, volume: &Volume) {
        self.mounting
            .entry(volume.name.clone())
            .or_insert_with(Instant::now);
    }

    /// As [`mount_ended`], if a mount has begun.
    pub(super) fn end(&mut self, volume: &Volume, location: Option<&VolumeLocation>) {
        if let Some(started) = self.mounting.remove(&volume.name) {
            mount_ended(volume, location, started);
        }
    }
}

impl Drop for PodVolumes {
    fn drop(&mut self) {
        self.counted.iter().for_each(Gauge::dec);
    }
}

/// Records a mount. One without a location has failed.
pub(super) fn mount_ended(volume: &Volume, location: Option<&VolumeLocation>, started: Instant) {
    let status = location.map_or("fail-unknown", |_| "success");
    let labels = ["false", "volume_mount", status, &plugin(volume, location)];
    OPERATIONS
        .with_label_values(&labels)
        .observe(started.elapsed().as_secs_f64());
}

/// That of a PVC is known from its directory, and so only once it is mounted.
fn plugin(volume: &Volume, location: Option<&VolumeLocation>) -> String {
    let inline = [
        (volume.config_map.is_some(), "configmap"),
        (volume.csi.is_some(), "csi"),
        (volume.downward_api.is_some(), "downward-api"),
        (volume.empty_dir.is_some(), "empty-dir"),
        (volume.host_path.is_some(), "host-path"),
        (volume.image.is_some(), "image"),
        (volume.nfs.is_some(), "nfs"),
        (volume.projected.is_some(), "projected"),
        (volume.secret.is_some(), "secret"),
    ];
    let name = match (inline.iter().find(|it| it.0), location) {
        (Some((_, name)), _) => Some(*name),
        (None, Some(VolumeLocation::Path(path))) => path
            .iter()
            .find_map(|it| it.to_str()?.strip_prefix("kubernetes.io~")),
        _ => None,
    };
    name.map_or_else(|| "N/A".to_owned(), |name| format!("kubernetes.io/{name}"))
}
