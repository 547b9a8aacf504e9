//! A cluster's process on the host. It forwards the API's port and the published ports to the nodes, and the nodes'
//! DNS queries to the host's resolvers. Its standard input is the switch's namespace, which lasts as long as it does.

mod control;
mod ports;
mod reconciler;
mod services;

use std::fs::File;
use std::io::{BufRead as _, BufReader, ErrorKind, Write};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, bail};
use rustix::process::Signal;

use self::reconciler::Reconciler;
use super::addresses::HostPort;
use super::allocation::{self, Taken};
use super::cgroup::Cgroup;
use super::process::Process;
use super::state::{Cluster, Home, Spec};
use super::{helper, host, hosts_file, layer_cache, note, registry, routing, wait};

const READY: &str = "ready";
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Sets up the cluster's network and starts its relay. Nothing of an earlier start is left.
pub(crate) async fn start(cluster: &mut Cluster) -> anyhow::Result<()> {
    cluster.spec.ip_family.check_host()?;
    let lock = host::lock()?;
    check_subnet(cluster).await?;
    move_taken_api_port(cluster)?;
    let switch = host::connect(&cluster.home, &cluster.spec).await?;
    drop(lock);
    spawn(&cluster.home, switch)?;
    for problem in control::sync(&cluster.home).await? {
        note(&format!("Warning: {problem}"));
    }
    warn_of_missing_names(&cluster.spec);
    Ok(())
}

/// Saves a changed record, and has a running relay follow its ports and its route to the Services. After an error, the
/// record is `before`.
pub(crate) async fn apply(cluster: &mut Cluster, before: &Spec) -> anyhow::Result<()> {
    let applied = try_apply(cluster, before).await;
    if applied.is_err() {
        cluster.spec = before.clone();
        if cluster.save().is_ok() {
            // The relay may not be running, and the error to report is the first one.
            let _ = control::sync(&cluster.home).await;
        }
    }
    applied
}

/// The namespace of a running cluster's switch.
pub(crate) fn switch(cluster: &Cluster) -> anyhow::Result<File> {
    cluster.check_running()?;
    let relay = cluster.home.relay().context("the relay has exited")?;
    File::open(relay.entry("fd/0")).context("failed to open the switch's namespace")
}

/// Serves until the process is killed.
pub(crate) async fn run(cluster: Cluster, out: &mut dyn Write) -> anyhow::Result<()> {
    let Cluster { home, spec, .. } = &cluster;
    rustix::process::setsid().context("failed to leave the terminal's session")?;
    Cgroup::of(home)?.child("relay").enter()?;
    let logs = tracing_subscriber::fmt().with_ansi(false);
    logs.with_writer(std::io::stderr).init();
    tokio::spawn(registry::supervise(home.clone(), spec.clone()));
    tokio::spawn(layer_cache::keep_trimmed(home.state_dir().to_owned()));
    let subnet = spec.subnet;
    let reconciler = Reconciler::start(cluster).await?;
    writeln!(out, "{READY}")?;
    crate::host::memory::release_after_start();
    tokio::select! {
        () = reconciler.run() => Ok(()),
        Err(error) = host::maintain_firewall(subnet) => Err(error),
        Err(error) = host::limit_forwarding(subnet) => Err(error),
    }
}

async fn try_apply(cluster: &Cluster, before: &Spec) -> anyhow::Result<()> {
    let Cluster { home, spec, .. } = cluster;
    allocation::check_ports(spec)?;
    // The relay of an earlier release reads only records of version 1.
    let is_unchanged = spec.published == before.published
        && spec.is_version_1() == before.is_version_1()
        && spec.api_listen() == before.api_listen()
        && spec.routes_services == before.routes_services;
    let Some(relay) = home.relay().filter(|_| !is_unchanged) else {
        return cluster.save();
    };
    check_new_ports(cluster, before)?;
    // An interrupted clone may have left it frozen.
    Cgroup::of(home)?.thaw();
    if !control::is_served(home).await {
        note("Replacing the relay of an earlier release, which ends its open connections.");
        let switch = switch(cluster)?;
        relay.signal(Signal::KILL);
        // Its sockets outlast its main thread.
        let api = HostPort::tcp(before.api_listen());
        wait::within(EXIT_TIMEOUT, || !relay.is_running() && api.probe().is_ok()).await;
        spawn(home, switch)?;
    }
    let known = control::sync(home).await?;
    cluster.save()?;
    let problems = control::sync(home).await?;
    if let Some(problem) = problems.into_iter().find(|it| !known.contains(it)) {
        bail!(problem);
    }
    warn_of_missing_names(spec);
    Ok(())
}

/// Checks that the ports which a running cluster gains are free.
fn check_new_ports(cluster: &Cluster, before: &Spec) -> anyhow::Result<()> {
    let taken = Taken {
        clusters: &allocation::other_clusters(&cluster.home),
        routes: &[],
        arguments: &[],
    };
    let held = before.host_ports();
    let api = HostPort::tcp(cluster.spec.api_listen());
    for port in cluster.spec.host_ports() {
        if !held.iter().any(|it| it.overlaps(port)) {
            taken.check_free(
                port,
                if port == api {
                    "--api-port"
                } else {
                    "--publish"
                },
            )?;
        }
    }
    Ok(())
}

/// Refuses a subnet that the host uses itself, and warns of one that is part of a wider network.
async fn check_subnet(cluster: &Cluster) -> anyhow::Result<()> {
    let name = &cluster.home.name;
    let subnet = cluster.spec.subnet;
    let taken = Taken {
        clusters: &[],
        routes: &routing::host_routes().await?,
        arguments: &cluster.spec.arguments,
    };
    if let Some(clash) = taken.clash(subnet) {
        bail!(
            "the subnet {subnet} of {name} {clash}: disconnect that network, or move the cluster with \
             `pintle cluster clone {name} NEW`"
        );
    }
    if let Some(route) = taken.wider_route(subnet.prefix()) {
        note(&format!(
            "Warning: while {name} runs, its subnet {subnet} hides that part of {} on {}.",
            route.network, route.interface
        ));
    }
    Ok(())
}

/// Gives the API another port, if a program has taken its own while the cluster was stopped.
fn move_taken_api_port(cluster: &mut Cluster) -> anyhow::Result<()> {
    let old = HostPort::tcp(cluster.spec.api_listen());
    let is_taken = old
        .probe()
        .is_err_and(|it| it.kind() == ErrorKind::AddrInUse);
    if !is_taken || !cluster.spec.is_complete {
        return Ok(());
    }
    let taken = Taken {
        clusters: &allocation::other_clusters(&cluster.home),
        routes: &[],
        arguments: &[],
    };
    cluster.spec.api_port = taken.free_api_port(&cluster.spec)?;
    cluster.save()?;
    note(&format!(
        "Warning: {old} is in use, so the API has moved to port {}. Renew copies of its kubeconfig with \
         `pintle cluster kubeconfig {}`.",
        cluster.spec.api_port, cluster.home.name
    ));
    Ok(())
}

fn warn_of_missing_names(spec: &Spec) {
    if spec.routes_services
        && let Err(error) = hosts_file::check_writable()
    {
        note(&format!(
            "Warning: this machine reaches Services only by address: {error:#}"
        ));
    }
}

/// Starts the relay's process, and waits until it serves.
fn spawn(home: &Home, switch: File) -> anyhow::Result<()> {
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
