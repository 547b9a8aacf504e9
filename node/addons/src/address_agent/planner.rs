//! Watches the objects that a machine's claims depend on. Without floating addresses, it only watches their settings.

use std::time::Duration;

use floating::keeper::Report;
use floating::plan::Plan;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::{Api, Client};
use reconcile::informer;
use tokio::sync::watch;

use super::claims::{self, GatewayState, Machine, NodeState, ServerSettings};
use super::contact::Contact;
use super::trace::Trace;
use crate::address_settings::{NodeSettings, SettingsWatch};
use crate::annotations::NodeAnnotations;
use crate::host_ports::GATEWAY_ANNOTATION;
use crate::informer::{Changes, Informer, on_demand};
use crate::load_balancer::placement::Placement;
use crate::load_balancer::{Balancer, only_load_balancers};

/// The annotation in which the gateway reports the name of the Service that it serves at each address.
const GATEWAY_ADDRESSES: &str = "pintle.io/gateway-addresses";
/// How often the inputs without a watch are read.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Where a machine learns what to hold.
pub struct Sources {
    /// The client for the cluster's API.
    pub client: Client,
    /// `None` for a server without a node.
    pub node: Option<OwnNode>,
    /// Only a server has it. Its value is missing until the server has read the settings.
    pub server: Option<watch::Receiver<Option<ServerSettings>>>,
}

/// The node of this machine.
pub struct OwnNode {
    /// The Node's name.
    pub name: String,
    /// Where the agent reports.
    pub annotations: NodeAnnotations,
}

/// What runs only while the cluster has floating addresses.
struct Planner<'a> {
    sources: &'a Sources,
    changes: &'a Changes,
    contact: Contact,
    trace: Trace,
    node: Option<Informer<NodeState>>,
    services: Option<Informer<Balancer>>,
    slices: Option<Informer<Placement>>,
}

impl Sources {
    /// Keeps `plans` up to date for as long as it is polled, and publishes what the `reports` say of moves.
    pub(super) async fn plan(
        &self,
        plans: &watch::Sender<Option<Plan>>,
        reports: &watch::Sender<Option<Report>>,
    ) {
        let changes = Changes::default();
        let published = SettingsWatch::start(&changes, &self.client);
        if let Some(mut server) = self.server.clone()
            && server.wait_for(Option::is_some).await.is_err()
        {
            return;
        }
        let mut planner = None;
        loop {
            let settings = published.current().await;
            let has_api = self.server.is_some() && !settings.addresses.api.is_empty();
            if has_api || !settings.addresses.pool.is_empty() {
                let planner = planner.get_or_insert_with(|| Planner::start(self, &changes));
                let previous = plans.borrow().clone().unwrap_or_default();
                let plan = planner.plan(&settings, &previous).await;
                let report = reports.borrow().clone().unwrap_or_default();
                planner.trace(&settings, &plan, &report);
                super::update(plans, Some(plan));
                changes.wait(Some(POLL_INTERVAL)).await;
            } else {
                planner = None;
                super::update(plans, None);
                changes.wait(None).await;
            }
        }
    }
}

impl<'a> Planner<'a> {
    fn start(sources: &'a Sources, changes: &'a Changes) -> Self {
        let watch_node = |node: &OwnNode| {
            let own = informer::config().fields(&format!("metadata.name={}", node.name));
            changes.watch(Api::all(sources.client.clone()), own, NodeState::of)
        };
        let host = || {
            rustix::system::uname()
                .nodename()
                .to_string_lossy()
                .into_owned()
        };
        let machine = sources
            .node
            .as_ref()
            .map_or_else(host, |it| it.name.clone());
        Self {
            trace: Trace::new(&sources.client, machine),
            sources,
            changes,
            contact: Contact::start(sources.client.clone(), sources.server.is_some()),
            node: sources.node.as_ref().map(watch_node),
            services: None,
            slices: None,
        }
    }

    async fn plan(&mut self, settings: &NodeSettings, previous: &Plan) -> Plan {
        let machine = self.machine(settings, previous).await;
        let mut plan = machine.api_claims();
        let Some(node) = &self.sources.node else {
            return plan;
        };
        let client = &self.sources.client;
        let config = only_load_balancers(informer::config());
        let start = || {
            self.changes
                .watch(Api::all(client.clone()), config, Balancer::of)
        };
        let mut services = Vec::new();
        if let Some(informer) = on_demand(
            &mut self.services,
            !settings.addresses.pool.is_empty(),
            start,
        ) {
            informer.synced().await;
            services = informer.all();
        }
        let start = || {
            self.changes
                .watch(Api::all(client.clone()), informer::config(), Placement::of)
        };
        let slices = on_demand(
            &mut self.slices,
            services.iter().any(|(_, it)| it.is_local),
            start,
        );
        if let Some(slices) = slices {
            slices.synced().await;
        }
        let mut claimed = Vec::new();
        for (key, service) in &services {
            let lacks_endpoint =
                service.is_local && !Placement::has_endpoint(slices, key, &node.name);
            claimed.push((
                &**service,
                machine.service_claims(&key.name, service, lacks_endpoint),
            ));
        }
        plan.extend(claims::merge(claimed));
        plan
    }

    fn trace(&mut self, settings: &NodeSettings, plan: &Plan, report: &Report) {
        let users = |address| {
            if settings.addresses.api.contains(&address) {
                return vec![ObjectReference {
                    api_version: Some("v1".to_owned()),
                    kind: Some("Service".to_owned()),
                    namespace: Some("default".to_owned()),
                    name: Some("kubernetes".to_owned()),
                    ..ObjectReference::default()
                }];
            }
            let all = self.services.iter().flat_map(|it| it.all());
            let own = all.filter(|(_, it)| it.ips().any(|ip| ip == address));
            own.map(|(_, it)| it.reference.clone()).collect()
        };
        self.trace
            .update(report, plan.keys().copied().collect(), users);
    }

    async fn machine<'b>(&self, settings: &'b NodeSettings, previous: &'b Plan) -> Machine<'b> {
        let mut node = None;
        if let Some(informer) = &self.node {
            informer.synced().await;
            node = informer.all().pop().map(|(_, it)| *it);
        }
        let gateway = self.sources.node.as_ref().and_then(|own| {
            Some(GatewayState {
                ports: own.annotations.get(GATEWAY_ANNOTATION)?,
                addresses: own.annotations.get(GATEWAY_ADDRESSES)?,
            })
        });
        Machine {
            settings,
            server: self
                .sources
                .server
                .as_ref()
                .and_then(|it| it.borrow().clone()),
            node,
            gateway,
            is_isolated: self.contact.is_lost(),
            previous,
        }
    }
}
