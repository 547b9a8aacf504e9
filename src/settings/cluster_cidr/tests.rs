use std::fs;
use std::path::Path;

use super::{ClusterCidr, ClusterCidrFlags, Route, parse_network};
use crate::data_dir::lifecycle::{self, State};

/// Routes as `NETWORK INTERFACE [via]`.
fn routes(lines: &[&str]) -> Vec<Route> {
    let route = |line: &&str| {
        let words: Vec<&str> = line.split(' ').collect();
        Route {
            network: words[0].parse().unwrap(),
            interface: words[1].to_owned(),
            has_gateway: words.len() > 2,
        }
    };
    lines.iter().map(route).collect()
}

fn settle(data_dir: &Path, cidr: Option<&str>, mask: Option<u8>, host: &[&str]) -> String {
    let flags = ClusterCidrFlags {
        cluster_cidr: cidr.map(|text| parse_network(text).unwrap()),
        node_cidr_mask_size: mask,
    };
    match flags.choose(data_dir, "10.96.0.0/12".parse().unwrap(), &routes(host)) {
        Ok(chosen) => flags.settle(data_dir, chosen).unwrap(),
        Err(error) => return error.to_string(),
    }
    let recorded = ClusterCidr::read(data_dir).unwrap();
    format!("{recorded} for {}", recorded.max_nodes())
}

fn make_cluster(data_dir: &Path) {
    lifecycle::record(data_dir, State::Server).unwrap();
    fs::create_dir_all(data_dir.join("pki")).unwrap();
    fs::write(data_dir.join("pki/ca.crt"), "").unwrap();
}

#[test]
fn a_cluster_keeps_its_cidr_and_may_change_the_mask_size() {
    let directory = tempfile::tempdir().unwrap();
    let settle = |cidr, mask| settle(directory.path(), cidr, mask, &[]);
    assert!(settle(Some("10.0.0.0/8"), None).contains("overlaps the pod CIDR 10.0.0.0/8"));
    assert!(settle(Some("10.32.0.0/20"), Some(16)).contains("from 20 to 28"));
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    assert_eq!(settle(Some("10.32.0.0/12"), None), "10.32.0.0/12 for 4096");
    make_cluster(directory.path());
    assert_eq!(settle(None, Some(25)), "10.32.0.0/12 for 8192");
    assert_eq!(settle(None, None), "10.32.0.0/12 for 8192");
    assert!(settle(Some("10.244.0.0/16"), None).contains("is 10.32.0.0/12 and cannot be changed"));
}

#[test]
fn only_a_new_cluster_avoids_the_hosts_networks() {
    for (host, expected) in [
        (&["0.0.0.0/0 eth0 via", "0.0.0.0/1 tun0 via"][..], "10.244"),
        (&["10.244.0.0/24 eth0"], "10.245"),
        (&["10.244.7.0/24 tun0 via", "10.245.0.0/16 eth1"], "10.246"),
        (&["10.0.0.0/8 tun0 via"], "172.31"),
        (
            &["10.244.0.0/24 pintle0", "10.244.1.0/24 eth0 via"],
            "10.244",
        ),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let chosen = settle(directory.path(), None, None, host);
        assert_eq!(chosen, format!("{expected}.0.0/16 for 256"), "{host:?}");
    }
    let directory = tempfile::tempdir().unwrap();
    make_cluster(directory.path());
    let chosen = settle(directory.path(), None, None, &["10.244.0.0/24 eth0"]);
    assert_eq!(chosen, "10.244.0.0/16 for 256");
}

#[test]
fn unusable_cidrs_are_refused() {
    for text in ["10.0.0.0/7", "10.1.0.0/25", "fd00::/16", "127.0.0.0/8", "x"] {
        assert!(parse_network(text).is_err(), "{text}");
    }
}
