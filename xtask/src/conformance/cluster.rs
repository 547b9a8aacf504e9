//! The cluster under test, and its registry.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpListener};
use std::time::Duration;

use anyhow::ensure;

use super::{Images, Suite};
use crate::images::Registry;
use crate::local_cluster::{Host, LocalCluster, Node};
use crate::peers;
use crate::process::wait_for;

const SUBNET: &str = "10.213.1.0/24";
/// The host's address in [`SUBNET`]. The nodes of an IPv6-only cluster reach it too.
const GATEWAY: Ipv4Addr = Ipv4Addr::new(10, 213, 1, 1);
const IPV6_GATEWAY: Ipv6Addr = Ipv6Addr::new(0xfd7c, 0x91e5, 0xad5, 1, 0, 0, 0, 1);
/// With `--ha`, the others reach these nodes through the host, as through a router, so that VXLAN is tested too.
const DISTANT: [&str; 2] = ["server-3", "node-2"];
const TIMEOUT: Duration = Duration::from_secs(60);

/// The flags for the cluster's size and network.
#[derive(Clone, Copy, clap::Args)]
pub(super) struct Topology {
    /// Test three servers and two nodes, two of the five behind a router, instead of one server and one node
    #[arg(long)]
    ha: bool,
    /// IP families of the cluster [default: ipv4, or dual for the dual-stack suite]
    #[arg(long, value_name = "FAMILY")]
    ip_family: Option<IpFamily>,
    /// Encrypt the pod network
    #[arg(long)]
    wireguard: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum IpFamily {
    Ipv4,
    Ipv6,
    Dual,
}

impl Topology {
    /// Checks the flags, and installs what the nodes need.
    pub(super) fn prepare(self, suite: Option<Suite>) -> anyhow::Result<()> {
        ensure!(
            suite != Some(Suite::DualStack) || self.family(suite) == IpFamily::Dual,
            "--suite dual-stack requires --ip-family dual"
        );
        if self.wireguard {
            peers::install(&[("/usr/bin/wireguard-go", "wireguard-go")])?;
        }
        Ok(())
    }

    fn family(self, suite: Option<Suite>) -> IpFamily {
        match (self.ip_family, suite) {
            (Some(family), _) => family,
            (None, Some(Suite::DualStack)) => IpFamily::Dual,
            (None, _) => IpFamily::Ipv4,
        }
    }

    /// The flags of `pintle cluster create`.
    fn flags(self, suite: Option<Suite>) -> Vec<&'static str> {
        let mut flags = match suite {
            _ if self.ha => vec!["--servers=3", "--nodes=2"],
            Some(Suite::Network | Suite::Dra | Suite::DraBeta) => vec!["--nodes=2"],
            Some(Suite::Zones) => vec!["--nodes=5"],
            _ => vec!["--nodes=1"],
        };
        match self.family(suite) {
            IpFamily::Ipv4 => {}
            IpFamily::Ipv6 => flags.push("--ip-family=ipv6"),
            IpFamily::Dual => flags.push("--ip-family=dual"),
        }
        flags.extend(self.wireguard.then_some("--wireguard"));
        flags
    }
}

/// A running cluster. Dropping it removes everything but the logs.
pub(super) struct Cluster {
    pub(super) local: LocalCluster,
    topology: Topology,
    /// The PIDs of Pintle on the nodes. A node's process 1 would hide a crash by restarting it.
    processes: Vec<String>,
    _registry: Registry,
}

impl Cluster {
    /// Starts a server and a node, or three servers and two nodes, with what the suite's tests require.
    pub(super) fn start(
        host: &Host,
        topology: Topology,
        suite: Option<Suite>,
        images: Images,
    ) -> anyhow::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0))?;
        let log = host.directory.join("registry.log");
        let registry = Registry::start(listener, &log, move |wanted| images.resolve(wanted))?;
        let hosts = host.directory.join("certs.d");
        registry.write_hosts(&hosts, GATEWAY.into())?;
        let hosts = format!("--registry-config-dir={}", hosts.display());
        let mut flags: Vec<&str> = topology.flags(suite);
        flags.extend(["--subnet", SUBNET, "--", hosts.as_str()]);
        let short_paths = std::env::var("PINTLE_TEST_SHORT_PATHS")
            .map(|it| format!("--kube-apiserver-arg=short-paths={it}"));
        flags.extend(short_paths.as_deref());
        match suite {
            Some(Suite::Network) => flags.extend([
                match topology.family(suite) {
                    IpFamily::Ipv4 => "--kube-proxy-arg=healthz-bind-address=0.0.0.0",
                    _ => "--kube-proxy-arg=healthz-bind-address=[::]:10256",
                },
                "--kube-proxy-arg=metrics-bind-address=127.0.0.1",
            ]),
            Some(Suite::Slow) => flags.extend([
                "--runtime-handler=test-handler=pintle",
                "--kube-controller-manager-arg=terminated-pod-gc-threshold=100",
            ]),
            _ => {}
        }
        let mut cluster = Self {
            local: host.create("e2e", &flags)?,
            topology,
            processes: Vec::new(),
            _registry: registry,
        };
        cluster.after_start()?;
        Ok(cluster)
    }

    /// Stops all nodes and their pods, and starts them again.
    pub(super) fn restart(&mut self) -> anyhow::Result<()> {
        self.local.run("stop", &[])?;
        self.local.run("start", &[])?;
        self.after_start()
    }

    /// Fails if Pintle has exited on a node.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        let is_running = |pid| fs::exists(format!("/proc/{pid}")).unwrap_or(false);
        ensure!(
            self.processes.iter().all(is_running),
            "Pintle has exited on a node"
        );
        Ok(())
    }

    fn after_start(&mut self) -> anyhow::Result<()> {
        let nodes = self.local.nodes()?;
        self.processes = nodes.iter().map(Node::pintle).collect::<Result<_, _>>()?;
        match self.topology.ha {
            true => self.route_through_host(&nodes),
            false => Ok(()),
        }
    }

    fn route_through_host(&self, nodes: &[Node]) -> anyhow::Result<()> {
        for link in ["all", "pintle-local"] {
            fs::write(
                format!("/proc/sys/net/ipv4/conf/{link}/send_redirects"),
                "0",
            )?;
        }
        let shell = |node: &Node, script: &str| {
            let arguments = [&node.name, "--", "sh", "-c", script];
            self.local.run("shell", &arguments)
        };
        let is_distant = |node: &Node| DISTANT.contains(&node.name.as_str());
        for node in nodes {
            for other in nodes.iter().filter(|it| is_distant(it) != is_distant(node)) {
                for address in &other.addresses {
                    let gateway = match address {
                        IpAddr::V4(_) => IpAddr::V4(GATEWAY),
                        IpAddr::V6(_) => IpAddr::V6(IPV6_GATEWAY),
                    };
                    shell(node, &format!("ip route add {address} via {gateway}"))?;
                }
            }
        }
        if self.topology.wireguard {
            return Ok(());
        }
        nodes.iter().try_for_each(|node| {
            wait_for(&format!("VXLAN on {}", node.name), TIMEOUT, || {
                let routes = shell(node, "ip route; ip -6 route")?;
                Ok(routes.contains("pintle-vxlan").then_some(()))
            })
        })
    }
}
