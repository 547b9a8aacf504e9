//! A node as a machine: its power, its network cable, and commands on it.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::fd::AsFd as _;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use rustix::process::Signal;
use rustix::thread::{LinkNameSpaceType, UnshareFlags, move_into_link_name_space};
use tokio::process::{Child, Command};

use super::cgroup::Cgroup;
use super::host::SWITCH;
use super::links::{self, Links};
use super::process::{Process, on_thread};
use super::state::{Cluster, Node};
use super::{helper, host_access, init, program, relay, service, wait};

const LOG: &str = "init.log";
/// Entries of `/proc/<pid>/ns`.
const NAMESPACES: [&str; 6] = ["cgroup", "ipc", "net", "uts", "pid", "mnt"];

/// Starts a node that is not running, and does not wait for it.
pub(crate) async fn boot(cluster: &Cluster, node: &Node) -> anyhow::Result<()> {
    let network = prepare(cluster, node).await?;
    boot_in(cluster, node, &network)
}

/// The first half of [`boot`], after which the node's address refuses connections. Returns its network namespace.
pub(crate) async fn prepare(cluster: &Cluster, node: &Node) -> anyhow::Result<File> {
    let cgroup = Cgroup::of(&cluster.home)?.child(&node.name);
    cgroup.remove().await?;
    plug_in(cluster, node).await
}

/// The second half of [`boot`].
pub(crate) fn boot_in(cluster: &Cluster, node: &Node, network: &File) -> anyhow::Result<()> {
    let home = &cluster.home;
    let directory = home.node_dir(node);
    fs::create_dir_all(&directory)?;
    program::keep(home, node).with_context(|| format!("failed to start {}", node.name))?;
    let mut command = helper::command(home, "run-init", &directory.join(LOG))?;
    command.arg(&node.name).stdin(Stdio::piped());
    let spawned = on_thread(|| {
        move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))?;
        sys::process::unshare(UnshareFlags::NEWPID)?;
        command.spawn()
    });
    let mut child = spawned.with_context(|| format!("failed to start {}", node.name))?;
    Process::record(&directory.join("init.pid"), child.id())?;
    if let Some(mut stdin) = child.stdin.take() {
        // If it has exited, its log has the cause.
        let _ = stdin.write_all(b"\n");
    }
    Ok(())
}

/// Stops a node, and kills it after `grace`.
pub(crate) async fn halt(cluster: &Cluster, node: &Node, grace: Duration) -> anyhow::Result<()> {
    if let Some(init) = cluster.home.init(node) {
        if !grace.is_zero() {
            init.signal(Signal::TERM);
            wait::within(grace, || !init.is_running()).await;
        }
        init.signal(Signal::KILL);
        wait::within(Duration::from_secs(60), || !init.is_running()).await;
    }
    Cgroup::of(&cluster.home)?.child(&node.name).remove().await
}

/// Attaches a running node to the switch, or has all its traffic dropped.
pub(crate) async fn set_connected(
    cluster: &Cluster,
    node: &Node,
    is_on: bool,
) -> anyhow::Result<()> {
    let links = Links::of(&relay::switch(cluster)?)?;
    let switch = links.index(SWITCH).await?;
    host_access::set_connected(cluster, node, is_on)?;
    links.attach(&node.name, is_on.then_some(switch)).await
}

/// Whether Pintle on the node has reported that it is ready.
pub(crate) fn is_ready(cluster: &Cluster, node: &Node) -> bool {
    let init = cluster.home.init(node);
    init.is_some_and(|it| it.entry(&format!("root{}", service::READY)).exists())
}

/// Runs `work`, unless one of the nodes fails first.
pub(crate) async fn watching<T>(
    cluster: &Cluster,
    nodes: &[Node],
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let exited = async {
        loop {
            if let Some(node) = nodes.iter().find(|it| has_failed(cluster, it)) {
                return node;
            }
            tokio::time::sleep(wait::POLL_INTERVAL * 5).await;
        }
    };
    tokio::select! {
        done = work => done,
        node = exited => {
            bail!("{} failed to start: {}", node.name, helper::last_error(&log(cluster, node)))
        }
    }
}

/// Waits until the nodes are ready.
pub(crate) async fn await_ready(cluster: &Cluster, nodes: &[Node]) -> anyhow::Result<()> {
    let all = wait::within(Duration::MAX, || {
        nodes.iter().all(|it| is_ready(cluster, it))
    });
    watching(cluster, nodes, async { Ok(all.await) })
        .await
        .map(drop)
}

/// What a node has printed since its last start.
pub(crate) fn log(cluster: &Cluster, node: &Node) -> Vec<u8> {
    fs::read(cluster.home.node_dir(node).join(LOG)).unwrap_or_default()
}

/// Process 1 of a node that has to be running.
pub(crate) fn running(cluster: &Cluster, node: &Node) -> anyhow::Result<Process> {
    cluster.check_running()?;
    let (name, of) = (&node.name, &cluster.home.name);
    let stopped = || format!("{name} is stopped: run `pintle cluster node start {of} {name}`");
    cluster.home.init(node).with_context(stopped)
}

/// Starts a command in the namespaces of a node, in `directory` if the node has it.
pub(crate) fn enter(
    init: &Process,
    command: &mut Command,
    directory: &Path,
) -> std::io::Result<Child> {
    let namespaces = NAMESPACES.map(|name| File::open(init.entry(&format!("ns/{name}"))));
    on_thread(|| {
        // A thread that shares its root directory cannot change its mount namespace.
        sys::process::unshare(UnshareFlags::FS)?;
        for namespace in namespaces {
            move_into_link_name_space(namespace?.as_fd(), None)?;
        }
        if directory.is_dir() {
            command.current_dir(directory);
        }
        command.kill_on_drop(true).spawn()
    })
}

/// Runs a `pintle` command on a node, and returns what it prints.
pub(crate) async fn pintle(
    cluster: &Cluster,
    node: &Node,
    arguments: &[&str],
) -> anyhow::Result<String> {
    let mut command = Command::from(init::admin_command());
    command
        .args(arguments)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let child = enter(&running(cluster, node)?, &mut command, Path::new("/"));
    let child = child.with_context(|| format!("failed to run pintle on {}", node.name))?;
    let output = child.wait_with_output().await?;
    ensure!(
        output.status.success(),
        "{}",
        helper::last_error(&output.stderr)
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn has_failed(cluster: &Cluster, node: &Node) -> bool {
    let init = cluster.home.init(node);
    init.is_none_or(|it| service::state(&it) == Some(service::State::Failed))
}

/// Creates a node's network namespace, with a link to the switch.
async fn plug_in(cluster: &Cluster, node: &Node) -> anyhow::Result<File> {
    let (outside, namespace) = (
        Links::of(&relay::switch(cluster)?)?,
        links::new_namespace()?,
    );
    let switch = outside.index(SWITCH).await?;
    outside
        .add_pair(&node.name, switch, &namespace, node.address)
        .await?;
    let inside = Links::of(&namespace)?;
    inside.set_up("lo").await?;
    let link = inside.set_up("eth0").await?;
    for address in cluster.spec.ip_family.on_link(node.address) {
        inside.add_address(link, address).await?;
    }
    for gateway in cluster.spec.gateways() {
        inside.add_default_route(gateway).await?;
    }
    outside.index(&node.name).await?;
    Ok(namespace)
}
