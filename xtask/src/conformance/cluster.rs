//! The cluster under test: its nodes and their registry, in network namespaces.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::bail;
use rustix::process::Signal;

use super::Images;
use super::topology::{Machine, Role, Topology};
use crate::images::Registry;
use crate::netns::Namespace;
use crate::process::{Process, wait_for};
use crate::{run_quietly, say};

const REGISTRY_PORT: u16 = 5000;
/// For a node to start, and to remove its pods.
const TIMEOUT: Duration = Duration::from_secs(180);

/// A running cluster. Dropping it removes everything but the logs, in the order of the fields.
pub(super) struct Cluster {
    /// In the reverse order of their start: the last one has created the cluster.
    nodes: Vec<Node>,
    _registry: Registry,
    _router: Option<Namespace>,
}

struct Node {
    machine: Machine,
    pintle: PathBuf,
    /// The run's directory.
    directory: PathBuf,
    /// Those of its last start.
    arguments: Vec<String>,
    process: Option<Process>,
    namespace: Namespace,
}

impl Cluster {
    /// Starts the nodes, with their data and logs in `directory`, and waits until all are ready.
    pub(super) fn start(
        pintle: &Path,
        kubectl: &Path,
        directory: &Path,
        topology: Topology,
        images: Images,
    ) -> anyhow::Result<Self> {
        let machines = topology.machines();
        let nodes = machines.iter().map(|it| Node::new(*it, pintle, directory));
        let mut nodes = nodes.collect::<anyhow::Result<Vec<Node>>>()?;
        let namespaces: Vec<&Namespace> = nodes.iter().map(|node| &node.namespace).collect();
        let router = topology.connect(&namespaces)?;
        let listener =
            namespaces[0].listen(SocketAddr::from((machines[0].address, REGISTRY_PORT)))?;
        let log = directory.join("registry.log");
        let registry = Registry::start(listener, &log, move |wanted| images.resolve(wanted))?;
        registry.write_hosts(&directory.join("certs.d"))?;
        nodes.reverse();
        let mut cluster = Self {
            nodes,
            _registry: registry,
            _router: router,
        };

        for index in (0..machines.len()).rev() {
            let machine = cluster.nodes[index].machine;
            let arguments = cluster.arguments(machine.role)?;
            cluster.nodes[index].start(&arguments)?;
            cluster.wait_until_ready(kubectl, machine.name)?;
        }
        Ok(cluster)
    }

    /// The API server's URL, at the first node's address.
    pub(super) fn url(&self) -> String {
        format!("https://{}:6443", self.first().machine.address)
    }

    /// The administrator's kubeconfig.
    pub(super) fn kubeconfig(&self) -> PathBuf {
        self.first().data_dir().join("admin.kubeconfig")
    }

    /// A client's command: it runs in the first node's namespace, with the administrator's kubeconfig.
    pub(super) fn client(&self, program: &Path) -> Command {
        let mut command = self.first().command(program);
        command.env("KUBECONFIG", self.kubeconfig());
        command.env("KUBECACHEDIR", self.first().directory.join("kubectl-cache"));
        command
    }

    /// The first node's address.
    pub(super) fn address(&self) -> Ipv4Addr {
        self.first().machine.address
    }

    /// A command that runs in the last node's namespace, and so reaches the first node over the network.
    pub(super) fn outside_client(&self, program: &Path) -> Command {
        self.nodes[0].command(program)
    }

    /// Stops all nodes and their pods with `pintle down`, and starts them again.
    pub(super) fn restart(&mut self, kubectl: &Path) -> anyhow::Result<()> {
        for node in &mut self.nodes {
            node.stop();
            run_quietly(&mut node.pintle(&["down"]))?;
        }
        for index in (0..self.nodes.len()).rev() {
            let node = &mut self.nodes[index];
            node.start(&node.arguments.clone())?;
            self.wait_until_ready(kubectl, self.nodes[index].machine.name)?;
        }
        Ok(())
    }

    /// Fails if a node has exited.
    pub(super) fn check(&mut self) -> anyhow::Result<()> {
        self.nodes.iter_mut().try_for_each(Node::check)
    }

    fn first(&self) -> &Node {
        self.nodes.last().expect("every topology has a machine")
    }

    /// The command with which a machine creates or joins the cluster.
    fn arguments(&self, role: Role) -> anyhow::Result<Vec<String>> {
        let join = |role| {
            let token =
                run_quietly(&mut self.first().pintle(&["token", "create", "--role", role]))?;
            Ok(vec!["join".to_owned(), format!("--token={}", token.trim())])
        };
        match role {
            Role::First => Ok(vec!["up".to_owned()]),
            Role::Server => join("server"),
            Role::Node => join("node"),
            Role::NodeByKubeconfig => Ok(vec![
                "join".to_owned(),
                format!("--kubeconfig={}", self.kubeconfig().display()),
                format!("--server={}", self.url()),
            ]),
        }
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
    fn new(machine: Machine, pintle: &Path, directory: &Path) -> anyhow::Result<Self> {
        Ok(Self {
            machine,
            pintle: pintle.to_owned(),
            directory: directory.to_owned(),
            arguments: Vec::new(),
            process: None,
            namespace: Namespace::create(machine.name)?,
        })
    }

    fn start(&mut self, arguments: &[String]) -> anyhow::Result<()> {
        self.arguments = arguments.to_vec();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let mut command = self.pintle(&arguments);
        command.args(["--node-name", self.machine.name, "--registry-config-dir"]);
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
            bail!("{} exited ({status}): {last}", self.machine.name);
        }
        Ok(())
    }

    fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.signal(Signal::TERM);
            process.finish(TIMEOUT);
        }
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
        self.directory.join(self.machine.name)
    }

    fn log(&self, suffix: &str) -> PathBuf {
        self.directory
            .join(format!("{}{suffix}.log", self.machine.name))
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // Stopped first: `down` would miss a node that has not yet created its data directory.
        self.stop();
        if self.data_dir().exists()
            && let Err(error) = self.purge()
        {
            let _ = say(&format!(
                "failed to remove {}: {error:#}",
                self.machine.name
            ));
        }
    }
}
