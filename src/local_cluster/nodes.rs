//! `pintle cluster node`.

use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use addons::local_volume::{Trashed, Volumes};
use anyhow::{Context, ensure};

use super::state::{Cluster, Name, Node, Size, StateDir};
use super::wait::{Grace, Timeout};
use super::{api, edit, join, lifecycle, list, machine, note};
use crate::host::table::Format;
use crate::state::data_dir::VOLUMES;

#[derive(clap::Subcommand)]
pub(crate) enum Action {
    /// List the nodes
    #[command(alias = "ls")]
    List {
        /// Name of the cluster
        name: Name,
        /// Output format
        #[arg(long, short, value_enum, default_value_t = Format::Table)]
        output: Format,
    },
    /// Add a node or a server
    Add {
        /// Name of the cluster
        name: Name,
        /// Add a server
        #[arg(long)]
        server: bool,
        #[command(flatten)]
        size: Size,
        #[command(flatten)]
        timeout: Timeout,
    },
    /// Remove nodes from the cluster, and delete their data
    Remove {
        #[command(flatten)]
        selection: Selection,
        /// Remove a node even if it has local volumes
        #[arg(long)]
        delete_volumes: bool,
        #[command(flatten)]
        timeout: Timeout,
    },
    /// Stop nodes and their pods
    Stop {
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        grace: Grace,
    },
    /// Start stopped nodes
    Start {
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        timeout: Timeout,
    },
    /// Cut nodes off from the network; they and their pods keep running
    Disconnect(Selection),
    /// Undo `disconnect`
    Connect(Selection),
}

/// Some nodes of a cluster.
#[derive(clap::Args)]
pub(crate) struct Selection {
    /// Name of the cluster
    name: Name,
    /// Names of the nodes, such as node-1 or server-2
    #[arg(required = true, value_name = "NODE")]
    nodes: Vec<String>,
}

impl Action {
    pub(crate) async fn run(&self, all: &StateDir, out: &mut dyn Write) -> anyhow::Result<()> {
        let (done, nodes) = match self {
            Self::List { name, output } => return list::nodes(&all.read(name)?, *output, out),
            Self::Add {
                name,
                server,
                size,
                timeout,
            } => (
                "Added",
                vec![add(&mut all.lock(name)?, *server, *size, *timeout).await?],
            ),
            Self::Remove {
                selection,
                delete_volumes,
                timeout,
            } => {
                let (mut cluster, nodes) = selection.lock(all)?;
                let mut guard = timeout.guard()?;
                for node in &nodes {
                    check_removal(&cluster, node, *delete_volumes)?;
                    let trashed = trashed_volumes(&cluster, node);
                    guard.run(remove(&mut cluster, node)).await?;
                    for volume in trashed {
                        note(&format!(
                            "Deleted the volume {} in the trash of {}.",
                            volume.name, node.name
                        ));
                    }
                    writeln!(out, "Removed {}.", node.name)?;
                }
                return Ok(());
            }
            Self::Stop { selection, grace } => {
                let (mut cluster, nodes) = selection.lock(all)?;
                lifecycle::stop_nodes(&mut cluster, &nodes, *grace).await?;
                ("Stopped", nodes)
            }
            Self::Start { selection, timeout } => {
                let (mut cluster, nodes) = selection.lock(all)?;
                let starting = lifecycle::start_nodes(&mut cluster, &nodes);
                timeout.guard()?.run(starting).await?;
                ("Started", nodes)
            }
            Self::Disconnect(selection) => ("Disconnected", selection.connect(all, false).await?),
            Self::Connect(selection) => ("Connected", selection.connect(all, true).await?),
        };
        for node in nodes {
            writeln!(out, "{done} {}.", node.name)?;
        }
        Ok(())
    }
}

impl Selection {
    fn lock(&self, all: &StateDir) -> anyhow::Result<(Cluster, Vec<Node>)> {
        let cluster = all.lock(&self.name)?;
        let mut nodes: Vec<Node> = Vec::new();
        for name in &self.nodes {
            if nodes.iter().all(|it| it.name != *name) {
                nodes.push(cluster.node(name)?.clone());
            }
        }
        cluster.check_running()?;
        Ok((cluster, nodes))
    }

