//! Decides which floating addresses a machine may hold, with which ports, and how fit it is for each.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use floating::plan::{Claim, Fitness, Key, Plan, Port, Purpose};
use k8s_openapi::api::core::v1::Node;

use crate::address_settings::NodeSettings;
use crate::load_balancer::Balancer;
use crate::nodes::NodeInfo;

/// What only a server knows.
#[derive(Clone)]
pub struct ServerSettings {
    /// The floating addresses that its API server listens on and has in its certificate.
    pub api: Vec<IpAddr>,
    /// The port of its API server.
    pub api_port: u16,
    /// There is none while the cluster has no floating addresses.
    pub key: Option<Key>,
}

/// The state of this machine.
pub(super) struct Machine<'a> {
    pub(super) settings: &'a NodeSettings,
    pub(super) server: Option<ServerSettings>,
    pub(super) node: Option<NodeState>,
    /// It is unknown for a moment after a start.
    pub(super) gateway: Option<GatewayState>,
    /// Whether it has lost contact with a quorum.
    pub(super) is_isolated: bool,
    pub(super) previous: &'a Plan,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct NodeState {
    is_ready: bool,
    is_cordoned: bool,
    is_excluded: bool,
}

/// The reports of this machine's gateway.
pub(super) struct GatewayState {
    /// Why each port is not open; empty if it is.
    pub(super) ports: BTreeMap<u16, String>,
    /// The name of the Service that it serves at each address.
    pub(super) addresses: BTreeMap<IpAddr, String>,
}

impl NodeState {
    pub(super) fn of(node: Node) -> Self {
        let is_cordoned = node
            .spec
            .as_ref()
            .is_some_and(|it| it.unschedulable == Some(true));
        let info = NodeInfo::of(node);
        Self {
            is_ready: info.is_ready,
            is_cordoned,
            is_excluded: info.is_excluded,
        }
    }
}

impl Machine<'_> {
    pub(super) fn api_claims(&self) -> Plan {
        let Some(ServerSettings {
            api,
            api_port,
            key: Some(key),
        }) = &self.server
        else {
            return Plan::new();
        };
        let claim = Claim {
            purpose: Purpose::Api,
            fitness: self.fitness(),
            key: key.clone(),
            ports: [Port {
                protocol: nftables::TCP,
                number: *api_port,
            }]
            .into(),
            source_ranges: Vec::new(),
            guest_ports: BTreeSet::new(),
        };
        api.iter()
            .map(|address| (*address, claim.clone()))
            .collect()
    }

    /// `lacks_endpoint` means that the Service's traffic policy is `Local`, and no ready endpoint is here.
    pub(super) fn service_claims(
        &self,
        name: &str,
        service: &Balancer,
        lacks_endpoint: bool,
    ) -> Plan {
        let Some(node) = self
            .node
            .filter(|it| !it.is_excluded && !service.is_foreign)
        else {
            return Plan::new();
        };
        let fitness = if node.is_ready {
            self.fitness()
        } else {
            Fitness::Impaired
        };
        let settings = &self.settings.addresses;
        let mut plan = Plan::new();
        for address in service.ips() {
            if !settings.pool.contains(address) || settings.api.contains(&address) {
                continue;
            }
            let claim = if service.is_gateway {
                self.gateway_claim(name, service, address, fitness)
            } else {
                self.settings.key.clone().map(|key| Claim {
                    purpose: Purpose::Service,
                    fitness: if lacks_endpoint {
                        Fitness::Unable
                    } else {
                        fitness
                    },
                    key,
                    ports: ports(service).collect(),
                    // kube-proxy enforces them.
                    source_ranges: Vec::new(),
                    guest_ports: BTreeSet::new(),
                })
            };
            plan.extend(claim.map(|it| (address, it)));
        }
        plan
    }

    /// Only the gateway's own ports are opened: a listener on port 22 must not publish the host's SSH server.
    fn gateway_claim(
        &self,
        name: &str,
        service: &Balancer,
        address: IpAddr,
        fitness: Fitness,
    ) -> Option<Claim> {
        let key = self.server.as_ref()?.key.clone()?;
        let Some(gateway) = &self.gateway else {
            let mut previous = self.previous.get(&address)?.clone();
            previous.guest_ports.clear();
            return Some(previous);
        };
        let is_routed = gateway.addresses.get(&address).is_some_and(|it| it == name);
        let is_open = |port: &Port| {
            is_routed
                && port.protocol == nftables::TCP
                && gateway
                    .ports
                    .get(&port.number)
                    .is_some_and(String::is_empty)
        };
        let mut claim = Claim {
            purpose: Purpose::Gateway,
            fitness,
            key,
            ports: ports(service).filter(is_open).collect(),
            source_ranges: service.source_ranges.clone(),
            guest_ports: BTreeSet::new(),
        };
        if claim.ports.is_empty() {
            claim.fitness = Fitness::Unable;
        } else if ports(service).any(|it| !is_open(&it) && gateway.ports.contains_key(&it.number)) {
            claim.fitness = Fitness::Impaired;
        }
        Some(claim)
    }

    fn fitness(&self) -> Fitness {
        if self.is_isolated {
            Fitness::Impaired
        } else if self.node.is_some_and(|it| it.is_cordoned) {
            Fitness::Cordoned
        } else {
            Fitness::Ready
        }
    }
}

/// One claim for each address, from those of the Services that share it. A gateway's address stays with the servers.
pub(super) fn merge(mut claimed: Vec<(&Balancer, Plan)>) -> Plan {
    claimed.sort_by_key(|(service, _)| !service.is_gateway);
    let gateways = claimed.iter().filter(|(it, _)| it.is_gateway);
    let of_gateways = BTreeSet::from_iter(gateways.flat_map(|(it, _)| it.ips()));
    let mut plan = Plan::new();
    for (service, claims) in claimed {
        for (address, claim) in claims {
            match plan.get_mut(&address) {
                None if service.is_gateway || !of_gateways.contains(&address) => {
                    drop(plan.insert(address, claim))
                }
                Some(own) if own.purpose == Purpose::Service => {
                    own.ports.extend(claim.ports);
                    own.fitness = own.fitness.min(claim.fitness);
                }
                Some(own) if !service.is_gateway => own.guest_ports.extend(claim.ports),
                _ => {}
            }
        }
    }
    plan
}

fn ports(service: &Balancer) -> impl Iterator<Item = Port> {
    service.ports.iter().filter_map(|text| {
        let (protocol, number) = text.split_once('/')?;
        let protocol = match protocol {
            "TCP" => nftables::TCP,
            "UDP" => nftables::UDP,
            _ => nftables::SCTP,
        };
        Some(Port {
            protocol,
            number: number.parse().ok()?,
        })
    })
}
