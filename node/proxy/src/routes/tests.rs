#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use harness::netns;
use serde_json::json;

use super::*;
use crate::netlink::needs_blocking_thread;

#[test]
fn pod_cidrs_are_routed_via_their_nodes() {
    let node = |cidrs: &[&str], addresses: &[&str]| {
        let addresses: Vec<_> = addresses
            .iter()
            .map(|address| json!({"type": "InternalIP", "address": address}))
            .collect();
        let object = json!({"spec": {"podCIDRs": cidrs}, "status": {"addresses": addresses}});
        NodeNetwork::of(serde_json::from_value(object).unwrap())
    };
    let nodes = [
        ("own", node(&["10.244.0.0/24"], &["192.0.2.1"])),
        (
            "both",
            node(
                &["10.244.1.0/24", "fd00:1::/64"],
                &["192.0.2.2", "2001:db8::2"],
            ),
        ),
        (
            "four",
            node(&["10.244.2.0/24", "fd00:2::/64"], &["192.0.2.3"]),
        ),
        ("new", node(&[], &["192.0.2.4"])),
    ]
    .map(|(name, home)| {
        (
            Key {
                namespace: String::new(),
                name: name.to_owned(),
            },
            home,
        )
    });
    let (routes, _) = wanted("own", &[], nodes.iter().map(|(key, home)| (key, home)));
    let text: Vec<String> = routes
        .iter()
        .map(|(to, via)| format!("{to} {via}"))
        .collect();
    assert_eq!(
        text,
        [
            "10.244.1.0/24 192.0.2.2",
            "10.244.2.0/24 192.0.2.3",
            "fd00:1::/64 2001:db8::2"
        ]
    );
    // IPv6 pods of a node without an IPv6 address are reached over IPv4, in both directions.
    let (both, four) = (&nodes[1].1, &nodes[2].1);
    assert_eq!(four.via(true, Some(both)), four.address(false));
    assert_eq!(both.via(true, Some(four)), both.address(false));
}

#[test]
fn pod_cidrs_outside_the_cluster_or_of_another_node_get_no_route() {
    // The oldest first, which is not the order of their names.
    let nodes = [
        ("z", "10.244.1.0/24"),
        ("same", "10.244.1.0/24"),
        ("inside", "10.244.1.128/25"),
        ("around", "10.244.0.0/16"),
        ("before-own", "10.244.4.0/23"),
        ("outside", "198.51.100.0/24"),
        ("all", "0.0.0.0/0"),
        ("next", "10.244.2.0/24"),
        ("own", "10.244.5.0/24"),
    ];
    let node = |(age, (name, pods)): (i64, (&str, &str))| {
        let key = Key {
            name: name.to_owned(),
            ..Key::default()
        };
        let network = NodeNetwork {
            addresses: vec![format!("192.0.2.{age}").parse().unwrap()],
            pods: vec![pods.parse().unwrap()],
            created: jiff::Timestamp::from_second(age).ok(),
        };
        (key, network)
    };
    let nodes: BTreeMap<_, _> = (1..).zip(nodes).map(node).collect();
    let (routes, conflicts) = wanted("own", &["10.244.0.0/16".parse().unwrap()], nodes.iter());
    let routes: Vec<String> = routes
        .iter()
        .map(|(to, via)| format!("{to} {via}"))
        .collect();
    assert_eq!(
        routes,
        ["10.244.1.0/24 192.0.2.1", "10.244.2.0/24 192.0.2.8"]
    );
    let names: Vec<&str> = conflicts.iter().map(|it| it.0.as_str()).collect();
    assert_eq!(
        names,
        ["all", "around", "before-own", "inside", "outside", "same"]
    );
}

#[test]
fn netlink_calls_leave_the_async_threads() {
    if !netns::isolate().unwrap() {
        return;
    }
    assert!(needs_blocking_thread(filter::sync(false, None, &mut None)));
    assert!(needs_blocking_thread(peers()));
}

#[test]
fn the_kernel_has_our_routes_and_keeps_others() {
    if !netns::isolate().unwrap() {
        return;
    }
    let lines =
        "ip link add eth0 type veth peer name eth1; ip link set eth0 up; ip link set eth1 up
                 ip address add 192.0.2.1/24 dev eth0; ip route add 10.9.0.0/24 via 192.0.2.9";
    netns::script(lines).unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let set = |routes: &[(&str, &str)]| {
        let parsed = routes
            .iter()
            .map(|(to, via)| (to.parse().unwrap(), via.parse().unwrap()));
        let topology = Topology {
            routes: parsed.collect(),
            own: None,
        };
        let done = runtime.block_on(Kernel::default().set(&topology));
        let there = netns::script("ip route show proto 80").unwrap();
        let there = there.lines().map(|line| line.trim().to_owned());
        (
            done.map_err(|error| error.to_string()),
            there.collect::<Vec<_>>(),
        )
    };
    let (a, b) = (
        "10.244.1.0/24 via 192.0.2.2 dev eth0",
        "10.244.2.0/24 via 192.0.2.3 dev eth0",
    );
    let both = [
        ("10.244.1.0/24", "192.0.2.2"),
        ("10.244.2.0/24", "192.0.2.3"),
    ];
    assert_eq!(set(&both), (Ok(()), vec![a.to_owned(), b.to_owned()]));
    assert_eq!(set(&both[..1]), (Ok(()), vec![a.to_owned()]));
    // One node cannot be reached; the others still are, by their new addresses.
    let (done, there) = set(&[
        ("10.244.0.0/24", "203.0.113.1"),
        ("10.244.1.0/24", "192.0.2.3"),
    ]);
    assert!(
        done.unwrap_err()
            .starts_with("failed to add route to 10.244.0.0/24 via 203.0.113.1: ")
    );
    assert_eq!(there, ["10.244.1.0/24 via 192.0.2.3 dev eth0"]);
    assert_eq!(set(&[]), (Ok(()), vec![]));
    assert!(
        netns::script("ip route")
            .unwrap()
            .contains("10.9.0.0/24 via 192.0.2.9")
    );
}

#[test]
fn the_routes_from_the_feed_equal_those_from_watches() {
    feedsim::compare(|client| {
        let nodes = feedsim::follow_nodes(client, NodeNetwork::of);
        move || Topology::of(feedsim::NODES[0], &[], &nodes)
    });
}
