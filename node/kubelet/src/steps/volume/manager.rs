//! The volume manager of one pod. Each volume succeeds or fails on its own.
//!
//! A volume that is mounted stays usable when its refresh fails, as after the deletion of its ConfigMap. File system
//! work runs off the async threads, so a hung mount stalls only the pods that use it.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Instant;

use jiff::Timestamp;
use k8s_openapi::api::certificates::v1::ClusterTrustBundle;
use k8s_openapi::api::core::v1::{Pod, Volume};
use tokio::sync::{Mutex, Notify};

use super::external::{self, ExternalVolumes};
use super::metrics::{self, PodVolumes};
use super::payload::{Certificates, Sources};
use super::{Unmounted, VolumeLocation, VolumeLocations, host_path, unmounted};
use crate::base::budget::Budget;
use crate::base::pod::{Member, PodExt};
use crate::base::references::Values;
use crate::host::fs_group::FsGroup;
use crate::state::shared::Shared;
use crate::state::tokens::Tokens;
use crate::steps::pod_certificates::PodCertificates;

/// The number of failed volumes that one sync reports.
pub(crate) const MAX_FAILURES: usize = 8;

/// The state of a pod's volumes.
#[derive(Default)]
pub(crate) struct VolumeManager {
    mounted: VolumeLocations,
    external: ExternalVolumes,
    /// Held while a thread changes the pod's directory, which it goes on doing after its sync is cancelled.
    directory: Arc<Mutex<()>>,
    is_root_checked: bool,
    metrics: PodVolumes,
}

/// What the files of ConfigMap, Secret, Downward API and projected volumes are made from.
pub(crate) struct Contents {
    pub(crate) values: Values,
    pub(crate) tokens: Tokens,
    pub(crate) certificates: PodCertificates,
    pub(crate) bundles: Vec<Arc<ClusterTrustBundle>>,
    pub(crate) ips: Vec<String>,
}

impl VolumeManager {
    pub(crate) fn mounted(&self) -> &VolumeLocations {
        &self.mounted
    }

    /// Updates the pod's share of the number of volumes.
    pub(crate) fn count(&mut self, pod: &Pod) {
        self.metrics.count(volumes(pod), &self.mounted);
    }

    /// Adds the supplemental groups that the pod's PersistentVolumes ask for.
    pub(crate) fn add_groups(&self, groups: &mut Vec<i64>) {
        for group in &self.external.groups {
            if !groups.contains(group) {
                groups.push(*group);
            }
        }
    }

    /// Writes the volumes that are in the pod's directory, and returns the failures. If the pod `is_running`, files that
    /// an earlier kubelet process wrote count as mounted.
    pub(crate) async fn refresh(
        &mut self,
        shared: &Arc<Shared>,
        pod: &Arc<Pod>,
        contents: Contents,
        is_running: bool,
    ) -> io::Result<Vec<Unmounted>> {
        let (shared, pod, mut mounted) = (shared.clone(), pod.clone(), self.mounted.clone());
        let refreshed = self.change_directory(move || {
            let pod_dir = super::pod_folder(&shared.config.root_dir, pod.uid());
            let sources = Sources {
                pod: &pod,
                values: &contents.values,
                tokens: &contents.tokens,
                ips: &contents.ips,
                host_ips: &shared.machine.ips,
                allocatable: &shared.machine.allocatable,
            };
            let certificates = Certificates {
                bundles: &contents.bundles,
                issued: &contents.certificates,
            };
            let (mut budget, mut failures) = (Budget::for_files(), Vec::new());
            for volume in volumes(&pod) {
                if volume.host_path.is_some() || external::is_external(volume) {
                    continue;
                }
                let was_mounted = mounted.remove(&volume.name).is_some() || is_running;
                let (now, started) = (Timestamp::now(), Instant::now());
                let written = super::set_up_volume(
                    &pod_dir,
                    volume,
                    &sources,
                    certificates,
                    &mut budget,
                    now,
                );
                metrics::mount_ended(volume, written.as_ref().ok(), started);
                let location = match written {
                    Ok(location) => Some(location),
                    Err(cause) => {
                        failures.push(unmounted(&volume.name, &cause));
                        super::written(&pod_dir, volume).filter(|_| was_mounted)
                    }
                };
                mounted.extend(location.map(|it| (volume.name.clone(), it)));
            }
            (mounted, failures)
        });
        let (mounted, failures) = refreshed.await?;
        self.mounted = mounted;
        Ok(failures)
    }

