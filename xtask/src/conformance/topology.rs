//! The machines of the cluster under test, and the links between them. Addresses are from the ranges that are reserved
//! for documentation.
//!
//! ```text
//! --ha:  node1, node2, node4 ── 192.0.2.0/24 ── router ── 198.51.100.0/24 ── node3, node5
//! ```

use std::net::Ipv4Addr;

use crate::netns::Namespace;
use crate::run_quietly;

const SUBNETS: [[u8; 3]; 2] = [[192, 0, 2], [198, 51, 100]];
/// The last byte of a subnet's gateway. A pair has none, and uses the route only to detect its own addresses.
const GATEWAY: u8 = 254;

/// The shape of the cluster.
#[derive(Clone, Copy)]
pub(super) enum Topology {
    /// A server and a node on one link.
    Pair,
    /// Three servers and two nodes on two subnets.
    HighlyAvailable,
}

/// How a machine becomes part of the cluster. All of them run pods.
#[derive(Clone, Copy)]
pub(super) enum Role {
    First,
    Server,
    Node,
    /// Works with releases that have no tokens.
    NodeByKubeconfig,
}

#[derive(Clone, Copy)]
pub(super) struct Machine {
    pub(super) name: &'static str,
    pub(super) role: Role,
    pub(super) address: Ipv4Addr,
    subnet: usize,
}

impl Topology {
    /// In the order of their start.
    pub(super) fn machines(self) -> Vec<Machine> {
        let machines: &[(&str, Role, usize)] = match self {
            Self::Pair => &[
                ("node1", Role::First, 0),
                ("node2", Role::NodeByKubeconfig, 0),
            ],
            Self::HighlyAvailable => &[
                ("node1", Role::First, 0),
                ("node2", Role::Server, 0),
                ("node3", Role::Server, 1),
                ("node4", Role::Node, 0),
                ("node5", Role::Node, 1),
            ],
        };
        let numbered = machines.iter().zip(1..);
        let machines = numbered.map(|(&(name, role, subnet), host)| Machine {
            name,
            role,
            address: address(subnet, host),
            subnet,
        });
        machines.collect()
    }

    /// Links the namespaces of [`Topology::machines`], and returns that of the router, if there is one.
    pub(super) fn connect(self, namespaces: &[&Namespace]) -> anyhow::Result<Option<Namespace>> {
        let machines = self.machines();
        let router = match self {
            Self::Pair => {
                let peer = namespaces[1].name();
                namespaces[0].ip(&format!(
                    "link add eth0 type veth peer name eth0 netns {peer}"
                ))?;
                None
            }
            Self::HighlyAvailable => Some(router(&machines, namespaces)?),
        };
        for (machine, namespace) in machines.iter().zip(namespaces) {
            namespace.ip(&format!("address add {}/24 dev eth0", machine.address))?;
            namespace.ip("link set eth0 up")?;
            let gateway = address(machine.subnet, GATEWAY);
            namespace.ip(&format!("route add default via {gateway}"))?;
        }
        Ok(router)
    }
}

/// A namespace with a bridge for each subnet, and no route to pods.
fn router(machines: &[Machine], namespaces: &[&Namespace]) -> anyhow::Result<Namespace> {
    let router = Namespace::create("router")?;
    let forward = "echo 1 > /proc/sys/net/ipv4/ip_forward";
    run_quietly(router.command("sh").args(["-c", forward]))?;
    for subnet in 0..SUBNETS.len() {
        let gateway = address(subnet, GATEWAY);
        router.ip(&format!("link add subnet{subnet} up type bridge"))?;
        router.ip(&format!("address add {gateway}/24 dev subnet{subnet}"))?;
    }
    for (Machine { name, subnet, .. }, namespace) in machines.iter().zip(namespaces) {
        let peer = namespace.name();
        router.ip(&format!(
            "link add {name} type veth peer name eth0 netns {peer}"
        ))?;
        router.ip(&format!("link set {name} master subnet{subnet} up"))?;
    }
    Ok(router)
}

fn address(subnet: usize, host: u8) -> Ipv4Addr {
    let [a, b, c] = SUBNETS[subnet];
    Ipv4Addr::new(a, b, c, host)
}
