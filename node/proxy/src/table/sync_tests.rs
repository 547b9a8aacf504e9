//! What clients see of the table while it is written.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::net::{Ipv4Addr, UdpSocket};

use harness::netns;
use serde_json::json;

use super::*;
use crate::endpoint::Slice;
use crate::service::Service;

/// The cluster IP of each Service, with its session affinity.
const CLUSTER_IPS: [(&str, &str); 2] = [("10.96.0.1", "None"), ("10.96.0.2", "ClientIP")];
/// Counts the datagrams after DNAT, and drops them before conntrack keeps an entry.
const OBSERVER: &str = "ip route add 10.96.0.0/16 dev lo; nft 'table ip observer {
    counter translated {}
    counter missed {}
    chain output {
        type filter hook output priority -50;
        ip daddr 10.96.0.0/16 counter name missed drop;
        counter name translated drop;
    }
}'";

/// The rules of [`CLUSTER_IPS`], each with two endpoints on this port.
fn rules(port: u16) -> BTreeMap<Owner, ServiceRules> {
    let slice = json!({
        "metadata": {},
        "addressType": "IPv4",
        "ports": [{"port": port, "protocol": "UDP"}],
        "endpoints": [{"addresses": ["127.0.0.2"]}, {"addresses": ["127.0.0.3"]}],
    });
    let slice = Slice::of(serde_json::from_value(slice).unwrap());
    let settings = Settings::default();
    let of_service = |(ip, affinity): (&str, &str)| {
        let ports = json!([{"port": 53, "protocol": "UDP"}]);
        let spec = json!({"clusterIP": ip, "ports": ports, "sessionAffinity": affinity});
        let service = Service::of(serde_json::from_value(json!({"spec": spec})).unwrap());
        let rules = crate::rules::service_rules(ip, &service, [&slice], &settings, false);
        (ip.to_owned(), rules)
    };
    CLUSTER_IPS.map(of_service).into()
}

fn full_sync(state: &mut State) {
    nftables::apply(&state.reset(Settings::default(), rules(5300))).unwrap();
}

fn send_to_all(client: Ipv4Addr) {
    let socket = UdpSocket::bind((client, 0)).unwrap();
    for (ip, _) in CLUSTER_IPS {
        // The observer drops it.
        socket.send_to(b"x", (ip, 53)).unwrap_err();
    }
}

fn counter(name: &str) -> String {
    netns::script(&format!("nft list counter ip observer {name}")).unwrap()
}

/// Sends datagrams from ever new clients while `write` runs again and again, and checks that all were translated.
fn assert_no_gap(write: fn(&mut State, u16)) {
    netns::script(OBSERVER).unwrap();
    let mut state = State::new(false, Settings::default());
    full_sync(&mut state);
    let writer = std::thread::spawn(move || (0..300).for_each(|round| write(&mut state, round)));
    let clients = (0x7f01_0000..0x7fff_0000).map(Ipv4Addr::from_bits).cycle();
    for client in clients.take_while(|_| !writer.is_finished()) {
        send_to_all(client);
    }
    writer.join().unwrap();
    assert!(!counter("translated").contains("packets 0 "));
    let missed = counter("missed");
    assert!(missed.contains("packets 0 "), "{missed}");
}

#[test]
fn a_full_sync_loses_no_packet() {
    if !netns::isolate().unwrap() {
        return;
    }
    assert_no_gap(|state, _| full_sync(state));
}

#[test]
fn a_change_of_endpoints_loses_no_packet() {
    if !netns::isolate().unwrap() {
        return;
    }
    assert_no_gap(|state, round| nftables::apply(&state.change(rules(6000 + round))).unwrap());
}

#[test]
fn a_restart_keeps_session_affinity() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script(OBSERVER).unwrap();
    full_sync(&mut State::new(false, Settings::default()));
    send_to_all(Ipv4Addr::new(127, 0, 0, 77));
    full_sync(&mut State::new(false, Settings::default()));
    let table = netns::script("nft list table ip kube-proxy").unwrap();
    assert!(table.contains("127.0.0.77"), "{table}");
}
