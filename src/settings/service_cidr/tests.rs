use std::fs;

use super::{Route, ServiceCidr};
use crate::data_dir::lifecycle::{self, State};

#[test]
fn a_cluster_keeps_the_cidr_of_its_first_start() {
    let directory = tempfile::tempdir().unwrap();
    let resolve = |flag: Option<&str>| {
        ServiceCidr::choose(directory.path(), flag.map(|it| it.parse().unwrap()))?
            .settle(directory.path())?;
        ServiceCidr::read(directory.path())
            .map(|it| format!("{it} {} {}", it.api_server(), it.dns()))
    };
    assert_eq!(resolve(None).unwrap(), "10.96.0.0/12 10.96.0.1 10.96.0.10");
    let own = "172.30.0.0/16 172.30.0.1 172.30.0.10";
    assert_eq!(resolve(Some("172.30.0.0/16")).unwrap(), own);
    lifecycle::record(directory.path(), State::Server).unwrap();
    fs::write(directory.path().join("pki/ca.crt"), "").unwrap();
    assert_eq!(resolve(None).unwrap(), own);
    assert_eq!(resolve(Some("172.30.0.0/16")).unwrap(), own);
    let error = resolve(Some("10.96.0.0/12")).unwrap_err().to_string();
    assert!(
        error.contains("is 172.30.0.0/16 and cannot be changed"),
        "{error}"
    );
}

#[test]
fn unusable_cidrs_are_refused() {
    for text in ["10.0.0.0/8", "10.96.0.0/29", "fd00::/16", "x"] {
        assert!(text.parse::<ServiceCidr>().is_err(), "{text}");
    }
}

#[test]
fn networks_clash_and_default_routes_do_not() {
    let route = |network: &str| Route {
        network: network.parse().unwrap(),
        interface: "eth0".to_owned(),
        has_gateway: false,
    };
    let routes = [
        "0.0.0.0/0",
        "0.0.0.0/1",
        "10.0.0.0/8",
        "10.100.0.0/24",
        "10.112.0.0/24",
    ];
    let cidr: ServiceCidr = "10.96.0.0/12".parse().unwrap();
    let routes = routes.map(route);
    assert_eq!(cidr.clashes(&routes), [&routes[2], &routes[3]]);
}
