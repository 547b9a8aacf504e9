//! Writes the status of LoadBalancer Services.

use std::collections::BTreeMap;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Service;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use reconcile::informer::Key;
use reconcile::{Controller, Error, FailureLog, run::until};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::allocator::{Allocator, View};
use super::assign::{Assignment, Candidate, assign};
use super::history::History;
use super::placement::Placement;
use super::{ANNOTATION, Balancer, FIELD_MANAGER, only_load_balancers};
use crate::address_settings::SettingsWatch;
use crate::informer::{Changes, Informer, RETRY_INTERVAL, in_process, on_demand};
use crate::nodes::NodeInfo;
use crate::warnings::Warnings;

/// The controller, which runs on the leader.
pub struct LoadBalancers {
    /// If not, it only withdraws the addresses that it has given, so that another implementation can take over.
    pub is_enabled: bool,
}

/// The informers that run only while a Service needs them, and the state of the pool.
#[derive(Default)]
struct Inputs {
    nodes: Option<Informer<(NodeInfo, Vec<String>)>>,
    slices: Option<Informer<Placement>>,
    settings: Option<SettingsWatch>,
    history: Option<History>,
    allocator: Allocator,
}

impl Inputs {
    async fn assign<'a>(
        &mut self,
        changes: &Changes,
        client: &Client,
        services: &[(&'a Key, &'a Balancer)],
    ) -> BTreeMap<&'a Key, Assignment> {
        let start = || {
            changes.watch(
                Api::all(client.clone()),
                in_process(),
                NodeInfo::with_addresses,
            )
        };
        let nodes = &*self.nodes.get_or_insert_with(start);
        let candidates = candidates(nodes).await;
        let settings = self
            .settings
            .get_or_insert_with(|| SettingsWatch::start(changes, client));
        let settings = settings.current().await.addresses;
        let (pooled, on_nodes): (Vec<_>, Vec<_>) = services
            .iter()
            .copied()
            .partition(|(_, it)| it.uses(&settings.pool));
        let start = || changes.watch(Api::all(client.clone()), in_process(), Placement::of);
        let slices = on_demand(
            &mut self.slices,
            on_nodes.iter().any(|(_, it)| it.is_local),
            start,
        );
        if let Some(slices) = slices {
            slices.synced().await;
        }
        let mut assignments = assign(&on_nodes, &candidates, |key, node| {
            Placement::has_endpoint(slices, key, node)
        });
        if !settings.pool.is_empty() {
            let history = self
                .history
                .get_or_insert_with(|| History::start(changes, client));
            let last_gateways = history.update(&settings.pool, &pooled).await;
            let mut view = View::new(&settings, last_gateways);
            for (key, entry) in nodes.all() {
                let (node, addresses) = &*entry;
                view.add_node(&key.name, node, addresses);
            }
            assignments.extend(self.allocator.assign(&pooled, view).await);
        }
        assignments
    }
}

impl LoadBalancers {
    async fn reconcile(&self, client: Client) -> Result<(), Error> {
        let changes = Changes::default();
        let config = only_load_balancers(in_process());
        let services = changes.watch(Api::all(client.clone()), config, Balancer::of);
        let mut inputs = Inputs::default();
        let mut warnings = Warnings::new(&client, "load-balancer");
        let failures = FailureLog::default();
        services.synced().await;
        loop {
            let all = services.all();
            let own = all.iter().filter(|it| !it.1.is_foreign);
            let own: Vec<(&Key, &Balancer)> = own.map(|it| (&it.0, &*it.1)).collect();
            let mut assignments = BTreeMap::new();
            if self.is_enabled && !own.is_empty() {
                let open =
                    Vec::from_iter(own.iter().copied().filter(|it| it.1.restriction.is_none()));
                assignments = inputs.assign(&changes, &client, &open).await;
                assignments.extend(
                    own.iter()
                        .filter_map(|(key, it)| Some((*key, refusal(it.restriction.as_ref()?)))),
                );
            } else {
                inputs = Inputs::default();
            }
            let mut retry = None;
            for (key, service) in own {
                let assignment = assignments.remove(key).unwrap_or_default();
                for (reason, message) in assignment.problems {
                    warnings.add(&service.reference, reason, message);
                }
                if assignment.addresses != service.addresses {
                    let written = write(&client, key, service, &assignment.addresses).await;
                    failures.track("update the status of Service", key, &written);
                    retry = retry.or(written.is_err().then_some(RETRY_INTERVAL));
                }
            }
            warnings.finish();
            changes
                .wait(retry.or(inputs.allocator.recheck_after()))
                .await;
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

fn refusal(annotation: &str) -> Assignment {
    let message = format!(
        "The annotation {annotation} keeps clients out, and is not supported: replace it with spec.loadBalancerSourceRanges"
    );
    Assignment {
        addresses: Vec::new(),
        problems: vec![("UnsupportedAnnotation", message)],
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

async fn write(
    client: &Client,
    key: &Key,
    service: &Balancer,
    addresses: &[String],
) -> Result<(), Error> {
    // kube-proxy leaves the gateway's addresses to its sockets.
    let mode = if service.is_gateway { "Proxy" } else { "VIP" };
    let ingress: Vec<Value> = addresses
        .iter()
        .map(|ip| json!({"ip": ip, "ipMode": mode}))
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
