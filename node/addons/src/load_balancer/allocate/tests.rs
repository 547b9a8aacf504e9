use super::*;

/// Of the IPv4 addresses, only .252 and .253 are free.
fn network() -> Network {
    let link = |network: &str, prefix_length| Link {
        name: "eth0".to_owned(),
        network: network.parse().unwrap(),
        prefix_length,
    };
    Network {
        pool: "192.0.2.251-192.0.2.255,198.51.100.1,2001:db8::/64"
            .parse()
            .unwrap(),
        links: [link("192.0.2.0", 24), link("2001:db8::", 64)].into(),
        nodes: [("192.0.2.251".parse().unwrap(), "one".to_owned())].into(),
        occupied: [("192.0.2.254".parse().unwrap(), Mac([2, 0, 0, 0, 0, 1]))].into(),
        ..Network::default()
    }
}

fn service(current: &str, requested: &str) -> Balancer {
    Balancer {
        families: vec!["IPv4".to_owned()],
        ports: ["TCP/80".to_owned()].into(),
        addresses: current.split_whitespace().map(str::to_owned).collect(),
        requested_ips: requested.split_whitespace().map(str::to_owned).collect(),
        ..Balancer::default()
    }
}

fn run(services: &[Balancer]) -> Vec<String> {
    run_on(&network(), services)
}

/// The addresses and Events of each Service. The first is the oldest, and each is named after its index.
fn run_on(network: &Network, services: &[Balancer]) -> Vec<String> {
    let key = |index: usize| Key {
        namespace: "default".to_owned(),
        name: index.to_string(),
    };
    let keys: Vec<Key> = (0..services.len()).map(key).collect();
    let services: Vec<_> = keys.iter().zip(services.iter().cloned()).collect();
    let describe = |assignment: Assignment| {
        let mut parts = assignment.addresses;
        parts.extend(
            assignment
                .problems
                .iter()
                .map(|(reason, message)| format!("{reason}: {message}")),
        );
        parts.join(" ")
    };
    allocate(&services, network)
        .into_values()
        .map(describe)
        .collect()
}

#[test]
fn present_addresses_go_before_requests_and_those_before_the_rest() {
    let found = run(&[
        service("", ""),
        service("", "192.0.2.252"),
        service("", "192.0.2.253"),
        service("192.0.2.252", ""),
    ]);
    assert!(found[0].starts_with("PoolExhausted"), "{found:?}");
    assert!(
        found[1].ends_with("its port TCP/80 belongs to Service default/3"),
        "{found:?}"
    );
    assert_eq!(found[2..], ["192.0.2.253", "192.0.2.252"]);
}

#[test]
fn a_refused_request_gets_its_cause_and_no_other_address() {
    for (requested, cause) in [
        ("192.0.2.1", "outside the address pool"),
        ("192.0.2.251", "belongs to node one"),
        ("192.0.2.254", "the machine 02:00:00:00:00:01 answers"),
        ("192.0.2.255", "no host address"),
        ("198.51.100.1", "eth0 (192.0.2.0/24)"),
        ("2001:db8::1", "IP family of the Service"),
        ("web", "one IP address"),
    ] {
        let found = &run(&[service("", requested)])[0];
        assert!(
            found.starts_with(UNAVAILABLE) && found.contains(cause),
            "{found}"
        );
    }
}

#[test]
fn a_conflict_or_a_malformed_request_costs_no_address() {
    let found = run(&[service("192.0.2.254", ""), service("192.0.2.253", "web")]);
    assert!(
        found[0].starts_with("192.0.2.254 AddressUnavailable"),
        "{found:?}"
    );
    assert!(
        found[1].starts_with("192.0.2.253 AddressUnavailable"),
        "{found:?}"
    );
}

#[test]
fn a_duplicate_or_a_nodes_address_is_replaced() {
    for second in ["192.0.2.253", "192.0.2.251", "192.0.2.1"] {
        assert_eq!(
            run(&[service("192.0.2.253", ""), service(second, "")]),
            ["192.0.2.253", "192.0.2.252"]
        );
    }
}

