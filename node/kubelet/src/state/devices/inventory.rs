//! The device inventory: the devices of each resource, their assignment to containers, and the choice of free ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{ResourceHealth, ResourceStatus};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use pluginapi::device::ContainerAllocateResponse;
use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, Notify};
use tokio::time::Instant;

use super::plugin::Plugin;

/// How long the devices of a disconnected plugin still count as capacity.
pub(super) const CAPACITY_RETENTION: Duration = Duration::from_secs(300);

/// Whether each device is healthy, by ID.
pub(super) type Devices = BTreeMap<String, bool>;

#[derive(Default)]
pub(super) struct Inventory {
    /// By resource name.
    pub(super) resources: BTreeMap<String, Resource>,
    /// By pod UID.
    pub(super) pods: BTreeMap<String, Holder>,
}

/// An extended resource that a plugin has registered.
pub(super) struct Resource {
    /// The plugin, or why it is disconnected.
    pub(super) plugin: Result<Plugin, Outage>,
    /// The last device list. It is `None` until a newly connected plugin has sent one.
    pub(super) devices: Option<Devices>,
    /// The length of the last list of any connection.
    pub(super) capacity: usize,
    /// Held from the choice of devices until their allocation is recorded.
    pub(super) allocating: Arc<Mutex<()>>,
}

pub(super) struct Outage {
    pub(super) since: Instant,
    pub(super) cause: String,
}

/// A pod that has devices.
#[derive(Default)]
pub(super) struct Holder {
    pub(super) allocations: Vec<Allocation>,
    /// Wakes the pod's worker. `None` if the pod was deleted, or has not been seen since the kubelet started.
    pub(super) worker: Option<Arc<Notify>>,
}

/// The devices of one resource for one container.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Allocation {
    pub(super) container: String,
    pub(super) resource: String,
    pub(super) ids: Vec<String>,
    /// The container is an init container that exits before the next one starts.
    pub(super) is_reusable: bool,
    pub(super) needs_pre_start: bool,
    pub(super) response: ContainerAllocateResponse,
}

/// The devices that a container can get.
pub(super) struct Candidates {
    pub(super) plugin: Plugin,
    /// Devices of the pod's init containers, which are used first.
    pub(super) reused: Vec<String>,
    pub(super) free: BTreeSet<String>,
}

/// Why a container cannot get its devices.
pub(super) struct Shortage {
    pub(super) message: String,
    /// A plugin may register again, or a deleted pod release its devices.
    pub(super) is_transient: bool,
}

impl Resource {
    pub(super) fn new(capacity: usize) -> Self {
        Self {
            plugin: Err(Outage::new(
                "it has not registered since the kubelet started",
            )),
            devices: None,
            capacity,
            allocating: Arc::default(),
        }
    }

    /// The resource's capacity and allocatable quantity.
    pub(super) fn counts(&self) -> (Quantity, Quantity) {
        let capacity = match &self.plugin {
            Err(outage) if outage.since.elapsed() >= CAPACITY_RETENTION => 0,
            _ => self.capacity,
        };
        let quantity = |count: usize| Quantity(count.to_string());
        (quantity(capacity), quantity(self.healthy().count()))
    }

    pub(super) fn healthy(&self) -> impl Iterator<Item = &String> {
        let devices = self.devices.iter().flatten();
        devices.filter_map(|(id, is_healthy)| is_healthy.then_some(id))
    }
}

impl Outage {
    pub(super) fn new(cause: &str) -> Self {
        Self {
            since: Instant::now(),
            cause: cause.to_owned(),
        }
    }
}

impl Inventory {
    pub(super) fn allocations(&self, uid: &str) -> &[Allocation] {
        self.pods.get(uid).map_or(&[], |it| &it.allocations)
    }

