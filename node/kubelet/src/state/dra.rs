//! Dynamic resource allocation (DRA): has drivers prepare the ResourceClaims of this node's pods.
//!
//! ```text
//! plugins ─▶ drivers: the registered instances, their devices' health, the ResourceSlices of gone drivers
//! pod worker ─▶ prepare: NodePrepareResources ─▶ CDI devices of each container
//!            ─▶ unprepare: NodeUnprepareResources, for the last pod of a claim
//! ```
//!
//! Invariants: a claim is in the checkpoint from before a driver is called for it until all its drivers have unprepared
//! it. Calls for one claim never overlap, and wait for no other claim.
//!
//! Source of the rules and messages: Kubernetes, `pkg/kubelet/cm/dra`.

mod checkpoint;
mod claim;
mod drivers;
mod error;
mod health;
mod plugin;
mod prepare;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use k8s_openapi::api::core::v1::{Pod, PodStatus, ResourceStatus};
use kube::Client;
use parking_lot::Mutex;
use pluginapi::pod_resources::{self, ClaimResource, DynamicResource};
use proto::cri::CdiDevice;
use reconcile::FailureLog;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::base::pod::PodExt;
use crate::base::retry::Backoff;
use claim::Claim;
use drivers::Drivers;
use error::Error;
pub(crate) use plugin::Plugin;

/// The DRA drivers of this node, and the claims that they have prepared.
pub(crate) struct ClaimManager {
    drivers: Drivers,
    checkpoint: PathBuf,
    state: Mutex<State>,
    has_orphans: Notify,
}

#[derive(Default, Serialize, Deserialize)]
struct State {
    boot_id: String,
    /// By [`claim::key`].
    claims: BTreeMap<String, Claim>,
    /// Held while a claim is being prepared or unprepared.
    #[serde(skip)]
    locks: BTreeMap<String, Weak<tokio::sync::Mutex<()>>>,
    /// The workers that report the health of devices, by pod UID.
    #[serde(skip)]
    workers: BTreeMap<String, Arc<Notify>>,
    /// The UIDs of the pods that were deleted while the kubelet was down.
    #[serde(skip)]
    orphans: BTreeSet<String>,
}

impl ClaimManager {
    /// Restores the state from the kubelet's root directory.
    pub(crate) fn load(root_dir: &Path, boot_id: &str) -> Self {
        let checkpoint = root_dir.join("dra-claims.json");
        let mut state: State = checkpoint::read(&checkpoint);
        if state.boot_id != boot_id {
            // The CDI specs in `/var/run/cdi` are gone, but drivers may still have something to unprepare.
            for claim in state.claims.values_mut() {
                claim.is_prepared = false;
            }
            state.boot_id = boot_id.to_owned();
        }
        Self {
            drivers: Drivers::load(root_dir.join("dra-drivers.json")),
            checkpoint,
            state: Mutex::new(state),
            has_orphans: Notify::new(),
        }
    }

    /// Cleans up after gone drivers and orphaned pods, for as long as it is polled.
    pub(crate) async fn run(&self, client: &Client, node: &str, failures: &FailureLog) {
        tokio::join!(
            self.drivers.delete_stale_slices(client, node, failures),
            self.unprepare_orphans(failures)
        );
    }

    /// Uses an instance of a driver until it is `removed`.
    pub(crate) async fn serve(&self, plugin: Plugin, removed: impl Future<Output = ()>) {
        let plugin = Arc::new(plugin);
        self.drivers.add(plugin.clone());
        tokio::select! {
            () = removed => {}
            () = plugin.monitor(|| self.drivers.update(&plugin.driver)) => {}
            () = plugin.watch_health(|| self.wake_users(&plugin.driver)) => {}
        }
        self.drivers.remove(&plugin);
        self.wake_users(&plugin.driver);
    }

    /// Whether a pod still has claims to release.
    pub(crate) fn is_used_by(&self, uid: &str) -> bool {
        self.state
            .lock()
            .claims
            .values()
            .any(|it| it.pods.contains(uid))
    }

