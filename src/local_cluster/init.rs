//! Process 1 of a node. It sets up the node's other namespaces, and runs `pintle up` or `pintle join` as
//! [a service](super::service). When it exits, the kernel kills all that is left.

use std::io::Read as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::Context;
use rustix::thread::UnshareFlags;
use tokio::signal::unix::{SignalKind, signal};

use super::cgroup::Cgroup;
use super::host_access::HostAccess;
use super::mounts::{self, BIN_DIR, CONFIG, DATA_DIR};
use super::network::comma_separated;
use super::state::{Cluster, MAX_SERVERS, Node, Spec};
use super::supervisor::Supervisor;
use super::{api, environment, node_files, node_flags, note};
use crate::state::data_dir::lifecycle::{Lifecycle, State};
use crate::state::data_dir::lock::Lock;
use crate::state::data_dir::membership::Membership;

/// The kubeconfig with which a node joins, below `/var/lib`. It is deleted afterwards.
pub(crate) const JOIN_KUBECONFIG: &str = "join.kubeconfig";
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Runs until SIGTERM.
pub(crate) async fn run(cluster: &Cluster, node: &str) -> anyhow::Result<()> {
    let node = cluster.node(node)?;
    // The command that started this process writes a byte once it has recorded the PID.
    std::io::stdin().read_exact(&mut [0]).context("abandoned")?;
    let terminate = signal(SignalKind::terminate())?;
    let host = HostAccess::open(cluster)?;
    isolate(cluster, node)?;
    host.publish(cluster)?;
    node_files::link_commands(Path::new(BIN_DIR)).context("failed to add the node's commands")?;
    let mut stop_pods = pintle(cluster);
    stop_pods.args(["service", "stop-pods"]);
    let supervisor = Supervisor::new(|| prepare_start(cluster, node))?;
    crate::host::memory::release_after_start();
    supervisor.run(terminate, &mut stop_pods).await
}

/// The `PATH` on a node: `pintle`, then the caller's, then the system's.
pub(crate) fn path() -> String {
    let own = std::env::var("PATH").ok().filter(|it| !it.is_empty());
    let parts = [Some(BIN_DIR), own.as_deref(), Some(DEFAULT_PATH)];
    Vec::from_iter(parts.into_iter().flatten()).join(":")
}

/// A `pintle` command on a node that finds the data directory.
pub(crate) fn admin_command() -> Command {
    let mut command = Command::new(Path::new(BIN_DIR).join("pintle"));
    command.arg0("pintle").stdin(Stdio::null());
    command.env_clear().env("PATH", path());
    command.env("PINTLE_CONFIG", CONFIG);
    command
}

fn isolate(cluster: &Cluster, node: &Node) -> anyhow::Result<()> {
    rustix::process::setsid().context("failed to leave the terminal's session")?;
    rustix::process::umask(rustix::fs::Mode::WGRP | rustix::fs::Mode::WOTH);
    let cgroup = Cgroup::of(&cluster.home)?.child(&node.name);
    cgroup.enter()?;
    cgroup.limit(node.size)?;
    let kinds = UnshareFlags::NEWNS | UnshareFlags::NEWUTS | UnshareFlags::NEWIPC;
    sys::process::unshare(kinds | UnshareFlags::NEWCGROUP)
        .context("failed to create the node's namespaces")?;
    cgroup.vacate()?;
    rustix::system::sethostname(node.name.as_bytes()).context("failed to set the host name")?;
    let has_own_manifests = !node_flags::sets_manifests(&cluster.spec, node);
    // A node of an earlier release starts without them, also on a full disk.
    if let Err(error) = node_files::create(&cluster.home.node_dir(node), has_own_manifests) {
        note(&format!("failed to create {}: {error}", node_files::CONFIG));
    }
    mounts::set_up(cluster, node, &cgroup)
}

fn prepare_start(cluster: &Cluster, node: &Node) -> Command {
    if let Err(error) = adopt_data_dir(cluster, node) {
        note(&format!("failed to prepare {DATA_DIR}: {error:#}"));
    }
    let mut command = pintle(cluster);
    command.args(role(node));
    let spec = &cluster.spec;
    let of_cluster = [arguments(spec, node), spec.arguments_of(node)].concat();
    let own_file = Path::new(node_files::CONFIG);
    if own_file.exists() {
        let merged = node_flags::merge(own_file, &of_cluster, &spec.working_dir);
        for name in merged.overridden {
            note(&format!(
                "Warning: the cluster's flags override {name} in {}.",
                node_files::CONFIG
            ));
        }
        command.arg(format!("--config={}", node_files::CONFIG));
        command.args(merged.arguments);
    }
    command.args(of_cluster);
    command
}

/// Follows up on `pintle server reset` and `pintle snapshot restore` in a shell.
fn adopt_data_dir(cluster: &Cluster, node: &Node) -> anyhow::Result<()> {
    let data_dir = Path::new(DATA_DIR);
    match Lifecycle::read(data_dir)?.state() {
        State::Left if !Path::new(node_files::TOKEN).exists() => note(&format!(
            "To join again, write a token from `pintle token create` to {}.",
            node_files::TOKEN
        )),
        // A restored store would listen on loopback only, where `clone` and `node add` do not reach it.
        State::Server if Membership::read(data_dir)?.peer.is_none() => {
            let _lock = Lock::take(data_dir)?;
            Membership::update(data_dir, |it| it.peer = Some(api::peer(cluster, node)))?;
        }
        _ => {}
    }
    Ok(())
}

fn pintle(cluster: &Cluster) -> Command {
    let (mut command, spec) = (admin_command(), &cluster.spec);
    command
        .env_remove("PINTLE_CONFIG")
        .envs(environment::of_node(spec));
    if !spec.arguments.is_empty() && spec.working_dir.is_dir() {
        command.current_dir(&spec.working_dir);
    }
    command
}

/// The subcommand, and its way to join.
fn role(node: &Node) -> Vec<String> {
    let credential = if Path::new(node_files::TOKEN).exists() {
        format!("--token-file={}", node_files::TOKEN)
    } else if node.is_server {
        return vec!["up".to_owned()];
    } else {
        format!("--kubeconfig=/var/lib/{JOIN_KUBECONFIG}")
    };
    vec!["join".to_owned(), credential]
}

fn arguments(spec: &Spec, node: &Node) -> Vec<String> {
    let mut all = vec![
        format!("--data-dir={DATA_DIR}"),
        format!("--node-name={}", node.name),
        format!("--node-ip={}", comma_separated(&spec.node_ips(node))),
    ];
    if node.is_server {
        // The further servers of a new cluster are added at once.
        let learners = format!("max-learners={}", MAX_SERVERS - 1);
        all.extend(node_flags::add_to_list(spec, node, "etcd-arg", &learners));
    }
    if node.is_server && spec.ip_family.has_ipv6() {
        all.push(format!("--ip-family={}", spec.ip_family.name()));
    }
    if node.is_server && spec.has_wireguard {
        all.push("--wireguard".to_owned());
    }
    all
}
