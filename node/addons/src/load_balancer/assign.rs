//! Decides which node addresses each Service gets.

use std::collections::BTreeMap;

use reconcile::informer::Key;

use super::{Balancer, IPS_ANNOTATION, MAX_PORTS, PortReport, is_private, over_limit};

/// An address of a node that can take traffic.
pub(super) struct Candidate {
    pub(super) name: String,
    pub(super) address: String,
    pub(super) ports: PortReport,
}

/// The outcome for one Service.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Assignment {
    pub(super) addresses: Vec<String>,
    /// The reasons and messages of Events.
    pub(super) problems: Vec<(&'static str, String)>,
}

/// A port on an address goes to the Service that has it, or else to the oldest. `has_endpoint` takes a node's name.
pub(super) fn assign<'a>(
    services: &[(&'a Key, &'a Balancer)],
    nodes: &[Candidate],
    has_endpoint: impl Fn(&Key, &str) -> bool,
) -> BTreeMap<&'a Key, Assignment> {
    let over_limit = over_limit(services);
    let mut services = services.to_vec();
    services.sort_by_key(|(key, it)| (it.addresses.is_empty(), it.created, *key));
    let mut owners: BTreeMap<(&str, &str), &Key> = BTreeMap::new();
    let mut assignments = BTreeMap::new();
    for (key, service) in services {
        let assignment: &mut Assignment = assignments.entry(key).or_default();
        if over_limit.contains(key) {
            let message =
                format!("All LoadBalancer Services together can have at most {MAX_PORTS} ports");
            assignment.problems.push(("TooManyPorts", message));
            continue;
        }
        let own = (!service.requested_ips.is_empty()).then_some(IPS_ANNOTATION);
        if let Some(annotation) = own.or(service.foreign_request.as_ref().map(|it| it.0)) {
            let message =
                format!("The annotation {annotation} has no effect without an address pool");
            assignment.problems.push(("AddressUnavailable", message));
        }
        let requested = service.requested_ip.as_ref();
        if let Some(ip) = requested.filter(|ip| nodes.iter().all(|it| it.address != **ip)) {
            let message = format!(
                "loadBalancerIP {ip} is not the address of a ready node, nor in an address pool"
            );
            assignment.problems.push(("AddressUnavailable", message));
        }
        let mut usable = Vec::from_iter(
            nodes
                .iter()
                .filter(|it| service.rank(&it.address).is_some() && service.admits(&it.address)),
        );
        // Many clients take the first address.
        usable.sort_by_key(|it| (service.rank(&it.address), is_private(&it.address)));
        if usable.is_empty() && !nodes.is_empty() {
            let message = format!(
                "No ready node has {} {} address",
                if service.is_internal {
                    "a private"
                } else {
                    "an"
                },
                service.families.join(" or ")
            );
            assignment.problems.push(("AddressUnavailable", message));
        }
        if let Some(ip) = requested.filter(|ip| service.rank(ip).is_none()) {
            let message = format!("loadBalancerIP {ip} is not of the Service's IP family");
            assignment.problems.push(("AddressUnavailable", message));
        }
        for node in usable
            .into_iter()
            .filter(|it| requested.is_none_or(|ip| *ip == it.address))
        {
            let conflict = service.ports.iter().find_map(|port| {
                if let Some(owner) = owners.get(&(&node.address, port)) {
                    return Some(format!("Port {port} is used by Service {owner}"));
                }
                let cause = node.ports.get(port).filter(|it| !it.is_empty())?;
                Some(format!(
                    "Port {port} is unavailable on node {}: {cause}",
                    node.name
                ))
            });
            if let Some(message) = conflict {
                assignment.problems.push(("PortUnavailable", message));
                continue;
            }
            // Claimed also without an endpoint, so that a rollout does not lose the port.
            owners.extend(
                service
                    .ports
                    .iter()
                    .map(|port| ((&*node.address, &**port), key)),
            );
            let is_reserved = service
                .ports
                .iter()
                .all(|port| node.ports.contains_key(port));
            if is_reserved && (!service.is_local || has_endpoint(key, &node.name)) {
                assignment.addresses.push(node.address.clone());
            }
        }
    }
    assignments
}

#[cfg(test)]
mod tests {
    use super::*;

    fn service(ports: &[&str]) -> Balancer {
        let ports = ports.iter().map(|it| (*it).to_owned()).collect();
        Balancer {
            ports,
            ..Balancer::default()
        }
    }

