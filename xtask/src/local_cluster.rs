//! A cluster of `pintle cluster create`, for tasks that run in the namespaces of [`crate::isolation`].

use std::fs;
use std::net::IpAddr;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use serde::Deserialize;

use crate::{run_quietly, say};

/// The binary under test, and the directory of its clusters, their kubeconfigs and their logs.
#[derive(Clone)]
pub(crate) struct Host {
    pub(crate) pintle: PathBuf,
    pub(crate) directory: PathBuf,
}

/// A running cluster. Dropping it saves the nodes' logs, and deletes it.
pub(crate) struct LocalCluster {
    host: Host,
    name: String,
}

/// An entry of `pintle cluster node list`.
#[derive(Deserialize)]
pub(crate) struct Node {
    pub(crate) name: String,
    pub(crate) address: IpAddr,
    /// One for each of the cluster's IP families.
    #[serde(default)]
    pub(crate) addresses: Vec<IpAddr>,
    /// Of its process 1, if it is running.
    pid: Option<u32>,
}

impl Node {
    /// The PID of its `pintle up` or `pintle join`.
    pub(crate) fn pintle(&self) -> anyhow::Result<String> {
        let init = self
            .pid
            .with_context(|| format!("{} is stopped", self.name))?;
        let mut pgrep = Command::new("pgrep");
        pgrep.args(["--full", "^pintle (up|join) ", "--parent"]);
        Ok(run_quietly(pgrep.arg(init.to_string()))?.trim().to_owned())
    }
}

impl Host {
    pub(crate) fn create(&self, name: &str, flags: &[&str]) -> anyhow::Result<LocalCluster> {
        self.make(name, &[&["create", name], flags].concat())
    }

    /// The links, addresses, routes, rules, mounts and cgroups that a cluster could leave behind.
    pub(crate) fn state() -> anyhow::Result<String> {
        let script = "ip -oneline link | cut -d' ' -f2; ip -brief address; ip route show table all
            nft --stateless list ruleset; cat /proc/sys/net/ipv4/ip_forward /proc/self/mountinfo; ls -A /run/pintle
            grep -s . /proc/sys/net/ipv6/conf/*/forwarding /proc/sys/net/ipv6/conf/*/accept_ra || true
            find /sys/fs/cgroup -maxdepth 2 -name 'pintle-cluster-*'";
        run_quietly(Command::new("sh").args(["-ec", script]))
    }

    fn make(&self, name: &str, arguments: &[&str]) -> anyhow::Result<LocalCluster> {
        run_quietly(self.cluster(name).args(arguments))?;
        let (host, name) = (self.clone(), name.to_owned());
        Ok(LocalCluster { host, name })
    }

    /// `pintle cluster`, with the kubeconfig of the cluster `name`.
    fn cluster(&self, name: &str) -> Command {
        let mut command = self.command(name, &self.pintle);
        command.arg("cluster");
        // So that Ctrl-C does not abort the cleanup.
        command.process_group(0);
        command.env("PINTLE_CLUSTER_DIR", self.directory.join("clusters"));
        command
    }

    fn command(&self, name: &str, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.env("KUBECONFIG", self.kubeconfig(name));
        command.env("KUBECACHEDIR", self.directory.join("kubectl-cache"));
        // The kubeconfig belongs to the run, not to the user who ran sudo.
        command.env_remove("SUDO_UID");
        // A proxy cannot be reached from the run's network.
        for name in ["http_proxy", "https_proxy", "all_proxy"] {
            command.env_remove(name).env_remove(name.to_uppercase());
        }
        command
    }

    fn kubeconfig(&self, name: &str) -> PathBuf {
        self.directory.join(format!("{name}.kubeconfig"))
    }
}

impl LocalCluster {
    /// Copies the cluster with `pintle cluster clone`.
    pub(crate) fn clone_as(&self, name: &str) -> anyhow::Result<Self> {
        self.host.make(name, &["clone", &self.name, name])
    }

    /// Runs `pintle cluster SUBCOMMAND NAME ARGUMENTS`, and returns its output.
    pub(crate) fn run(&self, subcommand: &str, arguments: &[&str]) -> anyhow::Result<String> {
        let mut command = self.host.cluster(&self.name);
        command.args(subcommand.split(' ')).arg(&self.name);
        run_quietly(command.args(arguments))
    }

    /// The servers, then the other nodes.
    pub(crate) fn nodes(&self) -> anyhow::Result<Vec<Node>> {
        let listed = self.run("node list", &["--output=json"])?;
        serde_json::from_str(&listed).context("failed to parse the list of nodes")
    }

    /// The first server's address.
    pub(crate) fn address(&self) -> anyhow::Result<IpAddr> {
        Ok(self.nodes()?.first().context("there is no node")?.address)
    }

    /// The administrator's kubeconfig.
    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.host.kubeconfig(&self.name)
    }

    /// A command with the administrator's kubeconfig.
    pub(crate) fn client(&self, program: &Path) -> Command {
        self.host.command(&self.name, program)
    }

    fn save_logs(&self) -> anyhow::Result<()> {
        for node in self.nodes()? {
            let file = format!("{}-{}.log", self.name, node.name);
            let log = self.run("logs", &[&node.name])?;
            fs::write(self.host.directory.join(file), log)?;
        }
        Ok(())
    }
}

impl Drop for LocalCluster {
    fn drop(&mut self) {
        let steps = [self.save_logs(), self.run("delete", &[]).map(drop)];
        for error in steps.into_iter().filter_map(Result::err) {
            let _ = say(&format!("failed to remove {}: {error:#}", self.name));
        }
    }
}