    /// Releases the claims of unknown pods in the background. Their containers must have stopped.
    pub(crate) fn release_orphans(&self, is_known: impl Fn(&str) -> bool) {
        // `is_known` may take other locks.
        let mut uids: Vec<String> = self
            .state
            .lock()
            .claims
            .values()
            .flat_map(|it| it.pods.clone())
            .collect();
        uids.retain(|uid| !is_known(uid));
        self.state.lock().orphans.extend(uids);
        self.has_orphans.notify_one();
    }

    /// Adds the CDI devices of a container whose pod is prepared.
    pub(crate) fn add_devices(&self, pod: &Pod, container: &str, devices: &mut Vec<CdiDevice>) {
        let mut seen: HashSet<String> = devices.iter().map(|it| it.name.clone()).collect();
        let state = self.state.lock();
        for used in claim::uses(pod, container) {
            let Some(claim) = state.claims.get(&used.key) else {
                continue;
            };
            for name in claim
                .devices(&used.request)
                .flat_map(|(_, it)| &it.cdi_device_ids)
            {
                if seen.insert(name.clone()) {
                    devices.push(CdiDevice { name: name.clone() });
                }
            }
        }
    }

    /// The prepared devices of each claim that a container uses.
    pub(crate) fn of_container(&self, pod: &Pod, container: &str) -> Vec<DynamicResource> {
        let state = self.state.lock();
        let mut resources = Vec::new();
        for used in claim::uses(pod, container) {
            let Some(claim) = state.claims.get(&used.key) else {
                continue;
            };
            let devices = claim.devices(&used.request).map(|(driver, device)| {
                let names = device.cdi_device_ids.iter().cloned();
                ClaimResource {
                    cdi_devices: names
                        .map(|name| pod_resources::CdiDevice { name })
                        .collect(),
                    driver_name: driver.clone(),
                    pool_name: device.pool_name.clone(),
                    device_name: device.device_name.clone(),
                }
            });
            resources.push(DynamicResource {
                claim_name: claim.id.name.clone(),
                claim_namespace: claim.id.namespace.clone(),
                claim_resources: devices.collect(),
            });
        }
        resources
    }

    /// Adds the health of a pod's devices to its container statuses. `worker` is woken when that changes.
    pub(crate) fn add_health(&self, pod: &Pod, status: &mut PodStatus, worker: &Arc<Notify>) {
        if !self.is_used_by(pod.uid()) {
            return;
        }
        let mut state = self.state.lock();
        state.workers.insert(pod.uid().to_owned(), worker.clone());
        let lists = [
            &mut status.init_container_statuses,
            &mut status.container_statuses,
        ];
        for container in lists.into_iter().flatten().flatten() {
            for used in claim::uses(pod, &container.name) {
                let (Some(name), Some(claim)) = (used.status_name, state.claims.get(&used.key))
                else {
                    continue;
                };
                let devices = claim.devices(&used.request);
                let mut resources: Vec<_> = devices
                    .map(|(driver, it)| self.drivers.health(driver, it))
                    .collect();
                resources.sort_by(|one, other| one.resource_id.cmp(&other.resource_id));
                resources.dedup_by(|one, other| one.resource_id == other.resource_id);
                if !resources.is_empty() {
                    let all = container.allocated_resources_status.get_or_insert_default();
                    all.push(ResourceStatus {
                        name,
                        resources: Some(resources),
                    });
                }
            }
        }
    }

    fn wake_users(&self, driver: &str) {
        let state = self.state.lock();
        let claims = state
            .claims
            .values()
            .filter(|it| it.drivers.contains_key(driver));
        for worker in claims
            .flat_map(|it| &it.pods)
            .filter_map(|uid| state.workers.get(uid))
        {
            worker.notify_one();
        }
    }

    async fn unprepare_orphans(&self, failures: &FailureLog) {
        let mut backoff = Backoff::default();
        loop {
            let orphans = self.state.lock().orphans.clone();
            if orphans.is_empty() {
                self.has_orphans.notified().await;
                continue;
            }
            let attempts = orphans.into_iter().map(|uid| async move {
                if let Err(error) = self.unprepare(&uid).await {
                    failures.transient(
                        "unprepare the resource claims of a deleted pod",
                        &uid,
                        error,
                    );
                }
            });
            futures::future::join_all(attempts).await;
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }
}