    /// The plugin of a resource, once it has listed its devices.
    pub(super) fn plugin(&self, name: &str) -> Result<(&Plugin, &Resource), Shortage> {
        let unavailable = |cause: &str| Shortage {
            message: format!("device plugin of {name} is unavailable: {cause}"),
            is_transient: true,
        };
        let resource = self.resources.get(name);
        let resource = resource.ok_or_else(|| unavailable("it is not registered"))?;
        match (&resource.plugin, &resource.devices) {
            (Err(outage), _) => Err(unavailable(&outage.cause)),
            (Ok(_), None) => Err(unavailable("it has not listed its devices")),
            (Ok(plugin), Some(_)) => Ok((plugin, resource)),
        }
    }

    /// The devices from which the next container of a pod can get `count`.
    pub(super) fn candidates(
        &self,
        uid: &str,
        name: &str,
        count: usize,
    ) -> Result<Candidates, Shortage> {
        let (plugin, resource) = self.plugin(name)?;
        let healthy: BTreeSet<&String> = resource.healthy().collect();
        if healthy.is_empty() {
            return Err(Shortage {
                message: format!(
                    "no healthy devices present; cannot allocate unhealthy devices {name}"
                ),
                is_transient: false,
            });
        }
        let own = self.allocations(uid);
        let kept = ids(own.iter().filter(|it| !it.is_reusable), name);
        let reusable = &(&ids(own, name) - &kept) & &healthy;
        let reused: Vec<String> = reusable.into_iter().take(count).cloned().collect();
        let free = &healthy - &ids(self.pods.values().flat_map(|it| &it.allocations), name);
        let needed = count - reused.len();
        if free.len() < needed {
            let leaving = self.pods.values().filter(|it| it.worker.is_none());
            let leaving = ids(leaving.flat_map(|it| &it.allocations), name);
            return Err(Shortage {
                message: format!(
                    "requested number of devices unavailable for {name}. Requested: {needed}, Available: {}",
                    free.len()
                ),
                is_transient: free.len() + leaving.len() >= needed,
            });
        }
        Ok(Candidates {
            plugin: plugin.clone(),
            reused,
            free: free.into_iter().cloned().collect(),
        })
    }

    /// A container's `allocatedResourcesStatus`.
    pub(super) fn health(&self, uid: &str, container: &str) -> Option<Vec<ResourceStatus>> {
        let status = |allocation: &Allocation| {
            let resource = self.resources.get(&allocation.resource);
            let devices = resource.and_then(|it| it.devices.as_ref());
            let device = |id: &String| {
                let health = match devices.and_then(|devices| devices.get(id)) {
                    Some(true) => "Healthy",
                    Some(false) => "Unhealthy",
                    None => "Unknown",
                };
                ResourceHealth {
                    resource_id: id.clone(),
                    health: Some(health.to_owned()),
                    message: None,
                }
            };
            ResourceStatus {
                name: allocation.resource.clone(),
                resources: Some(allocation.ids.iter().map(device).collect()),
            }
        };
        let own = self.allocations(uid).iter();
        let own = own.filter(|it| it.container == container);
        Some(own.map(status).collect::<Vec<_>>()).filter(|all| !all.is_empty())
    }

    /// Makes the pods that have devices of a resource update their status.
    pub(super) fn wake_holders(&self, name: &str) {
        for holder in self.pods.values() {
            if let Some(worker) = &holder.worker
                && holder.allocations.iter().any(|it| it.resource == name)
            {
                worker.notify_one();
            }
        }
    }
}

impl Candidates {
    /// Picks `count` devices: the reused ones, then the free ones among `preferred`, then any.
    pub(super) fn pick(mut self, count: usize, preferred: &[String]) -> Vec<String> {
        let mut picked = self.reused;
        let needed = count - picked.len();
        let preferred = preferred.iter().filter_map(|id| self.free.take(id));
        picked.extend(preferred.take(needed));
        let needed = count - picked.len();
        picked.extend(self.free.into_iter().take(needed));
        picked
    }
}

/// The IDs of one resource in some allocations.
fn ids<'a>(
    allocations: impl IntoIterator<Item = &'a Allocation>,
    resource: &str,
) -> BTreeSet<&'a String> {
    let allocations = allocations.into_iter().filter(|it| it.resource == resource);
    allocations.flat_map(|it| &it.ids).collect()
}