    /// Assigns two nodes, of which the first has TCP/22 taken and the second has all endpoints.
    fn run(services: &[Balancer]) -> Vec<(String, Vec<&'static str>)> {
        let node = |name: &str, ssh: &str| Candidate {
            name: name.to_owned(),
            address: name.to_owned(),
            ports: [("TCP/80", ""), ("UDP/80", ""), ("TCP/22", ssh)]
                .map(|it| (it.0.into(), it.1.into()))
                .into(),
        };
        let key = |index: usize| Key {
            name: index.to_string(),
            ..Key::default()
        };
        let keys: Vec<Key> = (0..services.len()).map(key).collect();
        let services: Vec<_> = keys.iter().zip(services).collect();
        let assigned = assign(
            &services,
            &[node("a", "in use"), node("b", "")],
            |_, node| node == "b",
        );
        let summary = |it: Assignment| {
            (
                it.addresses.join(" "),
                it.problems.iter().map(|it| it.0).collect(),
            )
        };
        assigned.into_values().map(summary).collect()
    }

    #[test]
    fn addresses_follow_the_families_of_the_service_with_public_ones_first() {
        let nodes = [
            "192.168.1.10",
            "100.64.0.1",
            "192.0.2.1",
            "fd00::1",
            "2001:db8::1",
        ]
        .map(|address| Candidate {
            name: "a".to_owned(),
            address: address.to_owned(),
            ports: PortReport::new(),
        });
        for (families, expected) in [
            ("IPv4", "192.0.2.1 192.168.1.10 100.64.0.1"),
            ("IPv6", "2001:db8::1 fd00::1"),
            (
                "IPv6 IPv4",
                "2001:db8::1 fd00::1 192.0.2.1 192.168.1.10 100.64.0.1",
            ),
        ] {
            let families = families.split(' ').map(str::to_owned).collect();
            let (key, service) = (
                Key::default(),
                Balancer {
                    families,
                    ..Balancer::default()
                },
            );
            let mut assigned = assign(&[(&key, &service)], &nodes, |_, _| true);
            assert_eq!(
                assigned.pop_first().unwrap().1.addresses.join(" "),
                expected
            );
        }
    }

    #[test]
    fn an_internal_service_gets_no_public_address() {
        let nodes = ["192.0.2.1", "192.168.1.10"].map(|address| Candidate {
            name: "a".to_owned(),
            address: address.to_owned(),
            ports: PortReport::new(),
        });
        let annotations = serde_json::json!({"metadata": {"annotations": {"networking.gke.io/load-balancer-type": "Internal"}}});
        let (key, service) = (
            Key::default(),
            Balancer::of(serde_json::from_value(annotations).unwrap()),
        );
        assert_eq!(
            assign(&[(&key, &service)], &nodes, |_, _| true)[&key].addresses,
            ["192.168.1.10"]
        );
    }

    #[test]
    fn a_port_stays_with_the_service_that_has_it() {
        let holder = Balancer {
            addresses: vec!["a".to_owned()],
            ..service(&["TCP/80"])
        };
        let assigned = run(&[service(&["TCP/80"]), holder, service(&["UDP/80"])]);
        assert_eq!(assigned[0], (String::new(), vec!["PortUnavailable"; 2]));
        assert_eq!([&assigned[1].0, &assigned[2].0], ["a b"; 2]);
    }

    #[test]
    fn a_node_is_left_out_unless_it_has_reserved_all_ports() {
        assert_eq!(
            run(&[service(&["TCP/22", "TCP/80"])]),
            [("b".to_owned(), vec!["PortUnavailable"])]
        );
        assert_eq!(
            run(&[service(&["TCP/80", "TCP/443"])]),
            [(String::new(), vec![])]
        );
    }

    #[test]
    fn a_service_beyond_the_limit_of_ports_hurts_only_itself() {
        let large = Balancer {
            ports: (1..=MAX_PORTS).map(|it| format!("UDP/{it}")).collect(),
            addresses: vec!["a".to_owned()],
            ..Balancer::default()
        };
        assert_eq!(
            run(&[large, service(&["TCP/80"])]),
            [
                (String::new(), vec!["TooManyPorts"]),
                ("a b".to_owned(), vec![])
            ]
        );
    }

    #[test]
    fn the_local_policy_and_a_requested_address_narrow_the_nodes() {
        assert_eq!(
            run(&[Balancer {
                is_local: true,
                ..service(&["TCP/80"])
            }])[0]
                .0,
            "b"
        );
        let at = |ip: &str| Balancer {
            requested_ip: Some(ip.to_owned()),
            ..service(&["TCP/80"])
        };
        let assigned = run(&[at("a"), at("b"), at("c")]);
        assert_eq!([&assigned[0].0, &assigned[1].0], ["a", "b"]);
        assert_eq!(assigned[2], (String::new(), vec!["AddressUnavailable"]));
    }
}
