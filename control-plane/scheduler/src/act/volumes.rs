//! Volume binding: reserves PVs for a pod's PVCs or requests provisioning, and waits until they are bound.
//!
//! The decision was made from the cache. Each write is therefore checked against the API server's copy and has its
//! version as a precondition, so that a PV is never taken from another PVC.

#[cfg(test)]
mod tests;

use std::time::Duration;

use k8s_openapi::api::core::v1::PersistentVolume;
use kube::Client;
use reconcile::discovery::Resource;
use reconcile::{Error, call, decode};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::Actor;
use crate::plugin::volume_binding::Bindings;
use crate::view::storage::{Claim, SELECTED_NODE, Volume};

/// How long to wait for a pod's PVCs to be bound.
const BIND_TIMEOUT: Duration = Duration::from_secs(600);
/// How often a pending binding is checked for whether it can still complete.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// Why a pod's volumes were not bound. The pod is then scheduled again.
#[derive(Debug, thiserror::Error)]
pub(super) enum BindError {
    #[error(transparent)]
    Request(#[from] Error),
    #[error("binding volumes: PV {0:?} is no longer available")]
    VolumeTaken(String),
    #[error("binding volumes: PVC {0:?} was deleted or bound to another volume")]
    ClaimChanged(String),
    #[error("binding volumes: provisioning failed for PVC {0:?}")]
    ProvisioningFailed(String),
    #[error("binding volumes: context deadline exceeded")]
    Timeout,
}

impl Actor {
    pub(super) async fn bind_volumes(&self, bindings: &Bindings) -> Result<(), BindError> {
        if bindings.is_empty() {
            return Ok(());
        }
        let client = &self.client;
        let chosen = self.shared.access(|state| state.chosen(bindings));
        for (claim, volume) in &bindings.found {
            check_claim(client, claim, volume).await?;
            reserve(client, claim, volume).await?;
        }
        for (claim, node) in &chosen {
            select_node(client, claim, node).await?;
        }
        let mut changes = self.shared.storage.subscribe();
        let waiting = async {
            loop {
                let are_bound = async {
                    while !self.shared.access(|state| state.are_bound(bindings))
                        && changes.changed().await.is_ok()
                    {}
                };
                let is_done = timeout(CHECK_INTERVAL, are_bound).await.is_ok();
                // Also at the end: a PVC may be bound, but not as planned.
                for (claim, volume) in &bindings.found {
                    check_claim(client, claim, volume).await?;
                    check_claim_ref(&get(client, &volume_path(volume)).await?, claim, volume)?;
                }
                for (claim, node) in &chosen {
                    check_selected_node(&get(client, &claim_path(claim)).await?, claim, node)?;
                }
                if is_done {
                    return Ok(());
                }
            }
        };
        let waited = timeout(BIND_TIMEOUT, waiting).await;
        waited.unwrap_or(Err(BindError::Timeout))
    }
}

async fn reserve(client: &Client, claim: &Claim, volume: &Volume) -> Result<(), BindError> {
    let edit = |live: &mut Value| set_claim_ref(live, claim, volume);
    let live = call::edit(client, &volume_path(volume), edit).await?;
    check_claim_ref(&live.unwrap_or_default(), claim, volume)
}

/// Sets the `claimRef` of the API server's copy of a PV, unless that has another or has changed in what made it match.
/// Returns whether there is anything to write.
fn set_claim_ref(object: &mut Value, claim: &Claim, planned: &Volume) -> Result<bool, Error> {
    let live = read_volume(object)?;
    let is_same = (&live.class, &live.labels, &live.modes, live.size)
        == (
            &planned.class,
            &planned.labels,
            &planned.modes,
            planned.size,
        );
    let is_free = live.claim.is_none() && live.is_available && is_same;
    let is_open = !live.is_leaving && (is_free || live.is_for(claim));
    if !is_open || object["spec"]["claimRef"]["uid"] == claim.uid {
        return Ok(false);
    }
    object["spec"]["claimRef"] = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "namespace": claim.namespace, "name": claim.name, "uid": claim.uid,
    });
    if is_free {
        object["metadata"]["annotations"]["pv.kubernetes.io/bound-by-controller"] = "yes".into();
    }
    Ok(true)
}

/// Sets a PVC's selected node for its provisioner, unless another node is already selected.
async fn select_node(client: &Client, claim: &Claim, node: &str) -> Result<(), BindError> {
    let edit = |object: &mut Value| {
        let is_open = is_same_claim(object, claim)
            && call::text(object, "/spec/volumeName").is_empty()
            && object["metadata"]["annotations"][SELECTED_NODE].is_null();
        if is_open {
            object["metadata"]["annotations"][SELECTED_NODE] = node.into();
        }
        Ok(is_open)
    };
    let live = call::edit(client, &claim_path(claim), edit).await?;
    check_selected_node(&live.unwrap_or_default(), claim, node)
}

async fn check_claim(client: &Client, claim: &Claim, volume: &Volume) -> Result<(), BindError> {
    let live = get(client, &claim_path(claim)).await?;
    let bound = call::text(&live, "/spec/volumeName");
    match is_same_claim(&live, claim) && (bound.is_empty() || bound == volume.name) {
        true => Ok(()),
        false => Err(BindError::ClaimChanged(claim.name.clone())),
    }
}

fn check_claim_ref(live: &Value, claim: &Claim, volume: &Volume) -> Result<(), BindError> {
    match live["spec"]["claimRef"]["uid"] == claim.uid {
        true => Ok(()),
        false => Err(BindError::VolumeTaken(volume.name.clone())),
    }
}

/// A provisioner that cannot serve a node removes the annotation.
fn check_selected_node(live: &Value, claim: &Claim, node: &str) -> Result<(), BindError> {
    if !is_same_claim(live, claim) {
        return Err(BindError::ClaimChanged(claim.name.clone()));
    }
    match live["metadata"]["annotations"][SELECTED_NODE] == node {
        true => Ok(()),
        false => Err(BindError::ProvisioningFailed(claim.name.clone())),
    }
}

fn is_same_claim(live: &Value, claim: &Claim) -> bool {
    live["metadata"]["uid"] == claim.uid && !call::is_deleting(live)
}

fn read_volume(object: &Value) -> Result<Volume, Error> {
    let typed: Result<PersistentVolume, _> = decode::without_managed_fields(&object.to_string());
    let typed = typed.map_err(|error| Error::Malformed(format!("failed to decode a PV: {error}")));
    typed.map(Volume::from)
}

/// An object, or null if it does not exist.
pub(super) async fn get(client: &Client, path: &str) -> Result<Value, Error> {
    match call::get(client, path).await {
        Err(error) if error.is_not_found() => Ok(Value::Null),
        result => result,
    }
}

fn volume_path(volume: &Volume) -> String {
    Resource::core("persistentvolumes", "PersistentVolume", false).object("", &volume.name)
}

fn claim_path(claim: &Claim) -> String {
    let resource = Resource::core("persistentvolumeclaims", "PersistentVolumeClaim", true);
    resource.object(&claim.namespace, &claim.name)
}
