//! The holders of floating addresses, for `pintle status`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use addons::address_settings::{CONFIG_MAPS, NAME, REPORT_ANNOTATION, Settings};
use floating::host::Link;
use floating::keeper::Report;
use kube::Client;
use reconcile::call::{self, array, text};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::nodes::NodeState;
use crate::operations::join_token::objects::annotation;
use crate::operations::members::{Role, ServerState};

const LOAD_BALANCERS: &str = "/api/v1/services?fieldSelector=spec.type%3DLoadBalancer";

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AddressState {
    pub(crate) address: IpAddr,
    /// `API`, or the namespaces and names of its Services.
    pub(crate) used_by: String,
    pub(crate) holders: Vec<String>,
    #[serde(skip)]
    pub(super) problem: Option<String>,
}

/// What the API says about floating addresses.
#[derive(Default)]
pub(super) struct Addresses {
    users: BTreeMap<IpAddr, Vec<String>>,
    of_ready_nodes: BTreeMap<String, Report>,
    /// The reports of servers without a node, former ones among them.
    of_servers: BTreeMap<String, Report>,
}

impl Addresses {
    pub(super) async fn read(client: &Client, nodes: &[Value]) -> Result<Self, reconcile::Error> {
        let Some(config_map) = call::find(client, CONFIG_MAPS, NAME).await? else {
            return Ok(Self::default());
        };
        let data = serde_json::from_value(config_map["data"].clone()).unwrap_or_default();
        let settings = Settings::decode(&data).unwrap_or_default();
        let mut users = BTreeMap::<_, Vec<String>>::new();
        let services = call::get(client, LOAD_BALANCERS).await?;
        for service in array(&services, "/items") {
            let name = format!(
                "{}/{}",
                text(service, "/metadata/namespace"),
                text(service, "/metadata/name")
            );
            let ingress = array(service, "/status/loadBalancer/ingress").iter();
            let addresses = ingress.filter_map(|it| text(it, "/ip").parse().ok());
            for address in addresses.filter(|it| settings.pool.contains(*it)) {
                users.entry(address).or_default().push(name.clone());
            }
        }
        users.extend(settings.api.iter().map(|it| (*it, vec!["API".to_owned()])));
        let of_ready_nodes = nodes.iter().filter_map(|node| {
            let state = NodeState::of(node);
            state.is_ready.then_some((state.name, report_in(node)?))
        });
        Ok(Self {
            users,
            of_ready_nodes: of_ready_nodes.collect(),
            of_servers: report_in(&config_map).unwrap_or_default(),
        })
    }

    /// The reports of servers that are gone or cut off are outdated, and do not count.
    pub(super) fn states(self, servers: &[ServerState]) -> Vec<AddressState> {
        let find = |name: &str| servers.iter().find(|it| it.name == name);
        let mut reports = self.of_servers;
        reports.retain(|name, _| servers.len() == 1 || find(name).is_some());
        reports.extend(self.of_ready_nodes);
        reports.retain(|name, _| {
            !find(name).is_some_and(|it| matches!(it.role, Role::Unreachable | Role::Candidate))
        });
        let mut states = Vec::new();
        for (address, users) in self.users {
            let used_by = users.join(", ");
            let holding = reports.iter().filter(|(_, it)| it.held.contains(&address));
            let holders: Vec<String> = holding.map(|(name, _)| name.clone()).collect();
            let problem = problem(address, &holders, &reports)
                .map(|it| format!("the floating address {address} ({used_by}) {it}"));
            states.push(AddressState {
                address,
                used_by,
                holders,
                problem,
            });
        }
        states
    }
}

fn problem(
    address: IpAddr,
    holders: &[String],
    reports: &BTreeMap<String, Report>,
) -> Option<String> {
    if let Some(mac) = reports.values().find_map(|it| it.conflicts.get(&address)) {
        return Some(format!(
            "is in use: the machine {mac} answers for it; if that machine is gone for good, restart Pintle on the servers"
        ));
    }
    match holders {
        [_] => None,
        [] if reports.is_empty() || reports.values().any(|it| it.reaches(address)) => {
            Some("has no holder".to_owned())
        }
        [] => {
            let links = Link::list(reports.values().flat_map(|it| &it.links));
            Some(format!(
                "has no holder, since it is on none of the machines' links: {links}"
            ))
        }
        _ => Some(format!(
            "is claimed by {}: one has just failed, or they do not share a link",
            holders.join(" and ")
        )),
    }
}

fn report_in<T: DeserializeOwned>(object: &Value) -> Option<T> {
    serde_json::from_str(annotation(object, REPORT_ANNOTATION)?).ok()
}