    async fn connect(&self, all: &StateDir, is_on: bool) -> anyhow::Result<Vec<Node>> {
        let (mut cluster, nodes) = self.lock(all)?;
        for node in &nodes {
            machine::running(&cluster, node)?;
        }
        for node in &nodes {
            machine::set_connected(&cluster, node, is_on).await?;
            cluster.update(&node.name, |it| it.is_disconnected = !is_on)?;
        }
        Ok(nodes)
    }
}

async fn add(
    cluster: &mut Cluster,
    is_server: bool,
    size: Size,
    timeout: Timeout,
) -> anyhow::Result<Node> {
    cluster.check_running()?;
    let name = cluster.home.name.clone();
    ensure!(
        cluster.has_quorum(),
        "a majority of the servers must be running and connected: run `pintle cluster start {name}`"
    );
    let (through, mut guard) = (cluster.serving().clone(), timeout.guard()?);
    // An interrupted removal may have left a directory of the next name.
    let next = cluster.spec.clone().add_node(is_server)?;
    sys::fs::remove_tree(&cluster.home.node_dir(&next))?;
    let nodes = [edit::add_node(cluster, is_server, size).await?];
    let joining = async {
        let client = api::client(cluster, &through).await?;
        join::begin(cluster, &through, &nodes).await?;
        join::finish(cluster, &client, &nodes).await
    };
    let (joined, [node]) = (guard.run(joining).await, nodes);
    if joined.is_err() {
        let undone = tokio::time::timeout(Duration::from_secs(90), remove(cluster, &node)).await;
        if !matches!(undone, Ok(Ok(()))) {
            note(&format!(
                "Run `pintle cluster node remove {name} {}`.",
                node.name
            ));
        }
    }
    joined.map(|()| node)
}

fn check_removal(cluster: &Cluster, node: &Node, delete_volumes: bool) -> anyhow::Result<()> {
    let (name, of) = (&node.name, &cluster.home.name);
    let is_other = |it: &&Node| it.name != *name;
    let staying = cluster.servers().filter(is_other).count();
    ensure!(
        staying > 0,
        "{name} is the only server: run `pintle cluster delete {of}`"
    );
    ensure!(
        cluster.has_quorum() && cluster.reachable_servers().filter(is_other).count() * 2 > staying,
        "a majority of the servers must be running and connected, with and without {name}: run \
         `pintle cluster start {of}`"
    );
    // What cannot be read may be a volume.
    let has_volumes = holds_volumes(&cluster.home.data_dir(node).join(VOLUMES)).unwrap_or(true)
        || super::mounts::link_to_hidden_volumes(cluster, node).is_some();
    ensure!(
        delete_volumes || !has_volumes,
        "{name} has local volumes: see `pintle cluster shell {of} {name} -- pintle volume list`, and pass \
         --delete-volumes to lose them"
    );
    Ok(())
}

fn holds_volumes(directory: &Path) -> io::Result<bool> {
    if !directory.try_exists()? {
        return Ok(false);
    }
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        if path.metadata()?.is_dir() && path.join("volume.json").try_exists()? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The deleted volumes that go with a node's directory. Those behind a symlink to another disk stay.
fn trashed_volumes(cluster: &Cluster, node: &Node) -> Vec<Trashed> {
    let Ok(node_dir) = cluster.home.node_dir(node).canonicalize() else {
        return Vec::new();
    };
    let volumes = Volumes::new(cluster.home.data_dir(node).join(VOLUMES));
    let mut trashed = volumes.trash().list().unwrap_or_default();
    trashed.retain(|volume| {
        let path = volume.disk.path().canonicalize();
        path.is_ok_and(|it| it.starts_with(&node_dir))
    });
    trashed
}

async fn remove(cluster: &mut Cluster, node: &Node) -> anyhow::Result<()> {
    let through = cluster.reachable_servers().find(|it| it.name != node.name);
    join::leave(
        cluster,
        through.context("no other server is running")?,
        node,
    )
    .await?;
    cluster.spec.nodes.retain(|it| it.name != node.name);
    cluster
        .spec
        .published
        .retain(|it| it.node.as_ref() != Some(&node.name));
    cluster.save()?;
    Ok(sys::fs::remove_tree(&cluster.home.node_dir(node))?)
}
