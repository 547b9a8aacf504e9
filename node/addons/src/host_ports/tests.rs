use std::net::TcpListener;

use super::*;

const BALANCER: Claimant<'_> = Claimant::LoadBalancer("shop/web");

/// Claims a port that is free.
fn claim(ports: &HostPorts, port: &str, claimant: Claimant<'_>) -> Result<(), String> {
    let claimed = ports.claim(port, claimant, || Ok(()));
    claimed.map_err(|error| error.to_string())
}

fn restored(has_gateway: bool) -> HostPorts {
    // As release 0.1.1 has written them.
    let taken = "Address already in use (os error 98)";
    let reports = [
        (
            GATEWAY_ANNOTATION,
            format!(r#"{{"80": "", "443": "{taken}"}}"#),
        ),
        (
            LOAD_BALANCER_ANNOTATION,
            format!(r#"{{"TCP/22": "{taken}", "TCP/80": "{taken}", "TCP/443": ""}}"#),
        ),
    ];
    let node = NodeInfo {
        reports: reports.map(|(key, text)| (key.to_owned(), text)).into(),
        ..NodeInfo::default()
    };
    let ports = HostPorts::recorded();
    ports.load(&node, has_gateway);
    ports
}

fn end_grace_periods(ports: &HostPorts) {
    for owner in ports.owners.lock().values_mut() {
        if let Owner::Program { until, .. } = owner {
            *until = Instant::now();
        }
    }
}

#[test]
fn after_a_restart_each_port_is_its_owners_until_that_releases_it() {
    let ports = restored(true);
    assert!(
        claim(&ports, "TCP/80", BALANCER)
            .unwrap_err()
            .contains("built-in gateway")
    );
    assert!(claim(&ports, "TCP/443", Claimant::Gateway).is_err());
    assert!(claim(&ports, "TCP/22", BALANCER).is_err());
    assert_eq!(claim(&ports, "TCP/80", Claimant::Gateway), Ok(()));
    assert_eq!(claim(&ports, "TCP/443", BALANCER), Ok(()));
    ports.retain(Claimant::Gateway, |_| false);
    assert_eq!(claim(&ports, "TCP/80", BALANCER), Ok(()));
    let error = claim(&ports, "TCP/443", Claimant::Gateway).unwrap_err();
    assert!(error.ends_with("LoadBalancer Service shop/web"), "{error}");
}

#[test]
fn a_former_server_has_no_ports_of_a_gateway() {
    let ports = restored(false);
    end_grace_periods(&ports);
    assert_eq!(claim(&ports, "TCP/80", BALANCER), Ok(()));
}

#[test]
fn a_program_keeps_its_port_while_it_restarts() {
    let (ports, program) = (
        HostPorts::default(),
        TcpListener::bind("127.0.0.1:0").unwrap(),
    );
    let address = program.local_addr().unwrap();
    let port = format!("TCP/{}", address.port());
    let error = ports
        .claim(&port, BALANCER, || TcpListener::bind(address))
        .unwrap_err();
    assert!(
        error.to_string().contains("by the program addons"),
        "{error}"
    );
    drop(program);
    for claimant in [BALANCER, Claimant::Gateway] {
        assert_eq!(claim(&ports, &port, claimant), Err(error.to_string()));
    }
    end_grace_periods(&ports);
    assert_eq!(claim(&ports, &port, BALANCER), Ok(()));
}
