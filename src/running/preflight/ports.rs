//! The check of the TCP ports that a server and a node listen on.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::time::{Duration, Instant};

use addons::host_ports::sockets::{listeners, ports_of, program};

use super::{Check, Subject};
use crate::state::data_dir::membership::Membership;

/// How long a start waits for the ports of a kubelet that is about to exit, as the kubelet itself does.
const KUBELET_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// A listener that Pintle will open.
struct Port {
    address: SocketAddr,
    role: &'static str,
    flag: &'static str,
}

pub(super) fn check(subject: &Subject<'_>) -> Vec<Check> {
    if let Some(pid) = subject.process {
        let ports = if subject.is_starting {
            BTreeSet::new()
        } else {
            ports_of(pid, &listeners())
        };
        return vec![Check::ok(
            "ports",
            format!("process {pid} listens on {}", list(ports)),
        )];
    }
    let (ports, began) = (wanted(subject), Instant::now());
    let mut checks = Vec::new();
    for Port {
        address,
        role,
        flag,
    } in &ports
    {
        let waits = subject.is_starting && *role == "kubelet" && checks.is_empty();
        let is_taken = |error: &io::Error| error.kind() == io::ErrorKind::AddrInUse;
        let mut bound = TcpListener::bind(address);
        while waits && bound.as_ref().is_err_and(is_taken) && began.elapsed() < KUBELET_TIMEOUT {
            std::thread::sleep(RETRY_INTERVAL);
            bound = TcpListener::bind(address);
        }
        let problem = match bound {
            Ok(_) => continue,
            Err(error) if is_taken(&error) => format!(
                "address already in use by {}; stop that, or",
                owner(address.port())
            ),
            Err(error) => format!("{error}; check the address, or"),
        };
        let message = format!(
            "the {role} cannot listen on {address}: {problem} choose another port with {flag}"
        );
        checks.push(Check::fatal("ports", message));
    }
    if checks.is_empty() {
        let free = ports.iter().map(|port| port.address.port()).collect();
        checks.push(Check::ok("ports", format!("free: {}", list(free))));
    }
    checks
}

fn wanted(subject: &Subject<'_>) -> Vec<Port> {
    let (up, mut ports) = (subject.up, Vec::new());
    let mut add = |ip: IpAddr, port: u16, role, flag| {
        if port != 0 {
            let address = SocketAddr::new(ip, port);
            ports.push(Port {
                address,
                role,
                flag,
            });
        }
    };
    if subject.is_server {
        let peer = Membership::read(&up.data_dir).ok().and_then(|it| it.peer);
        add(
            up.listens_at(peer.as_ref()),
            up.server.api_port,
            "API server",
            "--api-port",
        );
        add(LOOPBACK, up.server.store_port, "store", "--store-port");
        // The address of the last start may be gone, and is detected again.
        if let Some(peer) = peer.filter(|peer| crate::host::machine::is_assigned(peer.address.ip()))
        {
            let port = up
                .server
                .peer_port
                .unwrap_or(up.server.store_port.wrapping_add(1));
            add(peer.address.ip(), port, "store", "--peer-port");
        }
    }
    if let Some(kubelet) = subject
        .has_node()
        .then(|| up.node.roles.kubelet(Vec::new()))
        .and_then(Result::ok)
    {
        add(
            kubelet.address,
            kubelet.port,
            "kubelet",
            "--kubelet-arg port=N",
        );
        add(
            LOOPBACK,
            kubelet.healthz_port,
            "kubelet",
            "--kubelet-arg healthz-port=N",
        );
    }
    ports
}

/// The process that listens on a port, as far as this one may see.
fn owner(port: u16) -> String {
    let found = program(port, &listeners());
    found.map_or("another process".to_owned(), |(pid, name)| {
        format!("{name} (process {pid})")
    })
}

fn list(ports: BTreeSet<u16>) -> String {
    let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
    if ports.is_empty() {
        "none".to_owned()
    } else {
        ports.join(", ")
    }
}
