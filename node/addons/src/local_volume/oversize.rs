//! Directory volumes that hold more than their size. That is tolerated until their disk is short of space; then the
//! kubelet evicts their pods, and no pod can mount them.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::error::VolumeError;
use super::objects::{Volume, quantity};
use super::record::VolumeType;
use super::space;
use super::worker::{Shared, Status};
use crate::blocking;

/// While the disk is short, a measurement is reused for this long, or for [`BACKOFF`] times what it took.
const MIN_INTERVAL: Duration = Duration::from_secs(2);
const BACKOFF: u32 = 10;
/// How long a measurement that its caller has abandoned keeps another from starting.
const ABANDONED_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// A directory volume that holds more than its size, on a disk that is short of space.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Oversized {
    /// The name of its PV.
    pub name: String,
    /// In bytes.
    pub used: u64,
    /// In bytes.
    pub size: u64,
    /// Whether the disk is nearly full, whatever the kubelet's thresholds are.
    pub is_disk_nearly_full: bool,
}

/// Finds them.
#[derive(Clone)]
pub(super) struct Guard {
    shared: Shared,
    /// Whether the volumes are on the kubelet's disk, and the node has `DiskPressure`.
    has_pressure: Arc<AtomicBool>,
    next_measurement: Arc<tokio::sync::Mutex<Instant>>,
}

impl Guard {
    pub(super) fn new(shared: Shared) -> Self {
        Self {
            shared,
            has_pressure: Arc::default(),
            next_measurement: Arc::new(Instant::now().into()),
        }
    }

    /// All of them. `pressure` is a path on the disk that the kubelet finds short, if it does.
    pub(super) async fn find(&self, pressure: Option<&Path>) -> Vec<Oversized> {
        if pressure.is_none() {
            self.has_pressure.store(false, Ordering::Relaxed);
            if self.known().is_empty() {
                return Vec::new();
            }
        }
        let directory = self.shared.volumes.path().to_owned();
        let pressure = pressure.map(Path::to_owned);
        let (has_pressure, is_disk_nearly_full) = blocking(move || {
            let has_pressure = pressure.is_some_and(|it| space::is_same_disk(&it, &directory));
            (has_pressure, space::is_nearly_full(&directory))
        })
        .await;
        self.has_pressure.store(has_pressure, Ordering::Relaxed);
        if !has_pressure && !is_disk_nearly_full {
            return Vec::new();
        }
        self.measure().await;
        let describe = |(volume, used): (Volume, u64)| Oversized {
            name: volume.record.persistent_volume,
            used,
            size: volume.record.size,
            is_disk_nearly_full,
        };
        self.known().into_iter().map(describe).collect()
    }

    /// Whether a pod has mounted a volume that holds more than its size.
    pub(super) async fn is_any_used(&self) -> bool {
        self.measure().await;
        let known = self.known();
        let shared = self.shared.clone();
        blocking(move || known.iter().any(|(volume, _)| shared.is_used(volume))).await
    }

    /// Checks that a pod may mount a volume. It blocks.
    pub(super) fn check(&self, volume: &Volume) -> Result<(), VolumeError> {
        if self.is_disk_short() && self.usage(volume) > Some(volume.record.size) {
            return Err(self.error(volume));
        }
        Ok(())
    }

    /// Gives each of them its problem, unless it has another. It blocks.
    pub(super) fn mark<'a>(&self, statuses: impl Iterator<Item = &'a mut Status>) {
        for status in statuses.filter(|it| it.problem.is_none()) {
            if let Some((volume, _)) = excess(status).filter(|_| self.is_disk_short()) {
                status.problem = Some(("VolumeFillsDisk", self.error(&volume).to_string()));
            }
        }
    }

    fn is_disk_short(&self) -> bool {
        self.has_pressure.load(Ordering::Relaxed)
            || space::is_nearly_full(self.shared.volumes.path())
    }

    /// The volumes that were too large when they were last measured, with their usage.
    fn known(&self) -> Vec<(Volume, u64)> {
        let statuses = self.shared.statuses.borrow();
        statuses.values().filter_map(excess).collect()
    }

    /// Measures the volumes that are in use, since a pod can fill a disk between two of the workers' measurements.
    async fn measure(&self) {
        let mut next = self.next_measurement.lock().await;
        let started = Instant::now();
        if started < *next {
            return;
        }
        *next = started + ABANDONED_INTERVAL;
        let this = self.clone();
        blocking(move || {
            let statuses = this.shared.statuses.borrow().clone();
            let volumes = statuses.into_values().filter_map(|it| it.volume);
            for volume in volumes.filter(|it| this.shared.is_used(it)) {
                if let Some(used) = this.usage(&volume) {
                    let record = |status: &mut Status| status.used = Some(used);
                    this.shared.update(&volume.directory, record);
                }
            }
        })
        .await;
        *next = Instant::now() + MIN_INTERVAL.max(started.elapsed() * BACKOFF);
    }

    /// `None` for an image.
    fn usage(&self, volume: &Volume) -> Option<u64> {
        let disk = self.shared.volumes.disk(&volume.directory);
        let data = Some(disk.data(VolumeType::Directory)).filter(|it| it.exists())?;
        let used = (self.shared.settings.disk_usage)(&data);
        used.ok().map(i64::unsigned_abs)
    }

    fn error(&self, volume: &Volume) -> VolumeError {
        let disk = self.shared.volumes.disk(&volume.directory);
        VolumeError::FillsDisk {
            claim: volume.record.claim.clone(),
            size: quantity(volume.record.size),
            path: disk.data(VolumeType::Directory),
        }
    }
}

/// The PV and the usage of a volume that holds more than its size.
fn excess(status: &Status) -> Option<(Volume, u64)> {
    let volume = status.volume.as_ref()?;
    let used = status.used.filter(|it| *it > volume.record.size)?;
    Some((volume.clone(), used))
}
