//! A cluster's process on the host. It forwards the API's port and the published ports to the nodes, and the nodes'
//! DNS queries to the host's resolvers. Its standard input is the switch's namespace, which lasts as long as it does.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Stdio;

use anyhow::{Context, anyhow, bail};
use tokio::net::TcpListener;

use super::allocation::Taken;
use super::api::API_PORT;
use super::cgroup::Cgroup;
use super::process::Process;
use super::state::{Cluster, Home, Node};
use super::tcp::forward;
use super::{dns, helper, host};

const READY: &str = "ready";

/// Sets up the cluster's network and starts its relay. Nothing of an earlier start is left.
pub(crate) async fn start(cluster: &Cluster) -> anyhow::Result<()> {
    let (home, subnet) = (&cluster.home, cluster.spec.subnet);
    cluster.spec.ip_family.check_host()?;
    let lock = host::lock()?;
    let taken = Taken {
        clusters: &[],
        routes: &crate::host::machine::routes(),
        arguments: &cluster.spec.arguments,
    };
    if let Some(clash) = taken.clash(subnet) {
        let name = &home.name;
        bail!(
            "the subnet {subnet} of {name} {clash}: disconnect that network, or move the cluster with \
             `pintle cluster clone {name} NEW`"
        );
    }
    let switch = host::connect(home, &cluster.spec).await?;
    drop(lock);
    let log = home.path.join("relay.log");
    let mut command = helper::command(home, "run-relay", &log)?;
    let spawned = command.stdin(switch).stdout(Stdio::piped()).spawn();
    let mut child = spawned.context("failed to start the relay")?;
    Process::record(&home.path.join("relay.pid"), child.id())?;
    let mut line = String::new();
    if let Some(stdout) = child.stdout.take() {
        BufReader::new(stdout).read_line(&mut line)?;
    }
    if line.trim() != READY {
        child.wait()?;
        bail!(helper::last_error(&std::fs::read(log)?));
    }
    Ok(())
}

/// The namespace of a running cluster's switch.
pub(crate) fn switch(cluster: &Cluster) -> anyhow::Result<File> {
    cluster.check_running()?;
    let relay = cluster.home.relay().context("the relay has exited")?;
    File::open(relay.entry("fd/0")).context("failed to open the switch's namespace")
}

/// Serves until the process is killed.
pub(crate) async fn run(cluster: Cluster, out: &mut dyn Write) -> anyhow::Result<()> {
    let Cluster { home, spec, .. } = cluster;
    rustix::process::setsid().context("failed to leave the terminal's session")?;
    Cgroup::of(&home)?.child("relay").enter()?;
    let logs = tracing_subscriber::fmt().with_ansi(false);
    logs.with_writer(std::io::stderr).init();
    let api = SocketAddr::from((Ipv4Addr::LOCALHOST, spec.api_port));
    let published = spec.published.iter().map(|it| (it.listen, it.port, false));
    for (address, port, only_servers) in published.chain([(api, API_PORT, true)]) {
        let listener = TcpListener::bind(address).await.map_err(|error| {
            anyhow!("failed to listen on {address} ({error}): stop the program that has this port")
        })?;
        let home = home.clone();
        tokio::spawn(forward(listener, move |_| nodes(&home, port, only_servers)));
    }
    let dns = dns::start(spec.name_server()).await?;
    host::apply_rules(&home, &spec, dns)?;
    writeln!(out, "{READY}")?;
    tokio::select! {
        () = host::repair(&home, &spec, dns) => Ok(()),
        Err(error) = host::maintain_shared(spec.subnet) => Err(error),
    }
}

/// A port of the nodes that can be reached now.
fn nodes(home: &Home, port: u16, only_servers: bool) -> Vec<SocketAddr> {
    let Ok(spec) = home.spec() else {
        return Vec::new();
    };
    let is_target = |node: &&Node| {
        (node.is_server || !only_servers) && !node.is_disconnected && home.init(node).is_some()
    };
    let targets = spec.nodes.iter().filter(is_target);
    let ips = targets.flat_map(|it| spec.node_ips(it));
    ips.map(|ip| SocketAddr::new(ip, port)).collect()
}
