use std::net::IpAddr;

use super::Rules;
use crate::network::{Port, Protocol};

fn port(host_port: u16, host_ip: Option<&str>) -> Port {
    Port {
        protocol: Protocol::Tcp,
        container_port: 80,
        host_port,
        host_ip: host_ip.map(|ip| ip.parse().unwrap()),
    }
}

#[test]
fn host_ports_map_to_the_pod_ip_of_their_family() {
    let both: [IpAddr; 2] = ["10.0.0.2".parse().unwrap(), "fd00::2".parse().unwrap()];
    let mut rules = Rules::default();
    rules.add(
        &both,
        &[port(0, None), port(8080, None), port(81, Some("fd99::1"))],
    );
    // The first pod keeps it.
    rules.add(
        &["10.0.0.9".parse().unwrap()],
        &[port(8080, Some("0.0.0.0"))],
    );
    let found: Vec<String> = rules
        .ports
        .iter()
        .map(|((at, protocol, port), (ip, inner))| format!("{at} {protocol}/{port} {ip} {inner}"))
        .collect();
    assert_eq!(
        found,
        [
            "0.0.0.0 6/8080 10.0.0.2 80",
            ":: 6/8080 fd00::2 80",
            "fd99::1 6/81 fd00::2 80",
        ]
    );
}
