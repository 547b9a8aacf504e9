//! The cluster under test, and its registry.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use anyhow::ensure;

use super::{Images, Suite};
use crate::images::Registry;
use crate::local_cluster::{Host, LocalCluster, Node};
use crate::process::wait_for;

const SUBNET: &str = "10.213.1.0/24";
/// The host's address in [`SUBNET`].
const GATEWAY: Ipv4Addr = Ipv4Addr::new(10, 213, 1, 1);
/// With `--ha`, the others reach these nodes through the host, as through a router, so that VXLAN is tested too.
const DISTANT: [&str; 2] = ["server-3", "node-2"];
const TIMEOUT: Duration = Duration::from_secs(60);

/// A running cluster. Dropping it removes everything but the logs.
pub(super) struct Cluster {
    pub(super) local: LocalCluster,
    is_ha: bool,
    /// The PIDs of Pintle on the nodes. A node's process 1 would hide a crash by restarting it.
    processes: Vec<String>,
    _registry: Registry,
}

impl Cluster {
    /// Starts a server and a node, or three servers and two nodes, with what the suite's tests require.
    pub(super) fn start(
        host: &Host,
        is_ha: bool,
        suite: Option<Suite>,
        images: Images,
    ) -> anyhow::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0))?;
        let log = host.directory.join("registry.log");
        let registry = Registry::start(listener, &log, move |wanted| images.resolve(wanted))?;
        let hosts = host.directory.join("certs.d");
        registry.write_hosts(&hosts, GATEWAY.into())?;
        let size = match is_ha {
            true => ["--servers=3", "--nodes=2"],
            false if suite == Some(Suite::Network) => ["--servers=1", "--nodes=2"],
            false => ["--servers=1", "--nodes=1"],
        };
        let hosts = format!("--registry-config-dir={}", hosts.display());
        let mut flags = [&size[..], &["--subnet", SUBNET, "--", &hosts]].concat();
        match suite {
            Some(Suite::Network) => flags.extend([
                "--kube-proxy-arg=healthz-bind-address=0.0.0.0",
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
            is_ha,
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
        match self.is_ha {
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
                let address = other.address;
                shell(node, &format!("ip route add {address} via {GATEWAY}"))?;
            }
        }
        nodes.iter().try_for_each(|node| {
            wait_for(&format!("VXLAN on {}", node.name), TIMEOUT, || {
                let routes = shell(node, "ip route")?;
                Ok(routes.contains("pintle-vxlan").then_some(()))
            })
        })
    }
}
