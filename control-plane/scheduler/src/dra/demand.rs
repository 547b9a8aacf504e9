//! What a pending pod needs from DRA: its ResourceClaims, and the extended resources that a DeviceClass may provide.

use std::collections::{BTreeMap, HashMap};

use k8s_openapi::api::core::v1::Pod;
use reconcile::informer::Key;
use reconcile::pod_resources;
use serde_json::{Value, json};

/// The claims and extended resources of a pod.
#[derive(Debug, Default)]
pub(crate) struct Demand {
    /// The claims, and whether each was generated from a template for this pod.
    pub(super) claims: BTreeMap<Key, bool>,
    /// Whether a claim is yet to be generated.
    pub(super) is_incomplete: bool,
    /// By resource name, in the order in which the containers start.
    pub(super) extended: BTreeMap<String, Vec<ContainerRequest>>,
}

#[derive(Debug)]
pub(super) struct ContainerRequest {
    container: String,
    /// The name of its device request.
    name: String,
    count: i64,
    /// Whether the container exits before the next one starts.
    is_init: bool,
}

/// The content of the claim for a pod's extended resources.
#[derive(Debug, Default)]
pub(crate) struct Extended {
    /// `spec.devices.requests` of the claim.
    pub(crate) requests: Vec<Value>,
    /// `status.extendedResourceClaimStatus.requestMappings` of the pod.
    pub(crate) mappings: Vec<Value>,
}

impl Demand {
    /// `None` for a pod that has a node, or needs no devices.
    pub(crate) fn of(pod: &Pod) -> Option<Self> {
        let spec = pod
            .spec
            .as_ref()
            .filter(|it| it.node_name.as_deref().is_none_or(str::is_empty))?;
        let mut demand = Self::default();
        let statuses = pod
            .status
            .iter()
            .flat_map(|it| it.resource_claim_statuses.iter().flatten());
        let generated: HashMap<_, _> = statuses
            .map(|it| (&it.name, it.resource_claim_name.as_ref()))
            .collect();
        for claim in spec.resource_claims.iter().flatten() {
            let (named, status) = (
                claim.resource_claim_name.as_ref(),
                generated.get(&claim.name),
            );
            demand.is_incomplete |= named.is_none() && status.is_none();
            // A status without a name means that no claim is needed.
            if let Some(name) = named.or(status.copied().flatten()) {
                let namespace = pod.metadata.namespace.clone().unwrap_or_default();
                demand.claims.insert(
                    Key {
                        namespace,
                        name: name.clone(),
                    },
                    named.is_none(),
                );
            }
        }
        let init = spec.init_containers.as_deref().unwrap_or_default();
        for (at, container) in init.iter().chain(&spec.containers).enumerate() {
            let requests = container
                .resources
                .as_ref()
                .and_then(|it| it.requests.as_ref());
            let requests = requests.filter(|all| all.keys().any(|name| name.contains('/')));
            for (index, (resource, amount)) in
                pod_resources::parse(requests).into_iter().enumerate()
            {
                if resource.contains('/') && amount.value() > 0 {
                    demand
                        .extended
                        .entry(resource)
                        .or_default()
                        .push(ContainerRequest {
                            container: container.name.clone(),
                            name: format!("container-{at}-request-{index}"),
                            count: amount.value(),
                            is_init: at < init.len()
                                && container.restart_policy.as_deref() != Some("Always"),
                        });
                }
            }
        }
        (spec.resource_claims.is_some() || !demand.extended.is_empty()).then_some(demand)
    }

    pub(crate) fn uses(&self, claim: &Key) -> bool {
        self.claims.contains_key(claim)
    }
}

impl Extended {
    /// Adds the requests for one resource. Init containers borrow the devices of the containers that start after them,
    /// and share one request for what they need beyond those.
    pub(super) fn add(&mut self, resource: &str, class: &str, containers: &[ContainerRequest]) {
        let request = |name: &str, count: i64| json!({"name": name, "exactly": {"deviceClassName": class, "allocationMode": "ExactCount", "count": count}});
        let mapping = |user: &ContainerRequest, name: &str| json!({"containerName": user.container, "resourceName": resource, "requestName": name});
        let mut short = Vec::new();
        for (at, user) in containers.iter().enumerate() {
            if !user.is_init {
                self.requests.push(request(&user.name, user.count));
            }
            let mut missing = user.count;
            for owner in containers[at..].iter().filter(|it| !it.is_init) {
                if missing > 0 {
                    self.mappings.push(mapping(user, &owner.name));
                    missing -= owner.count;
                }
            }
            if missing > 0 {
                short.push((user, missing));
            }
        }
        if let Some(&(largest, count)) = short.iter().rev().max_by_key(|it| it.1) {
            self.requests.push(request(&largest.name, count));
            self.mappings
                .extend(short.iter().map(|it| mapping(it.0, &largest.name)));
        }
    }
}
