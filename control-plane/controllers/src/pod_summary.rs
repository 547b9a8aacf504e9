//! The summary of a pod that all controllers and the garbage collector share.
//!
//! It has only the fields that a controller reads, so its size does not depend on the pod's environment, mounts, probes or
//! annotations. Replicas share their labels, owners, tolerations, ports and conditions. A summary cannot be written back: a
//! controller patches the pod, or reads it first.

mod decode;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::IpAddr;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{
    ContainerPort, EphemeralVolumeSource, ObjectReference, Pod, Toleration,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use reconcile::informer::Key;

use crate::intern::{Interned, Interner};
use crate::object::{Metadata, Object};

/// One version of a pod. Absent strings are empty.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PodSummary {
    pub(crate) namespace: Interned<String>,
    pub(crate) name: String,
    pub(crate) uid: String,
    pub(crate) resource_version: String,
    pub(crate) generation: Option<i64>,
    pub(crate) creation_timestamp: Option<Timestamp>,
    pub(crate) deletion_timestamp: Option<Timestamp>,
    pub(crate) deletion_grace_period_seconds: i64,
    /// The deletion timestamp was set locally after a delete request. All other fields are from before that request.
    pub(crate) is_deletion_assumed: bool,
    pub(crate) labels: Interned<BTreeMap<String, String>>,
    pub(crate) annotations: Annotations,
    pub(crate) owners: Interned<Box<[OwnerReference]>>,
    pub(crate) finalizers: Interned<Box<[String]>>,

    pub(crate) node: Interned<String>,
    /// For a pod without a node: the node that its affinity requires by name, as that of a DaemonSet's pod does.
    pub(crate) required_node: Option<Box<str>>,
    pub(crate) hostname: Box<str>,
    pub(crate) subdomain: Interned<String>,
    pub(crate) tolerations: Interned<Box<[Toleration]>>,
    /// The ports of each container, and then of each sidecar.
    pub(crate) ports: Box<[Interned<Box<[ContainerPort]>>]>,
    pub(crate) claims: Box<[ClaimVolume]>,
    device_claims: Option<Box<DeviceClaims>>,

    pub(crate) phase: Interned<String>,
    /// Whether `status.reason` is `Evicted`.
    pub(crate) is_evicted: bool,
    pub(crate) ips: Box<[IpAddr]>,
    pub(crate) conditions: Interned<Box<[Condition]>>,
    /// The `lastTransitionTime` of the condition `Ready`.
    pub(crate) readiness_changed: Option<Timestamp>,
    /// Set if the condition `DisruptionTarget` is true.
    pub(crate) disruption: Option<Box<Disruption>>,
    pub(crate) restarts: Restarts,
    /// The names and exit codes of the containers that have failed, and then of such init containers.
    pub(crate) failed_containers: Box<[(String, i32)]>,
    /// When the last container terminated, if all have.
    pub(crate) finished_at: Option<Timestamp>,
}

/// The annotations that controllers read. One that is absent or no number is the default.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Annotations {
    pub(crate) deletion_cost: i32,
    /// The completion index of a Job's pod; never negative.
    pub(crate) completion_index: Option<i32>,
    /// The earlier failures of that index: those that count, and the ignored ones.
    pub(crate) index_failures: (i32, i32),
}

/// The ResourceClaims of a pod. Few pods have any, so the others pay for one pointer.
#[derive(Clone, Debug, PartialEq)]
struct DeviceClaims(Box<[DeviceClaim]>);

/// An entry of `spec.resourceClaims`, or the claim for the pod's extended resources, which has no `name`.
#[derive(Clone, Debug, Default, PartialEq, serde::Deserialize)]
#[serde(default)]
pub(crate) struct DeviceClaim {
    pub(crate) name: String,
    /// The name of the ResourceClaim; that of a generated one comes from the pod's status.
    #[serde(rename = "resourceClaimName")]
    pub(crate) claim: Option<String>,
    /// Unset if the status says that no claim needs to be generated.
    #[serde(rename = "resourceClaimTemplateName")]
    pub(crate) template: Option<String>,
}

/// A volume that is backed by a PVC.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ClaimVolume {
    pub(crate) name: Interned<String>,
    pub(crate) claim_name: String,
    /// Set for a generic ephemeral volume, whose PVC the pod has to own.
    pub(crate) ephemeral: Option<Interned<EphemeralVolumeSource>>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Condition {
    pub(crate) type_: String,
    pub(crate) status: String,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Disruption {
    pub(crate) reason: Interned<String>,
    pub(crate) since: Option<Timestamp>,
}

/// Restart counts.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Restarts {
    pub(crate) max_of_containers: i32,
    pub(crate) max_of_sidecars: i32,
    /// Of all containers and init containers.
    pub(crate) total: i32,
}

impl PodSummary {
    pub(crate) fn device_claims(&self) -> &[DeviceClaim] {
        self.device_claims
            .as_ref()
            .map(|it| &*it.0)
            .unwrap_or_default()
    }

    /// The keys of the ResourceClaims whose names are known.
    pub(crate) fn device_claim_keys(&self) -> impl Iterator<Item = Key> {
        let names = self
            .device_claims()
            .iter()
            .filter_map(|it| it.claim.clone());
        names.map(move |name| Key {
            namespace: self.namespace.to_string(),
            name,
        })
    }

    /// The reference for Events about the pod.
    pub(crate) fn object_ref(&self) -> ObjectReference {
        let non_empty = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        ObjectReference {
            api_version: Some("v1".to_owned()),
            kind: Some("Pod".to_owned()),
            namespace: non_empty(&self.namespace),
            name: non_empty(&self.name),
            uid: non_empty(&self.uid),
            ..ObjectReference::default()
        }
    }

    #[cfg(test)]
    pub(crate) fn from_json(pod: &serde_json::Value) -> Self {
        Self::decode(&pod.to_string(), &Interner::default()).unwrap()
    }
}

impl Object for PodSummary {
    type Kind = Pod;

    fn decode(json: &str, interner: &Interner) -> serde_json::Result<Self> {
        decode::summary(json, interner)
    }

    fn metadata(&self) -> Metadata<'_> {
        Metadata {
            namespace: &self.namespace,
            name: &self.name,
            uid: &self.uid,
            resource_version: &self.resource_version,
            labels: &self.labels,
            owners: &self.owners,
            finalizers: &self.finalizers,
            is_deleting: self.deletion_timestamp.is_some(),
        }
    }

    fn assume_deleting(&mut self, now: Timestamp) {
        (self.deletion_timestamp, self.is_deletion_assumed) = (Some(now), true);
    }

    fn is_deletion_assumed(&self) -> bool {
        self.is_deletion_assumed
    }

    fn is_same_version(&self, other: &Self) -> bool {
        self == other
    }
}
