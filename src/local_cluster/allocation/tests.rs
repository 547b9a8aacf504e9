use super::*;

fn route(network: &str, interface: &str) -> Route {
    Route {
        network: network.parse().unwrap(),
        interface: interface.to_owned(),
        has_gateway: false,
    }
}

fn choose(routes: &[Route], arguments: &[&str], wanted: Option<&str>) -> String {
    let taken = Taken {
        clusters: &[],
        routes,
        arguments: &Vec::from_iter(arguments.iter().map(|it| (*it).to_owned())),
    };
    let chosen = taken.subnet(wanted.map(|it| it.parse().unwrap()));
    chosen.map_or_else(|error| error.to_string(), |it| it.to_string())
}

#[test]
fn a_subnet_avoids_the_networks_of_the_host_and_of_the_cluster() {
    let default = route("0.0.0.0/0", "eth0");
    assert_eq!(choose(&[default], &[], None), "10.213.1.0/24");
    let vpn = [route("10.0.0.0/8", "tun0")];
    assert_eq!(choose(&vpn, &[], None), "172.27.1.0/24");
    let pods = ["--cluster-cidr", "10.213.0.0/16"];
    assert_eq!(choose(&[], &pods, None), "172.27.1.0/24");
    let dual = ["--cluster-cidr=10.7.0.0/16,fd7c:91e5:ad5::/48"];
    assert_eq!(choose(&[], &dual, None), "172.27.1.0/24");

    let office = [route("10.1.1.128/25", "tun0")];
    assert!(choose(&office, &[], Some("10.1.1.0/24")).contains("10.1.1.128/25 on tun0"));
    assert!(choose(&[], &[], Some("10.100.0.0/24")).contains("--service-cidr 10.96.0.0/12"));
    let moved = ["--service-cidr=10.7.0.0/16"];
    assert_eq!(choose(&[], &moved, Some("10.100.0.0/24")), "10.100.0.0/24");
}

#[test]
fn clusters_share_a_pool_until_a_vpn_covers_it() {
    let other = [route("10.50.1.0/24", BRIDGE)];
    assert_eq!(choose(&other, &[], None), "10.50.2.0/24");
    assert_eq!(choose(&other, &[], Some("10.51.1.0/24")), "10.51.1.0/24");
    let covered = [route("10.50.1.0/24", BRIDGE), route("10.0.0.0/8", "tun0")];
    assert_eq!(choose(&covered, &[], None), "172.27.1.0/24");
}

#[test]
fn a_vpn_with_all_private_networks_leaves_a_subnet() {
    let networks = [
        "0.0.0.0/1",
        "10.0.0.0/8",
        "172.16.0.0/12",
        "192.168.0.0/16",
        "10.213.1.9/32",
    ];
    let vpn = networks.map(|it| route(it, "tun0"));
    assert_eq!(choose(&vpn, &[], None), "10.213.2.0/24");
    assert_eq!(choose(&vpn, &[], Some("10.1.1.0/24")), "10.1.1.0/24");
}

#[test]
fn ports_of_one_cluster_are_distinct_and_lead_to_its_nodes() {
    let is_valid = |ports: &str| {
        let mut spec = Spec::new("10.213.1.0/24".parse().unwrap(), 6451);
        spec.add_node(true).unwrap();
        spec.published = ports.split(' ').map(|it| it.parse().unwrap()).collect();
        check_ports(&spec).is_ok()
    };
    assert!(is_valid("53 53/udp 0.0.0.0:80:80 [::1]:80:80@server-1"));
    for ports in [
        "80:80 80:81",
        "80 0.0.0.0:80:80",
        "[::]:80:80 80",
        "6451",
        "80@node-1",
    ] {
        assert!(!is_valid(ports), "{ports}");
    }
}

#[test]
fn published_ports_are_on_loopback_unless_an_address_is_given() {
    for (text, shown) in [
        ("53/udp@node-1", "127.0.0.1:53:53/udp@node-1"),
        ("80/tcp", "127.0.0.1:80:80"),
        ("80", "127.0.0.1:80:80"),
        ("8080:80", "127.0.0.1:8080:80"),
        ("0.0.0.0:8080:80", "0.0.0.0:8080:80"),
        ("[::1]:8080:80", "[::1]:8080:80"),
    ] {
        assert_eq!(text.parse::<Published>().unwrap().to_string(), shown);
    }
    for text in [
        "",
        "0:80",
        "80:0",
        "70000:80",
        "53:53/sctp",
        "80@",
        "127.0.0.1:80",
    ] {
        assert!(text.parse::<Published>().is_err(), "{text}");
    }
}
