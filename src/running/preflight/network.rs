//! Checks of the host's network: its owner, the node's name and address, overlapping CIDRs and firewalls.

use super::{Check, Subject};
use crate::host::ip_family::{Family, PerFamily};
use crate::host::machine::{self, Route};
use crate::running::local_node::{claim, firewall};
use crate::state::settings::network::NetworkSettings;

/// Whether another node runs in this network namespace.
pub(super) fn owner(subject: &Subject<'_>) -> Check {
    match (subject.process, claim::running_node()) {
        (Some(pid), _) => Check::ok("node", format!("running as process {pid}")),
        (None, Some(message)) => Check::fatal("node", message),
        (None, None) => Check::ok("node", "no node is running on this machine"),
    }
}

pub(super) fn name(subject: &Subject<'_>) -> Check {
    match subject.up.node.valid_name(&subject.up.data_dir) {
        Ok(name) => Check::ok("name", name),
        Err(error) => Check::fatal("name", format!("{error:#}")),
    }
}

/// The `kubernetes` Service leads to the node's address, so the API server has to listen there.
pub(super) fn api_for_pods(subject: &Subject<'_>) -> Option<Check> {
    let server = &subject.up.server;
    let (bound, node) = (
        server.bind_address?,
        subject
            .up
            .node
            .addresses
            .of(families(subject).primary)
            .ok()?,
    );
    let is_advertised =
        server.advertise_address.is_some() || server.roles.configures_advertise_address();
    let is_reachable =
        bound.is_unspecified() || bound == node || (!bound.is_loopback() && is_advertised);
    let message = format!(
        "with --bind-address {bound}, pods cannot reach the API server, which they expect at {node}: leave the flag \
         out, or pass --bind-address {node}"
    );
    (subject.is_server && !is_reachable).then(|| Check::warning("api", message))
}

pub(super) fn address(subject: &Subject<'_>) -> Check {
    let (flags, families) = (subject.up.node.addresses, families(subject));
    let addresses = match flags.resolve(families) {
        Ok(addresses) => addresses,
        // The flags of a running node are not known here.
        Err(_) if subject.process.is_some() => return Check::ok("address", "set by --node-ip"),
        Err(error) => return Check::fatal("address", format!("{error:#}")),
    };
    if let Some(ip) = addresses
        .values()
        .find(|it| !subject.is_starting && !machine::is_assigned(*it))
    {
        let message =
            format!("--node-ip {ip} is not assigned to this machine: assign it, or pass another");
        return Check::failure("address", message);
    }
    match families.secondary.map(|it| (it, flags.of(it))) {
        Some((family, Err(error))) => Check::warning(
            "address",
            format!("this node's pods cannot use {family}: {error:#}"),
        ),
        _ => Check::ok("address", addresses.to_string()),
    }
}

/// Not fatal for a node that is already in the cluster: it has to start in order to remove its unencrypted routes.
pub(super) fn wireguard(subject: &Subject<'_>) -> Option<Check> {
    let is_enabled = settings(subject)?.ok()?.wireguard.is_enabled;
    is_enabled.then(|| match proxy::wireguard::check() {
        Ok(()) => Check::ok("wireguard", "available"),
        Err(error) => Check::failure(
            "wireguard",
            format!("pods cannot reach other nodes: {error}"),
        ),
    })
}

pub(super) fn cidrs(subject: &Subject<'_>) -> Vec<Check> {
    let NetworkSettings { services, pods, .. } = match settings(subject) {
        Some(Ok(settings)) => settings,
        // A start reports it itself.
        Some(Err(error)) if !subject.is_starting => {
            return vec![Check::failure("cidrs", format!("{error:#}"))];
        }
        _ => return Vec::new(),
    };
    let mut routes = Vec::new();
    if subject.has_node() {
        routes.extend(machine::routes());
        if pods.ranges.get(Family::V6).is_some() {
            routes.extend(machine::ipv6::routes());
        }
    }
    let mut checks = Vec::new();
    for Route {
        network,
        interface,
        has_gateway,
    } in pods.clashes(&routes, subject.up.data_dir.join("kubelet").exists())
    {
        let message = format!(
            "the pod CIDR {pods} overlaps the network {network} on {interface}: a pod hides the machine there that \
             has its address; to avoid that, create the cluster with another `pintle up --cluster-cidr`"
        );
        checks.push(match has_gateway {
            true => Check::warning("cidrs", message),
            false => Check::failure("cidrs", message),
        });
    }
    for Route {
        network, interface, ..
    } in services.clashes(&routes)
    {
        let message = format!(
            "the Service CIDR {services} overlaps the network {network} on {interface}: a Service hides the machine \
             there that has its cluster IP; to avoid that, create the cluster with another `pintle up --service-cidr`"
        );
        checks.push(Check::warning("cidrs", message));
    }
    if checks.is_empty() {
        let nodes = pods.max_nodes();
        checks.push(Check::ok(
            "cidrs",
            format!("pods in {pods} (up to {nodes} nodes), Services in {services}"),
        ));
    }
    checks
}

pub(crate) fn firewall(subject: &Subject<'_>) -> Vec<Check> {
    let flags = &subject.up.node;
    let interface = firewall::bridge(flags.is_embedded());
    let has_ipv6 = subject
        .up
        .network()
        .is_ok_and(|it| it.pods.networks().iter().any(|it| it.is_ipv6()));
    let found = crate::operations::admin::block_on(async {
        let mut found = proxy::firewall::survey(&interface).await?;
        found.retain(|it| has_ipv6 || !it.is_ipv6_only);
        Ok(found)
    });
    let found = match found {
        Ok(found) if found.is_empty() => {
            return vec![Check::ok("firewall", "nothing drops traffic by default")];
        }
        Ok(found) => found,
        Err(error) => {
            return vec![Check::warning(
                "firewall",
                format!("failed to list the nftables tables: {error:#}"),
            )];
        }
    };
    let check = |it: proxy::firewall::HostFirewall| {
        let name = &it.name;
        let advice = format!(
            "accept the interface {interface} and the pod CIDR in its input and forward chains"
        );
        match it.missing_program {
            _ if !it.is_managed => Check::warning(
                "firewall",
                format!("{name} drops traffic by default and is not managed by Pintle: {advice}"),
            ),
            _ if !flags.adds_firewall_rules() => Check::warning(
                "firewall",
                format!("{name} may drop traffic, and --no-firewall-rules is set: {advice}"),
            ),
            Some(program) => Check::failure(
                "firewall",
                format!("Pintle needs `{program}` to allow pod traffic in {name}: install it"),
            ),
            None => Check::ok(
                "firewall",
                format!(
                    "Pintle allows pod traffic in {name}; for a machine that joins, open the servers' ports yourself"
                ),
            ),
        }
    };
    found.into_iter().map(check).collect()
}

/// `None` for a node that is about to join.
fn settings(subject: &Subject<'_>) -> Option<anyhow::Result<NetworkSettings>> {
    let up = subject.up;
    match subject.is_server {
        true => Some(up.network()),
        false => crate::running::node_bootstrap::credentials::exist(&up.data_dir)
            .then(|| NetworkSettings::read(&up.data_dir)),
    }
}

fn families(subject: &Subject<'_>) -> PerFamily<Family> {
    match settings(subject) {
        Some(Ok(settings)) => settings.families(),
        _ => subject.up.node.addresses.families(),
    }
}
