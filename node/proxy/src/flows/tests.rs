#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::collections::{BTreeMap, BTreeSet};

use super::*;

#[test]
fn connections_to_endpoints_that_are_gone_are_stale() {
    let endpoint = |text: &str| BTreeSet::from([text.parse().unwrap()]);
    let datagrams: Datagrams = BTreeMap::from([
        (
            (Some("10.96.0.10".parse().unwrap()), 53),
            endpoint("10.244.0.2:5353"),
        ),
        ((Some("10.96.0.11".parse().unwrap()), 53), BTreeSet::new()),
        ((None, 30053), endpoint("10.244.0.2:5353")),
    ]);
    for (destination, server, is_stale) in [
        ("10.96.0.10:53", "10.244.0.2:5353", false),
        ("10.96.0.10:53", "10.244.0.3:5353", true),
        // Created while the Service had no endpoints, so without DNAT.
        ("10.96.0.10:53", "10.96.0.10:53", true),
        ("10.96.0.11:53", "10.244.0.2:5353", true),
        ("10.96.0.10:54", "10.244.0.3:5353", false),
        ("192.0.2.1:30053", "10.244.0.2:5353", false),
        ("192.0.2.1:30053", "10.244.0.9:5353", true),
        ("8.8.8.8:53", "8.8.8.8:53", false),
    ] {
        let client = "10.244.0.9:4000".parse().unwrap();
        let flow = Flow::new(
            UDP,
            client,
            destination.parse().unwrap(),
            server.parse().unwrap(),
        );
        let found = stale(vec![flow], &datagrams);
        assert_eq!(
            !found.is_empty(),
            is_stale,
            "{destination} answered by {server}"
        );
    }
}

#[test]
fn connections_to_a_deleted_service_are_stale() {
    let [client, service, server] = ["10.244.0.9:4000", "10.96.0.10:53", "10.244.0.2:53"]
        .map(|it| it.parse::<std::net::SocketAddr>().unwrap());
    let before = Datagrams::from([((Some(service.ip()), 53), BTreeSet::from([server]))]);
    let flows = || vec![Flow::new(UDP, client, service, server)];
    assert!(stale(flows(), &with_removed(before.clone(), before.clone())).is_empty());
    assert_eq!(
        stale(flows(), &with_removed(Datagrams::new(), before)).len(),
        1
    );
}
