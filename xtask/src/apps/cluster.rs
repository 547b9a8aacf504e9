//! The applications' cluster: a server and a node.

use std::collections::BTreeSet;
use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::expect::eventually;
use super::programs::Programs;
use crate::images::Registry;
use crate::local_cluster::{Host, LocalCluster, Node};
use crate::run_quietly;

const SUBNET: &str = "10.213.1.0/24";
/// The host's address in [`SUBNET`].
const GATEWAY: Ipv4Addr = Ipv4Addr::new(10, 213, 1, 1);

/// A running cluster. Dropping it removes everything but the logs.
pub(super) struct Cluster {
    /// The server, then the other node.
    pub(super) nodes: Vec<Node>,
    pub(super) manifests: PathBuf,
    /// For the pods' logs, and the clients' files.
    directory: PathBuf,
    kubectl: PathBuf,
    local: LocalCluster,
}

impl Cluster {
    pub(super) fn create(
        workspace: &Path,
        host: &Host,
        name: &str,
        disabled: &[&str],
        programs: &Programs,
        registry: &Registry,
    ) -> anyhow::Result<Self> {
        let directory = host.directory.join(name);
        let hosts = directory.join("certs.d");
        registry.write_hosts(&hosts, GATEWAY.into())?;
        let hosts = format!("--registry-config-dir={}", hosts.display());
        let mut flags = vec!["--nodes=1", "--subnet", SUBNET, "--", &hosts];
        flags.extend(disabled.iter().flat_map(|part| ["--disable", part]));
        let local = host.create(name, &flags)?;
        Ok(Self {
            nodes: local.nodes()?,
            manifests: workspace.join("tests/apps"),
            directory,
            kubectl: programs.path("kubectl"),
            local,
        })
    }

    pub(super) fn server(&self) -> &Node {
        &self.nodes[0]
    }

    /// kubectl with arguments that are separated by spaces.
    pub(super) fn kubectl(&self, arguments: &str) -> Command {
        let mut command = self.local.client(&self.kubectl);
        command
            .arg("--request-timeout=1m")
            .args(arguments.split(' '));
        command
    }

    /// Sends a request from the cluster's host, and returns the body of a successful response.
    pub(super) fn curl(&self, arguments: &[&str]) -> anyhow::Result<String> {
        let mut curl = self.local.client(Path::new("curl"));
        curl.args(["--silent", "--show-error", "--fail", "--max-time", "10"]);
        run_quietly(curl.args(arguments))
    }

    pub(super) fn shell(&self, node: &Node, script: &str) -> anyhow::Result<String> {
        self.local
            .run("shell", &[&node.name, "--", "sh", "-ec", script])
    }

    /// Writes a file among the logs, and returns its path.
    pub(super) fn write(&self, name: &str, content: &str) -> anyhow::Result<PathBuf> {
        let path = self.directory.join(name);
        fs::write(&path, content).with_context(|| format!("failed to write {}", path.display()))?;
        Ok(path)
    }

    /// The PIDs of Pintle on the nodes. A node's process 1 would hide a crash by restarting it.
    pub(super) fn processes(&self) -> anyhow::Result<Vec<String>> {
        self.nodes.iter().map(Node::pintle).collect()
    }

    /// Stops Pintle on both nodes at once, and waits until their process 1 has restarted it.
    pub(super) fn restart_pintle(&self) -> anyhow::Result<()> {
        let old = self.processes()?;
        for pid in &old {
            let pid = Pid::from_raw(pid.parse()?).context("the PID is 0")?;
            kill_process(pid, Signal::TERM).context("failed to stop Pintle")?;
        }
        self.nodes.iter().try_for_each(|node| {
            eventually(&format!("the restart of {}", node.name), || {
                ensure!(!old.contains(&node.pintle()?), "Pintle has not exited");
                let health = format!("get --raw=/api/v1/nodes/{}/proxy/healthz", node.name);
                run_quietly(&mut self.kubectl(&health)).map(drop)
            })
        })
    }

    /// A line for each pod with its name, address and containers. Those that applications delete are left out.
    pub(super) fn containers(&self) -> anyhow::Result<BTreeSet<String>> {
        let mut get = self.kubectl("get pods --all-namespaces");
        get.arg("--selector=app!=site,!acme.cert-manager.io/http01-solver");
        get.arg(
            "--output=jsonpath={range .items[*]}{.metadata.namespace}/{.metadata.name} {.status.podIP} \
             {.status.containerStatuses[*]['containerID','state']}{'\\n'}{end}",
        );
        Ok(run_quietly(&mut get)?.lines().map(str::to_owned).collect())
    }

    pub(super) fn check_still_running(&self, before: &BTreeSet<String>) -> anyhow::Result<()> {
        let now = self.containers()?;
        let changed: Vec<_> = before.difference(&now).collect();
        ensure!(
            changed.is_empty(),
            "these pods have changed since the restart: {changed:#?}"
        );
        Ok(())
    }

    /// Saves the lists of objects and Events, and each pod's log.
    pub(super) fn save_state(&self) -> anyhow::Result<()> {
        let save = |file: &str, arguments: &str| {
            let output = run_quietly(&mut self.kubectl(arguments));
            self.write(file, &output.unwrap_or_else(|error| format!("{error:#}")))
        };
        save(
            "objects.txt",
            "get nodes,pods,services,ingresses,events --all-namespaces --output=wide",
        )?;
        let pods = run_quietly(
            &mut self.kubectl("get pods --all-namespaces --no-headers --selector=app!=web"),
        )?;
        for mut columns in pods.lines().map(str::split_whitespace) {
            let (namespace, pod) = columns
                .next()
                .zip(columns.next())
                .context("a pod has no name")?;
            let logs = format!("logs --namespace={namespace} {pod} --all-containers");
            save(&format!("{namespace}_{pod}.log"), &logs)?;
        }
        Ok(())
    }
}
