#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::io::{Read, Write};
use std::net::{IpAddr, TcpListener, TcpStream};
use std::time::Duration;

use harness::{eventually, netns};
use nftables::Verdict;
use serde_json::json;

use super::*;
use crate::endpoint::Slice;
use crate::service::Service;

fn service_rules(chain: &str, target: &str) -> ServiceRules {
    let ip: IpAddr = "10.96.0.1".parse().unwrap();
    let key = (ip, 6_u8, 80_u16).into();
    let verdict = Verdict::Goto(chain.to_owned());
    ServiceRules {
        chains: BTreeMap::from([(
            chain.to_owned(),
            vec![Rule::new().dnat(target.parse().unwrap())],
        )]),
        entries: BTreeMap::from([(
            Entry {
                map: Map::ServiceIps,
                key,
            },
            Some(verdict.into()),
        )]),
        ..ServiceRules::default()
    }
}

fn change(state: &mut State, rules_by_service: &[(&str, ServiceRules)]) -> Vec<String> {
    let rules_by_service = rules_by_service
        .iter()
        .map(|(owner, service_rules)| ((*owner).to_owned(), service_rules.clone()));
    let batch = state.change(rules_by_service.collect());
    let short = |object: &str| object.replace(" of table kube-proxy", "");
    batch.objects().map(short).collect()
}

const ELEMENT: &str = "elements of set service-ips from 0a6000010600000000500000";

#[test]
fn a_change_touches_only_its_service() {
    let mut state = State::new(false, Settings::default());
    state.reset(Settings::default(), BTreeMap::new());
    let (a, b) = (
        service_rules("a", "10.0.0.1:1"),
        service_rules("a", "10.0.0.2:1"),
    );
    assert_eq!(
        change(&mut state, &[("a", a.clone())]),
        ["chain a", "rule in chain a", ELEMENT]
    );
    assert_eq!(
        change(&mut state, &[("a", a.clone())]),
        Vec::<String>::new()
    );
    assert_eq!(
        change(&mut state, &[("a", b)]),
        ["rules of chain a", "rule in chain a"]
    );
    assert_eq!(
        change(&mut state, &[("a", ServiceRules::default())]),
        [ELEMENT, "rules of chain a"]
    );
    // The chain still exists, and is reused.
    assert_eq!(
        change(&mut state, &[("a", a)]),
        ["rule in chain a", ELEMENT]
    );
    assert!(!state.has_retired());
}

#[test]
fn empty_chains_are_deleted_later() {
    let mut state = State::new(false, Settings::default());
    change(&mut state, &[("a", service_rules("a", "10.0.0.1:1"))]);
    change(&mut state, &[("a", ServiceRules::default())]);
    assert!(state.has_retired());
    assert_eq!(state.sweep().len(), 2);
    assert!(state.sweep().is_empty());
}

#[test]
fn the_first_service_wins_a_contested_address() {
    let mut state = State::new(false, Settings::default());
    change(&mut state, &[("b", service_rules("b", "10.0.0.1:1"))]);
    // From b to a, and back when a is gone.
    let taken = change(&mut state, &[("a", service_rules("a", "10.0.0.2:1"))]);
    assert_eq!(taken, ["chain a", "rule in chain a", ELEMENT, ELEMENT]);
    assert_eq!(
        change(&mut state, &[("c", service_rules("c", "10.0.0.3:1"))]),
        ["chain c", "rule in chain c"]
    );
    assert_eq!(
        change(&mut state, &[("a", ServiceRules::default())]),
        [ELEMENT, ELEMENT, "rules of chain a"]
    );
}

/// Connections within one machine, whose programs are the endpoints.
#[test]
fn ipv6_has_the_same_rules() {
    if !netns::isolate().unwrap() {
        return;
    }
    let lines = "ip address add fd01::1/128 dev lo; ip address add fd01::2/128 dev lo
                 ip -6 route add fd00::/64 dev lo";
    netns::script(lines).unwrap();
    let servers = ["fd01::1", "fd01::2"].map(|ip| {
        let listener = TcpListener::bind((ip.parse::<IpAddr>().unwrap(), 0)).unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            while let Ok((mut stream, _)) = listener.accept() {
                let _ = write!(stream, "{ip}");
            }
        });
        address
    });
    let endpoints = servers.map(|server| {
        json!({"metadata": {}, "addressType": "IPv6", "ports": [{"port": server.port()}],
               "endpoints": [{"addresses": [server.ip()]}]})
    });
    let slices = endpoints.map(|one| Slice::of(serde_json::from_value(one).unwrap()));
    let settings = Settings {
        pods: vec!["fd02::/64".parse().unwrap()],
        ..Settings::default()
    };
    let mut state = State::new(true, settings.clone());
    let rules_by_service = [("fd00::1", "None"), ("fd00::2", "ClientIP")].map(|(ip, affinity)| {
        let object = json!({"spec": {"clusterIP": ip, "ports": [{"port": 80}], "sessionAffinity": affinity}});
        let service = Service::of(serde_json::from_value(object).unwrap());
        (ip.to_owned(), crate::rules::service_rules(ip, &service, &slices, &settings, true))
    });
    nftables::apply(&state.reset(settings, rules_by_service)).unwrap();
    let fetch = |target: &str| {
        let mut text = String::new();
        let stream = TcpStream::connect(target);
        stream.unwrap().read_to_string(&mut text).unwrap();
        text
    };
    let both = eventually(Duration::from_secs(20), || {
        fetch("[fd00::1]:80") == "fd01::1"
    }) && eventually(Duration::from_secs(20), || {
        fetch("[fd00::1]:80") == "fd01::2"
    });
    assert!(both);
    let kept = fetch("[fd00::2]:80");
    for _ in 0..20 {
        assert_eq!(fetch("[fd00::2]:80"), kept);
    }
    assert!(TcpStream::connect("[fd00::1]:81").is_err());
    // `nft` can list the rules.
    assert!(
        netns::script("nft list ruleset")
            .unwrap()
            .contains("dnat ip6 to")
    );
}

#[test]
fn a_segment_that_conntrack_has_forgotten_does_not_leave_with_a_cluster_ip() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script("ip route add 10.96.0.0/16 dev lo").unwrap();
    let object = json!({"spec": {"clusterIP": "10.96.0.1", "ports": [{"port": 80}]}});
    let service = Service::of(serde_json::from_value(object).unwrap());
    let settings = Settings::default();
    let slices: [Slice; 0] = [];
    let rules = crate::rules::service_rules("a", &service, &slices, &settings, false);
    let mut state = State::new(false, settings.clone());
    nftables::apply(&state.reset(settings, [("a".to_owned(), rules)])).unwrap();

    let send_to = |address| crate::testing::send_last_segment([127, 0, 0, 1], address);
    assert_eq!(send_to([10, 96, 0, 1]), Err(rustix::io::Errno::PERM));
    assert_eq!(send_to([10, 96, 0, 2]), Ok(()));
}
