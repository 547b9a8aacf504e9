#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::net::IpAddr;

use super::{parse, resolve};

#[test]
fn primary_is_the_first_node_ip_of_each_family() {
    let node_ips: [IpAddr; 4] =
        ["192.0.2.1", "192.0.2.2", "fd00::1", "fd00::2"].map(|it| it.parse().unwrap());
    for (item, expected) in [
        ("primary", [true, false, true, false]),
        ("192.0.2.2/32", [false, true, false, false]),
    ] {
        let networks = resolve(&[parse(item).unwrap()], &node_ips);
        let open = node_ips.map(|ip| networks.iter().any(|it| it.contains(ip)));
        assert_eq!(open, expected, "{item}");
    }
    assert!(resolve(&[], &node_ips).is_empty());
}
