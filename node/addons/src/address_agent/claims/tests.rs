use serde_json::json;

use super::*;
use crate::address_settings::Settings;

const ADDRESS: &str = "192.0.2.10";

/// The claim of a ready server for a gateway's Service with the ports 22 and 443, after a change to that server.
fn gateway_claim(change: impl FnOnce(&mut Machine<'_>)) -> Option<Claim> {
    let service = json!({
        "metadata": {
            "namespace": "kube-system",
            "labels": {"pintle.io/gateway-address": "true"},
            "managedFields": [{"manager": "pintle-load-balancer", "fieldsV1": {"f:status": {"f:loadBalancer": {"f:ingress": {}}}}}],
        },
        "spec": {"ports": [{"port": 22}, {"port": 443}]},
        "status": {"loadBalancer": {"ingress": [{"ip": ADDRESS}, {"ip": "192.0.2.1"}]}},
    });
    let service = Balancer::of(serde_json::from_value(service).unwrap());
    let mut machine = Machine {
        settings: &NodeSettings {
            addresses: Settings {
                api: Vec::new(),
                pool: ADDRESS.parse().unwrap(),
            },
            key: Some(Key::derive(b"secret", "nodes")),
        },
        server: Some(ServerSettings {
            api: Vec::new(),
            api_port: 6443,
            key: Some(Key::derive(b"secret", "servers")),
        }),
        node: Some(NodeState {
            is_ready: true,
            is_cordoned: false,
            is_excluded: false,
        }),
        gateway: Some(GatewayState {
            ports: [(22, "in use by sshd".to_owned()), (443, String::new())].into(),
            addresses: [(ADDRESS.parse().unwrap(), "site".to_owned())].into(),
        }),
        is_isolated: false,
        previous: &Plan::new(),
    };
    change(&mut machine);
    let mut plan = machine.service_claims("site", &service, false);
    let claim = plan.remove(&ADDRESS.parse().unwrap());
    assert!(plan.is_empty(), "an address outside the pool is claimed");
    claim
}

#[test]
fn a_port_of_another_program_stays_closed() {
    let claim = gateway_claim(|_| {}).unwrap();
    assert!(claim.ports.iter().map(|it| it.number).eq([443]));
    assert_eq!(claim.fitness, Fitness::Impaired);
}

#[test]
fn an_address_stays_closed_until_the_gateway_routes_it() {
    let claim = gateway_claim(|it| it.gateway.as_mut().unwrap().addresses.clear()).unwrap();
    assert!(claim.ports.is_empty());
    assert_eq!(claim.fitness, Fitness::Unable);
}

#[test]
fn workers_and_excluded_or_deleted_nodes_hold_no_address_of_the_gateway() {
    assert!(gateway_claim(|it| it.server = None).is_none());
    assert!(gateway_claim(|it| it.node = None).is_none());
    assert!(gateway_claim(|it| it.node.as_mut().unwrap().is_excluded = true).is_none());
}

#[test]
fn a_service_on_a_gateways_address_is_served_only_where_the_gateway_is() {
    let address = ADDRESS.parse().unwrap();
    let balancer = |labels| {
        let service = json!({
            "metadata": {"namespace": "kube-system", "labels": labels},
            "status": {"loadBalancer": {"ingress": [{"ip": ADDRESS}]}},
        });
        Balancer::of(serde_json::from_value(service).unwrap())
    };
    let (gateway, service) = (
        balancer(json!({"pintle.io/gateway-address": "true"})),
        balancer(json!({})),
    );
    let own = gateway_claim(|_| {}).unwrap();
    let guest = |number| {
        let ports = [Port {
            protocol: nftables::UDP,
            number,
        }]
        .into();
        (
            &service,
            Plan::from([(
                address,
                Claim {
                    purpose: Purpose::Service,
                    ports,
                    ..own.clone()
                },
            )]),
        )
    };
    let numbers = |ports: &BTreeSet<Port>| Vec::from_iter(ports.iter().map(|it| it.number));
    assert_eq!(
        numbers(&merge(vec![guest(53), guest(67)])[&address].ports),
        [53, 67]
    );
    let on_server = &merge(vec![guest(53), (&gateway, [(address, own.clone())].into())])[&address];
    assert_eq!(
        [&on_server.ports, &on_server.guest_ports].map(numbers),
        [[443], [53]]
    );
    assert!(merge(vec![guest(53), (&gateway, Plan::new())]).is_empty());
}
