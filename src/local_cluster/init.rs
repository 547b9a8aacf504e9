//! Process 1 of a node. It sets up the node's other namespaces, runs `pintle up` or `pintle join` as a service manager
//! would, and reaps orphans. When it exits, the kernel kills all that is left.

use std::io::Read as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail};
use rustix::process::{Pid, Signal, WaitOptions, kill_process};
use rustix::thread::UnshareFlags;
use tokio::net::UnixDatagram;
use tokio::signal::unix::{self, SignalKind, signal};

use super::cgroup::Cgroup;
use super::helper::START_FAILED;
use super::mounts::{self, BIN_DIR, CONFIG, DATA_DIR};
use super::network::{comma_separated, subnet_of};
use super::state::{Cluster, MAX_SERVERS, Node, Spec};

/// Exists on a node once Pintle has reported that it is ready.
pub(crate) const READY: &str = "/run/node/ready";
/// The kubeconfig with which a node joins, below `/var/lib`. It is deleted afterwards.
pub(crate) const JOIN_KUBECONFIG: &str = "join.kubeconfig";
const NOTIFY_SOCKET: &str = "/run/node/notify";
const RESTART_DELAY: Duration = Duration::from_secs(2);
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Runs until SIGTERM, or until Pintle has failed to get ready.
pub(crate) async fn run(cluster: &Cluster, node: &str) -> anyhow::Result<()> {
    let node = cluster.node(node)?;
    // The command that started this process writes a byte once it has recorded the PID.
    std::io::stdin().read_exact(&mut [0]).context("abandoned")?;
    let (mut terminate, mut exits) = (
        signal(SignalKind::terminate())?,
        signal(SignalKind::child())?,
    );
    isolate(cluster, node)?;
    let notifications = UnixDatagram::bind(NOTIFY_SOCKET)?;
    tokio::spawn(mark_ready(notifications));
    loop {
        let mut command = pintle(cluster);
        command
            .args(arguments(&cluster.spec, node))
            .args(&cluster.spec.arguments);
        let pid = spawn(command.env("NOTIFY_SOCKET", NOTIFY_SOCKET))?;
        tokio::select! {
            () = reap_until(pid, &mut exits) => {}
            _ = terminate.recv() => {
                // It may have exited just now.
                let _ = kill_process(pid, Signal::TERM);
                reap_until(pid, &mut exits).await;
                break;
            }
        }
        if !Path::new(READY).exists() {
            bail!(START_FAILED);
        }
        tokio::select! {
            () = tokio::time::sleep(RESTART_DELAY) => {}
            _ = terminate.recv() => break,
        }
    }
    let pid = spawn(pintle(cluster).args(["service", "stop-pods"]))?;
    reap_until(pid, &mut exits).await;
    Ok(())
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
    let kinds = UnshareFlags::NEWNS | UnshareFlags::NEWUTS | UnshareFlags::NEWIPC;
    sys::process::unshare(kinds | UnshareFlags::NEWCGROUP)
        .context("failed to create the node's namespaces")?;
    cgroup.vacate()?;
    rustix::system::sethostname(node.name.as_bytes()).context("failed to set the host name")?;
    mounts::set_up(cluster, node, &cgroup)
}

fn pintle(cluster: &Cluster) -> Command {
    let (mut command, spec) = (admin_command(), &cluster.spec);
    command.env_remove("PINTLE_CONFIG").envs(&spec.environment);
    // The nodes reach each other and their own ranges directly.
    if spec
        .environment
        .keys()
        .any(|it| it.to_lowercase().ends_with("_proxy"))
    {
        let own = ["NO_PROXY", "no_proxy"].map(|it| spec.environment.get(it).cloned());
        let subnets = spec
            .gateways()
            .into_iter()
            .map(|it| subnet_of(it).to_string());
        let all = own.into_iter().flatten().chain(subnets);
        let all = Vec::from_iter(all).join(",");
        command.env("NO_PROXY", &all).env("no_proxy", all);
    }
    if !spec.arguments.is_empty() && spec.working_dir.is_dir() {
        command.current_dir(&spec.working_dir);
    }
    command
}

fn arguments(spec: &Spec, node: &Node) -> Vec<String> {
    let role = match node.is_server {
        // The further servers of a new cluster are added at once.
        true => [
            "up".to_owned(),
            format!("--etcd-arg=max-learners={}", MAX_SERVERS - 1),
        ],
        false => [
            "join".to_owned(),
            format!("--kubeconfig=/var/lib/{JOIN_KUBECONFIG}"),
        ],
    };
    let common = [
        format!("--data-dir={DATA_DIR}"),
        format!("--node-name={}", node.name),
        format!("--node-ip={}", comma_separated(&spec.node_ips(node))),
    ];
    let mut all = Vec::from_iter(role.into_iter().chain(common));
    if node.is_server && spec.ip_family.has_ipv6() {
        all.push(format!("--ip-family={}", spec.ip_family.name()));
    }
    if node.is_server && spec.has_wireguard {
        all.push("--wireguard".to_owned());
    }
    all
}

fn spawn(command: &mut Command) -> anyhow::Result<Pid> {
    let child = command.spawn().context("failed to run pintle")?;
    Ok(Pid::from_child(&child))
}

/// Reaps children until this one has exited.
async fn reap_until(pid: Pid, exits: &mut unix::Signal) {
    loop {
        match rustix::process::wait(WaitOptions::NOHANG) {
            Ok(Some((exited, _))) if exited != pid => {}
            Ok(None) => drop(exits.recv().await),
            _ => return,
        }
    }
}

async fn mark_ready(notifications: UnixDatagram) -> std::io::Result<()> {
    let mut message = [0; 256];
    loop {
        let length = notifications.recv(&mut message).await?;
        if message[..length].starts_with(b"READY=1") {
            std::fs::write(READY, "")?;
        }
    }
}
