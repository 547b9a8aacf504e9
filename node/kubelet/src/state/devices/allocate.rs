//! Device allocation for pods, and the preparation of devices before a container starts.

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use pluginapi::device::ContainerPreferredAllocationRequest;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout, timeout_at};

use super::edits::Edits;
use super::inventory::{Allocation, Candidates};
use super::plugin::{self, CALL_TIMEOUT};
use super::{DeviceManager, Error};
use crate::base::pod::{Kind, Member, PodExt, is_claimed};
use crate::base::resources;

/// How long a container waits for a plugin to register again, or for a deleted pod to release its devices.
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);
/// How long it waits for the allocations of other pods: longer than one of them can take.
const QUEUE_TIMEOUT: Duration = WAIT_TIMEOUT.saturating_add(CALL_TIMEOUT.saturating_mul(3));

/// A container's demand for one resource.
struct Demand<'a> {
    uid: &'a str,
    member: &'a Member<'a>,
    resource: &'a str,
    count: usize,
}

impl DeviceManager {
    /// Gives the containers of a pod the devices that they do not have yet. Cancel safe.
    ///
    /// # Errors
    /// Why a container did not get them. Those of earlier containers stay allocated until they are released.
    pub(crate) async fn allocate(&self, pod: &Pod, worker: &Arc<Notify>) -> Result<(), Error> {
        let members: Vec<Member<'_>> = pod.inits().chain(pod.regulars()).collect();
        for member in &members {
            let limits = member.container.resources.as_ref();
            let Some(limits) = limits.and_then(|it| it.limits.as_ref()) else {
                continue;
            };
            for resource in limits.keys() {
                if is_claimed(pod, resource) {
                    continue;
                }
                let count = resources::whole(Some(limits), resource).unwrap_or(0);
                let demand = Demand {
                    uid: pod.uid(),
                    member,
                    resource,
                    count: usize::try_from(count).unwrap_or(0),
                };
                self.satisfy(&demand, worker).await?;
            }
        }
        Ok(())
    }

    /// Claims the allocations that the checkpoint has for a pod. `worker` is woken when their health changes.
    pub(crate) fn adopt(&self, uid: &str, worker: &Arc<Notify>) {
        if let Some(holder) = self.inventory.lock().pods.get_mut(uid) {
            holder.worker = Some(worker.clone());
        }
    }

    /// Lets the plugins prepare a container's devices, and returns what to add to its config.
    ///
    /// # Errors
    /// Why a plugin that requires it has not prepared them.
    pub(crate) async fn prepare(&self, uid: &str, container: &str) -> Result<Edits, Error> {
        let mut allocations = self.inventory.lock().allocations(uid).to_vec();
        allocations.retain(|it| it.container == container);
        for Allocation { resource, ids, .. } in allocations.iter().filter(|it| it.needs_pre_start) {
            let plugin = self
                .inventory
                .lock()
                .plugin(resource)
                .map_err(|shortage| Error::Unavailable(shortage.message))?
                .0
                .clone();
            let prepared = plugin.pre_start(ids.clone()).await;
            prepared.map_err(|cause| failed(resource, "PreStartContainer", cause))?;
        }
        Ok(Edits(
            allocations.into_iter().map(|it| it.response).collect(),
        ))
    }

    async fn satisfy(&self, demand: &Demand<'_>, worker: &Arc<Notify>) -> Result<(), Error> {
        let (uid, resource, container) = (demand.uid, demand.resource, &demand.member.container);
        let queue = {
            let inventory = self.inventory.lock();
            let mut own = inventory.allocations(uid).iter();
            let has = own.any(|it| it.container == container.name && it.resource == resource);
            match inventory.resources.get(resource) {
                Some(known) if !has && demand.count > 0 => known.allocating.clone(),
                _ => return Ok(()),
            }
        };
        let deadline = Instant::now() + WAIT_TIMEOUT;
        let _turn = timeout(QUEUE_TIMEOUT, queue.lock())
            .await
            .map_err(|_| Error::Busy(resource.to_owned(), QUEUE_TIMEOUT))?;
        let candidates = self.wait_for_candidates(demand, deadline).await?;
        let plugin = candidates.plugin.clone();
        let ids = choose(candidates, demand).await?;
        let response = plugin.allocate(ids.clone()).await;
        let allocation = Allocation {
            container: container.name.clone(),
            resource: resource.to_owned(),
            ids,
            is_reusable: demand.member.kind == Kind::Init,
            needs_pre_start: plugin.options.pre_start_required,
            response: response.map_err(|cause| failed(resource, "Allocate", cause))?,
        };
        self.record(uid, allocation, worker)
    }

    async fn wait_for_candidates(
        &self,
        demand: &Demand<'_>,
        deadline: Instant,
    ) -> Result<Candidates, Error> {
        let mut changed = self.changed.subscribe();
        let (uid, resource, count) = (demand.uid, demand.resource, demand.count);
        loop {
            let found = self.inventory.lock().candidates(uid, resource, count);
            let shortage = match found {
                Ok(candidates) => return Ok(candidates),
                Err(shortage) => shortage,
            };
            if !shortage.is_transient || timeout_at(deadline, changed.changed()).await.is_err() {
                return Err(Error::Unavailable(shortage.message));
            }
        }
    }

    fn record(&self, uid: &str, allocation: Allocation, worker: &Arc<Notify>) -> Result<(), Error> {
        let mut inventory = self.inventory.lock();
        let holder = inventory.pods.entry(uid.to_owned()).or_default();
        holder.worker = Some(worker.clone());
        holder.allocations.push(allocation);
        let saved = self.save(&inventory);
        if saved.is_err()
            && let Some(holder) = inventory.pods.get_mut(uid)
        {
            holder.allocations.pop();
        }
        saved
    }
}

/// Picks the devices, following the plugin's preference if it has one.
async fn choose(candidates: Candidates, demand: &Demand<'_>) -> Result<Vec<String>, Error> {
    let Candidates {
        plugin,
        reused,
        free,
    } = &candidates;
    let mut preferred = Vec::new();
    if plugin.options.get_preferred_allocation_available && reused.len() < demand.count {
        let request = ContainerPreferredAllocationRequest {
            available_ids: reused.iter().chain(free).cloned().collect(),
            must_include_ids: reused.clone(),
            allocation_size: i32::try_from(demand.count).unwrap_or(i32::MAX),
        };
        preferred = (plugin.preferred(request).await)
            .map_err(|cause| failed(demand.resource, "GetPreferredAllocation", cause))?;
    }
    Ok(candidates.pick(demand.count, &preferred))
}

fn failed(resource: &str, method: &'static str, source: plugin::Error) -> Error {
    Error::Call {
        resource: resource.to_owned(),
        method,
        source,
    }
}
