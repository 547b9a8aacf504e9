//! The kubelet's record of a ResourceClaim, and the references of pods and containers to claims.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{Pod, PodResourceClaim};
use pluginapi::dra::{self, Device};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Error;
use crate::base::pod::PodExt;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Claim {
    pub(super) id: dra::Claim,
    /// The driver, pool, device and request of each allocation result.
    pub(super) allocation: BTreeSet<[String; 4]>,
    /// The UIDs of the pods that use it.
    pub(super) pods: BTreeSet<String>,
    /// The drivers that have been called for it, with the devices that they have prepared.
    pub(super) drivers: BTreeMap<String, Vec<Device>>,
    /// Whether all drivers have prepared it since the last boot.
    pub(super) is_prepared: bool,
}

/// A container's reference to a claim.
pub(super) struct Use {
    pub(super) key: String,
    /// Empty for all requests.
    pub(super) request: String,
    /// Its name in `allocatedResourcesStatus`; an extended resource has none.
    pub(super) status_name: Option<String>,
}

impl Claim {
    /// Reads a ResourceClaim, which must be allocated, and reserved for the pod.
    pub(super) fn reserved(object: &Value, pod: &Pod) -> Result<Self, Error> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let [namespace, name, uid] =
            ["namespace", "name", "uid"].map(|it| text(&object["metadata"][it]));
        let status = &object["status"];
        if status["allocation"].is_null() {
            return Err(Error::NotAllocated(name));
        }
        let mut consumers = status["reservedFor"].as_array().into_iter().flatten();
        if !consumers.any(|it| it["uid"] == pod.uid()) {
            return Err(Error::NotReserved(name));
        }
        let results = status["allocation"]["devices"]["results"]
            .as_array()
            .into_iter()
            .flatten();
        let identify =
            |result: &Value| ["driver", "pool", "device", "request"].map(|it| text(&result[it]));
        Ok(Self {
            id: dra::Claim {
                namespace,
                uid,
                name,
            },
            allocation: results.map(identify).collect(),
            pods: BTreeSet::new(),
            drivers: BTreeMap::new(),
            is_prepared: false,
        })
    }

    /// The prepared devices of a request and its subrequests, each with its driver.
    pub(super) fn devices(&self, request: &str) -> impl Iterator<Item = (&String, &Device)> {
        let all = self
            .drivers
            .iter()
            .flat_map(|(driver, all)| all.iter().map(move |it| (driver, it)));
        all.filter(move |(_, device)| {
            let names = &device.request_names;
            request.is_empty()
                || names.is_empty()
                || names.iter().any(|it| it.split('/').next() == Some(request))
        })
    }
}

pub(super) fn key(namespace: &str, name: &str) -> String {
    format!("{namespace}/{name}")
}

/// The names of a pod's ResourceClaims, whether or not a container uses them.
pub(super) fn names(pod: &Pod) -> Result<BTreeSet<&str>, Error> {
    let mut names = BTreeSet::new();
    for entry in pod.spec().resource_claims.iter().flatten() {
        names.extend(object_name(pod, entry)?);
    }
    if let Some(extended) = &pod.status().extended_resource_claim_status {
        names.insert(extended.resource_claim_name.as_str());
    }
    Ok(names)
}

pub(super) fn uses(pod: &Pod, container: &str) -> Vec<Use> {
    let member = pod.member(container);
    let references = member
        .as_ref()
        .and_then(|it| it.container.resources.as_ref()?.claims.as_ref());
    let mut uses = Vec::new();
    for reference in references.into_iter().flatten() {
        let mut entries = pod.spec().resource_claims.iter().flatten();
        let entry = entries.find(|it| it.name == reference.name);
        if let Some(Ok(Some(name))) = entry.map(|it| object_name(pod, it)) {
            let request = reference.request.clone().unwrap_or_default();
            let separator = if request.is_empty() { "" } else { "/" };
            uses.push(Use {
                key: key(pod.namespace(), name),
                status_name: Some(format!("claim:{}{separator}{request}", reference.name)),
                request,
            });
        }
    }
    if let Some(extended) = &pod.status().extended_resource_claim_status {
        let own = extended
            .request_mappings
            .iter()
            .filter(|it| it.container_name == container);
        uses.extend(own.map(|mapping| Use {
            key: key(pod.namespace(), &extended.resource_claim_name),
            request: mapping.request_name.clone(),
            status_name: None,
        }));
    }
    uses
}

/// `None` if the pod's status says that the entry needs no ResourceClaim.
fn object_name<'a>(pod: &'a Pod, entry: &'a PodResourceClaim) -> Result<Option<&'a str>, Error> {
    if entry.resource_claim_name.is_some() {
        return Ok(entry.resource_claim_name.as_deref());
    }
    let mut statuses = pod.status().resource_claim_statuses.iter().flatten();
    match statuses.find(|it| it.name == entry.name) {
        Some(status) => Ok(status.resource_claim_name.as_deref()),
        None => Err(Error::NotCreated(entry.name.clone())),
    }
}
