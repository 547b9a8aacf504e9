use super::{Route, ServiceCidr};

#[test]
fn the_api_server_and_dns_are_in_the_primary_range() {
    for (text, expected) in [
        ("10.96.0.0/12", "10.96.0.1 10.96.0.10"),
        ("fd00::/112,10.96.0.0/12", "fd00::1 fd00::a"),
    ] {
        let cidr: ServiceCidr = text.parse().unwrap();
        assert_eq!(format!("{} {}", cidr.api_server(), cidr.dns()), expected);
    }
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
