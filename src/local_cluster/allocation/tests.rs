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

    assert!(choose(&vpn, &[], Some("10.1.1.0/24")).contains("10.0.0.0/8 on tun0"));
    assert!(choose(&[], &[], Some("10.100.0.0/24")).contains("--service-cidr 10.96.0.0/12"));
    let moved = ["--service-cidr=10.7.0.0/16"];
    assert_eq!(choose(&[], &moved, Some("10.100.0.0/24")), "10.100.0.0/24");
}

#[test]
fn clusters_share_a_pool() {
    let other = [route("10.50.1.0/24", BRIDGE)];
    assert_eq!(choose(&other, &[], None), "10.50.2.0/24");
    assert!(choose(&other, &[], Some("10.51.1.0/24")).contains("outside 10.50.0.0/16"));
}

#[test]
fn published_ports_are_on_loopback_unless_an_address_is_given() {
    for (text, shown) in [
        ("80", "127.0.0.1:80:80"),
        ("8080:80", "127.0.0.1:8080:80"),
        ("0.0.0.0:8080:80", "0.0.0.0:8080:80"),
        ("[::1]:8080:80", "[::1]:8080:80"),
    ] {
        assert_eq!(text.parse::<Published>().unwrap().to_string(), shown);
    }
    for text in ["", "0:80", "80:0", "70000:80", "53:53/udp", "127.0.0.1:80"] {
        assert!(text.parse::<Published>().is_err(), "{text}");
    }
}
