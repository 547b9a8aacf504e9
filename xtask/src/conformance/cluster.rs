//! The cluster under test: two nodes and their registry, in network namespaces.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::bail;
use rustix::process::Signal;

use super::Images;
use crate::images::Registry;
use crate::netns::Namespace;
use crate::process::{Process, wait_for};
use crate::{run_quietly, say};

/// The nodes' addresses, from a range that is reserved for documentation.
const ADDRESSES: [Ipv4Addr; 2] = [Ipv4Addr::new(192, 0, 2, 1), Ipv4Addr::new(192, 0, 2, 2)];
/// An unassigned address. A node uses the route through it only to detect its own address.
const GATEWAY: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 254);
const REGISTRY: SocketAddr = SocketAddr::new(IpAddr::V4(ADDRESSES[0]), 5000);
/// For a node to start, and to remove its pods.
const TIMEOUT: Duration = Duration::from_secs(180);

/// A running cluster. Dropping it removes everything but the logs, in the order of the fields.
pub(super) struct Cluster {
    worker: Node,
    server: Node,
    _registry: Registry,
}

struct Node {
    name: &'static str,
    pintle: PathBuf,
    /// The run's directory.
    directory: PathBuf,
    process: Option<Process>,
    namespace: Namespace,
}

impl Cluster {
    /// Starts the nodes, with their data and logs in `directory`, and waits until both are ready.
    pub(super) fn start(
        pintle: &Path,
        kubectl: &Path,
        directory: &Path,
        images: Images,
    ) -> anyhow::Result<Self> {
        let server = Node::new("node1", pintle, directory)?;
        let worker = Node::new("node2", pintle, directory)?;
        connect([&server.namespace, &worker.namespace])?;
        let listener = server.namespace.listen(REGISTRY)?;
        let log = directory.join("registry.log");
        let registry = Registry::start(listener, &log, move |wanted| images.resolve(wanted))?;
        registry.write_hosts(&directory.join("certs.d"))?;
        let mut cluster = Self {
            worker,
            server,
            _registry: registry,
        };

        cluster.server.start(&["up"])?;
        cluster.wait_until_ready(kubectl, cluster.server.name)?;
        let kubeconfig = format!("--kubeconfig={}", cluster.kubeconfig().display());
        let url = format!("--server={}", cluster.url());
        cluster.worker.start(&["join", &kubeconfig, &url])?;
        cluster.wait_until_ready(kubectl, cluster.worker.name)?;
        Ok(cluster)
    }

    /// The API server's URL, at the first node's address.
    pub(super) fn url(&self) -> String {
        format!("https://{}:6443", ADDRESSES[0])
    }

    /// The administrator's kubeconfig.
    pub(super) fn kubeconfig(&self) -> PathBuf {
        self.server.data_dir().join("admin.kubeconfig")
    }

    /// A client's command: it runs in the first node's namespace, with the administrator's kubeconfig.
    pub(super) fn client(&self, program: &Path) -> Command {
        let mut command = self.server.command(program);
        command.env("KUBECONFIG", self.kubeconfig());
        command.env("KUBECACHEDIR", self.server.directory.join("kubectl-cache"));
        command
    }

    /// Fails if a node has exited.
    pub(super) fn check(&mut self) -> anyhow::Result<()> {
        self.server.check()?;
        self.worker.check()
    }

    fn wait_until_ready(&mut self, kubectl: &Path, node: &str) -> anyhow::Result<()> {
        wait_for(&format!("{node} to be ready"), TIMEOUT, || {
            self.check()?;
            // Without its file, kubectl would fall back to a default address.
            if !self.kubeconfig().exists() {
                return Ok(None);
            }
            let mut wait = self.client(kubectl);
            wait.args([
                "wait",
                "--for=condition=Ready",
                "--timeout=2s",
                "node",
                node,
            ]);
            Ok(run_quietly(&mut wait).ok().map(drop))
        })
    }
}

impl Node {
    fn new(name: &'static str, pintle: &Path, directory: &Path) -> anyhow::Result<Self> {
        Ok(Self {
            name,
            pintle: pintle.to_owned(),
            directory: directory.to_owned(),
            process: None,
            namespace: Namespace::create(name)?,
        })
    }

    fn start(&mut self, arguments: &[&str]) -> anyhow::Result<()> {
        let mut command = self.pintle(arguments);
        command.args(["--node-name", self.name, "--registry-config-dir"]);
        command.arg(self.directory.join("certs.d"));
        self.process = Some(Process::start_logged(&mut command, &self.log(""))?);
        Ok(())
    }

    fn check(&mut self) -> anyhow::Result<()> {
        if let Some(process) = &mut self.process
            && let Some(status) = process.status()?
        {
            let log = fs::read_to_string(self.log("")).unwrap_or_default();
            let last = log.lines().last().unwrap_or_default();
            bail!("{} exited ({status}): {last}", self.name);
        }
        Ok(())
    }

    /// Removes the node's pods, mounts, cgroups and data.
    fn purge(&self) -> anyhow::Result<()> {
        let log = self.log("-down");
        let mut down = Process::start_logged(&mut self.pintle(&["down", "--purge"]), &log)?;
        match down.finish(TIMEOUT) {
            Some(status) if status.success() => Ok(fs::remove_file(log)?),
            _ => bail!("`pintle down` failed; see {}", log.display()),
        }
    }

    fn pintle(&self, arguments: &[&str]) -> Command {
        let mut command = self.command(&self.pintle);
        command
            .args(arguments)
            .arg("--data-dir")
            .arg(self.data_dir());
        command
    }

    fn command(&self, program: &Path) -> Command {
        let mut command = self.namespace.command(program);
        // A proxy cannot be reached from the namespace.
        for name in ["http_proxy", "https_proxy", "all_proxy"] {
            command.env_remove(name).env_remove(name.to_uppercase());
        }
        command
    }

    fn data_dir(&self) -> PathBuf {
        self.directory.join(self.name)
    }

    fn log(&self, suffix: &str) -> PathBuf {
        self.directory.join(format!("{}{suffix}.log", self.name))
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // Stopped first: `down` would miss a node that has not yet created its data directory.
        if let Some(mut process) = self.process.take() {
            process.signal(Signal::TERM);
            process.finish(TIMEOUT);
        }
        if self.data_dir().exists()
            && let Err(error) = self.purge()
        {
            let _ = say(&format!("failed to remove {}: {error:#}", self.name));
        }
    }
}

/// Joins the namespaces by a veth pair.
fn connect(namespaces: [&Namespace; 2]) -> anyhow::Result<()> {
    let peer = namespaces[1].name();
    namespaces[0].ip(&format!(
        "link add eth0 type veth peer name eth0 netns {peer}"
    ))?;
    for (namespace, address) in namespaces.into_iter().zip(ADDRESSES) {
        namespace.ip(&format!("address add {address}/24 dev eth0"))?;
        namespace.ip("link set eth0 up")?;
        namespace.ip(&format!("route add default via {GATEWAY}"))?;
    }
    Ok(())
}
