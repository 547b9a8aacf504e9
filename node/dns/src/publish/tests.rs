#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use super::*;

#[test]
fn only_former_slices_of_this_machine_are_deleted() {
    let dns = |node: &str, address: &str| Dns {
        listen: address.parse().unwrap(),
        zone: "cluster.local".to_owned(),
        cluster_ip: "10.96.0.10".parse().unwrap(),
        node: node.to_owned(),
        resolv_conf: "/etc/resolv.conf".into(),
    };
    let ports = |udp| Ports { udp, tcp: 53 };
    let own = slice(&dns("new", "192.0.2.1:0"), ports(53));
    let mut foreign = slice(&dns("x", "192.0.2.1:0"), ports(53));
    foreign["metadata"]["labels"]["endpointslice.kubernetes.io/managed-by"] = json!("somebody");
    for (other, goes) in [
        (own.clone(), false),
        (slice(&dns("old", "192.0.2.1:0"), ports(4000)), true),
        (slice(&dns("old", "192.0.2.2:0"), ports(53)), false),
        (foreign, false),
    ] {
        assert_eq!(is_former(&other, &own), goes, "{other}");
    }
}