    /// Mounts PVCs, CSI and NFS volumes, and returns the failures. `wake` is notified when a driver has finished.
    ///
    /// A pod that `is_running` got its `fsGroup` before it started, perhaps from an earlier kubelet process.
    pub(crate) async fn mount_external(
        &mut self,
        shared: &Arc<Shared>,
        pod: &Arc<Pod>,
        is_running: bool,
        wake: &Arc<Notify>,
    ) -> Vec<Unmounted> {
        let fs_group = FsGroup::of(pod).filter(|_| !is_running);
        let (mut claims, mut failures) = (Vec::new(), Vec::new());
        for volume in volumes(pod) {
            if !external::is_external(volume) {
                continue;
            }
            if self.mounted.remove(&volume.name).is_none() {
                self.metrics.begin(volume);
            }
            // A failure costs API requests, and a pod can name thousands of claims.
            if failures.len() == MAX_FAILURES {
                continue;
            }
            match self
                .external
                .sync(shared, pod, volume, fs_group, wake)
                .await
            {
                Ok(Some(path)) => {
                    claims.extend(external::mounted_claim(pod, volume, &path));
                    self.mounted
                        .insert(volume.name.clone(), VolumeLocation::Path(path));
                }
                Ok(None) => continue,
                Err(cause) => failures.push(unmounted(&volume.name, &cause)),
            }
            self.metrics.end(volume, self.mounted.get(&volume.name));
        }
        shared.table.set_claims(pod.uid(), claims);
        failures
    }

    /// Checks each `hostPath` until it has passed once, and returns the failures.
    pub(crate) async fn check_host_paths(&mut self, shared: &Shared, pod: &Pod) -> Vec<Unmounted> {
        if !std::mem::replace(&mut self.is_root_checked, true) {
            super::default_paths::warn_of_mismatch(shared, pod);
        }
        let mut failures = Vec::new();
        for volume in volumes(pod) {
            if let Some(source) = &volume.host_path
                && !self.mounted.contains_key(&volume.name)
            {
                match host_path::set_up(source.clone()).await {
                    Ok(path) => {
                        _ = self
                            .mounted
                            .insert(volume.name.clone(), VolumeLocation::Path(path))
                    }
                    Err(cause) => failures.push(unmounted(&volume.name, &cause)),
                }
            }
        }
        failures
    }

    /// Waits until the volumes of a container respond. Unlike a wait inside the runtime, this one does not keep the pod
    /// from being deleted.
    pub(crate) async fn wait_until_responsive(&self, member: &Member<'_>) -> io::Result<()> {
        let mounts = member.container.volume_mounts.iter().flatten();
        let locations: Vec<_> = mounts
            .filter_map(|it| self.mounted.get(&it.name).cloned())
            .collect();
        faults::detached(move || {
            for location in locations {
                if let VolumeLocation::Path(path) = location {
                    _ = std::fs::metadata(path);
                }
            }
        })
        .await
    }

    /// Runs blocking work that creates files or mounts in the pod's directory.
    pub(crate) async fn change_directory<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let guard = self.directory.clone().lock_owned().await;
        faults::detached(move || {
            let _guard = guard;
            work()
        })
        .await
    }

    /// Releases the CSI volumes of a pod whose containers have stopped. Its directory may be removed afterwards.
    pub(crate) async fn tear_down(&mut self, shared: &Shared, pod: &Pod) -> io::Result<()> {
        drop(self.directory.lock().await);
        self.mounted.clear();
        self.metrics = PodVolumes::default();
        self.external.tear_down(shared, pod).await
    }
}

/// The pod without the volumes that no container uses. Those are not set up.
pub(crate) fn without_unused_volumes(pod: &Arc<Pod>) -> Arc<Pod> {
    let mut used = BTreeSet::new();
    for Member { container, .. } in pod.members() {
        let variables = container.env.iter().flatten();
        let files = variables.filter_map(|it| it.value_from.as_ref()?.file_key_ref.as_ref());
        used.extend(files.map(|it| it.volume_name.clone()));
        used.extend(
            container
                .volume_mounts
                .iter()
                .flatten()
                .map(|it| it.name.clone()),
        );
        used.extend(
            container
                .volume_devices
                .iter()
                .flatten()
                .map(|it| it.name.clone()),
        );
    }
    let is_used = |volume: &Volume| used.contains(&volume.name);
    let mut pod = pod.clone();
    if !volumes(&pod).iter().all(is_used) {
        let spec = Arc::make_mut(&mut pod).spec.get_or_insert_default();
        spec.volumes.get_or_insert_default().retain(is_used);
    }
    pod
}

pub(crate) fn volumes(pod: &Pod) -> &[Volume] {
    pod.spec().volumes.as_deref().unwrap_or_default()
}
