//! Writes the status of LoadBalancer Services.

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt as _};
use reconcile::informer::Key;
use reconcile::{Controller, Error, FailureLog, run::until};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::assign::{Candidate, assign};
use super::{ANNOTATION, Balancer, FIELD_MANAGER, only_load_balancers};
use crate::informer::{Changes, Informer, RETRY_INTERVAL, in_process, on_demand};
use crate::nodes::NodeInfo;
use crate::warnings::Warnings;

/// The controller, which runs on the leader.
pub struct LoadBalancers {
    /// If not, it only withdraws the addresses that it has given, so that another implementation can take over.
    pub is_enabled: bool,
}

/// The Service of an EndpointSlice, and the nodes of its ready endpoints.
type Placement = (String, Vec<String>);

impl LoadBalancers {
    async fn reconcile(&self, client: Client) -> Result<(), Error> {
        let changes = Changes::default();
        let config = only_load_balancers(in_process());
        let services = changes.watch(Api::all(client.clone()), config, Balancer::of);
        let (mut nodes, mut slices) = (None, None);
        let mut warnings = Warnings::new(&client, "load-balancer");
        let failures = FailureLog::default();
        services.synced().await;
        loop {
            let all = services.all();
            let own = all.iter().filter(|it| !it.1.is_foreign);
            let own: Vec<(&Key, &Balancer)> = own.map(|it| (&it.0, &*it.1)).collect();
            let is_used = self.is_enabled && !own.is_empty();
            let start = || {
                changes.watch(
                    Api::all(client.clone()),
                    in_process(),
                    NodeInfo::with_addresses,
                )
            };
            let candidates = match on_demand(&mut nodes, is_used, start) {
                Some(nodes) => candidates(nodes).await,
                None => Vec::new(),
            };
            let start = || changes.watch(Api::all(client.clone()), in_process(), placement);
            let slices = on_demand(&mut slices, own.iter().any(|it| it.1.is_local), start);
            if let Some(slices) = slices {
                slices.synced().await;
            }
            let has_endpoint = |service: &Key, node: &str| {
                let mut slices = slices
                    .into_iter()
                    .flat_map(|it| it.within(&service.namespace));
                slices.any(|(_, it)| it.0 == service.name && it.1.iter().any(|at| at == node))
            };
            let mut assignments = assign(&own, &candidates, has_endpoint);
            let mut retry = None;
            for (key, service) in own {
                let assignment = assignments.remove(key).unwrap_or_default();
                for (reason, message) in assignment.problems.into_iter().filter(|_| is_used) {
                    warnings.add(&service.reference, reason, message);
                }
                if assignment.addresses != service.addresses {
                    let written = write(&client, key, service, &assignment.addresses).await;
                    failures.track("update the status of Service", key, &written);
                    retry = retry.or(written.is_err().then_some(RETRY_INTERVAL));
                }
            }
            warnings.finish();
            changes.wait(retry).await;
        }
    }
}

#[async_trait]
impl Controller for LoadBalancers {
    fn name(&self) -> &'static str {
        "load-balancer"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        until(&stop, self.reconcile(client)).await
    }
}

async fn candidates(nodes: &Informer<(NodeInfo, Vec<String>)>) -> Vec<Candidate> {
    nodes.synced().await;
    let mut candidates = Vec::new();
    for (key, entry) in nodes.all() {
        let (node, addresses) = &*entry;
        if node.is_ready && !node.is_excluded {
            candidates.extend(addresses.iter().map(|address| Candidate {
                name: key.name.clone(),
                address: address.clone(),
                ports: node.report(ANNOTATION).unwrap_or_default(),
            }));
        }
    }
    candidates
}

fn placement(slice: EndpointSlice) -> Placement {
    let service = slice.labels().get("kubernetes.io/service-name").cloned();
    let endpoints = slice.endpoints.into_iter().flatten();
    let ready =
        endpoints.filter(|it| it.conditions.as_ref().and_then(|it| it.ready) != Some(false));
    (
        service.unwrap_or_default(),
        ready.filter_map(|it| it.node_name).collect(),
    )
}

async fn write(
    client: &Client,
    key: &Key,
    service: &Balancer,
    addresses: &[String],
) -> Result<(), Error> {
    let ingress: Vec<Value> = addresses
        .iter()
        .map(|ip| json!({"ip": ip, "ipMode": "VIP"}))
        .collect();
    let patch = Patch::Merge(json!({
        "metadata": {"resourceVersion": service.reference.resource_version},
        "status": {"loadBalancer": {"ingress": Some(ingress).filter(|it| !it.is_empty())}},
    }));
    let params = PatchParams {
        field_manager: Some(FIELD_MANAGER.to_owned()),
        ..PatchParams::default()
    };
    let api: Api<Service> = Api::namespaced(client.clone(), &key.namespace);
    match api
        .patch_status(&key.name, &params, &patch)
        .await
        .map_err(Error::from)
    {
        // The informer has the newer state, or soon will.
        Err(error) if error.is_conflict() || error.is_not_found() => Ok(()),
        result => result.map(drop),
    }
}