#[test]
fn families_are_those_of_the_service_or_for_a_gateway_those_of_the_pool() {
    let dual = Balancer {
        families: vec!["IPv6".to_owned(), "IPv4".to_owned()],
        ..service("", "192.0.2.253")
    };
    let gateway = |requested| Balancer {
        is_gateway: true,
        ..service("", requested)
    };
    assert_eq!(
        run(&[dual, gateway(""), gateway("2001:db8::9")]),
        [
            "2001:db8::1 192.0.2.253",
            "192.0.2.252 2001:db8::2",
            "2001:db8::9"
        ]
    );
}

#[test]
fn an_address_that_a_gateway_has_freed_returns_to_it_and_goes_to_others_last() {
    let gateway = Balancer {
        is_gateway: true,
        ..service("", "")
    };
    let mut network = network();
    network.last_gateways = [
        ("192.0.2.252".parse().unwrap(), "deleted".to_owned()),
        ("2001:db8::9".parse().unwrap(), "0".to_owned()),
    ]
    .into();
    assert_eq!(
        run_on(&network, &[gateway, service("", "")]),
        ["192.0.2.253 2001:db8::9", "192.0.2.252"]
    );
}

#[test]
fn a_node_that_lists_a_floating_address_does_not_take_it() {
    let mut network = network();
    network.floating.insert("192.0.2.251".parse().unwrap());
    assert_eq!(
        run_on(&network, &[service("192.0.2.251", "")]),
        ["192.0.2.251 AddressUnavailable: Cannot use 192.0.2.251: it belongs to node one"]
    );
    assert_eq!(run_on(&network, &[service("", "")]), ["192.0.2.252"]);
}

fn on_port(port: &str, service: Balancer) -> Balancer {
    Balancer {
        ports: [port.to_owned()].into(),
        ..service
    }
}

#[test]
fn services_that_ask_for_an_address_share_it_on_distinct_ports() {
    let asking = |port| on_port(port, service("", "192.0.2.253"));
    let local = Balancer {
        is_local: true,
        ..asking("TCP/22")
    };
    let found = run(&[
        asking("TCP/53"),
        asking("UDP/53"),
        asking("UDP/53"),
        local,
        on_port("TCP/1", service("", "")),
    ]);
    assert_eq!(found[..2], ["192.0.2.253"; 2]);
    assert!(
        found[2].ends_with("its port UDP/53 belongs to Service default/1"),
        "{found:?}"
    );
    assert!(
        found[3].contains("externalTrafficPolicy Local"),
        "{found:?}"
    );
    assert_eq!(found[4], "192.0.2.252");
}

#[test]
fn a_key_or_the_two_protocols_of_one_server_give_one_address() {
    let keyed = |port| Balancer {
        sharing_key: Some("k".to_owned()),
        ..on_port(port, service("", ""))
    };
    let half = |port| Balancer {
        selector: [("a".to_owned(), "b".to_owned())].into(),
        ..on_port(port, service("", ""))
    };
    let found = run(&[
        keyed("TCP/1"),
        half("TCP/53"),
        keyed("TCP/2"),
        half("UDP/53"),
        half("TCP/54"),
    ]);
    assert_eq!(
        found[..4],
        ["192.0.2.252", "192.0.2.253", "192.0.2.252", "192.0.2.253"]
    );
    assert!(found[4].starts_with("PoolExhausted"), "{found:?}");
}

#[test]
fn a_gateway_lends_the_ports_that_it_cannot_want() {
    let guest = |port| on_port(port, service("192.0.2.253", "192.0.2.253"));
    let gateway = Balancer {
        is_gateway: true,
        ..on_port("TCP/8080", service("192.0.2.253", "192.0.2.253"))
    };
    let found = run(&[
        guest("TCP/22"),
        guest("TCP/443"),
        guest("TCP/8080"),
        gateway,
    ]);
    assert_eq!([&found[0], &found[3]], ["192.0.2.253"; 2]);
    assert!(
        found[1..3]
            .iter()
            .all(|it| it.ends_with("belongs to Service default/3")),
        "{found:?}"
    );
}

#[test]
fn an_older_service_cannot_take_a_shared_address_by_changing_its_port() {
    let mut network = network();
    network.changed.insert(Key {
        namespace: "default".to_owned(),
        name: "0".to_owned(),
    });
    let both = [service("192.0.2.253", ""), service("192.0.2.253", "")];
    assert_eq!(run_on(&network, &both), ["192.0.2.252", "192.0.2.253"]);
}
