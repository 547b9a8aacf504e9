//! `pintle cluster`: creates and manages [local clusters](crate::local_cluster).

mod delete;
pub(crate) mod fallback;

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Subcommand;

use crate::host::sudo;
use crate::host::table::Format;
use crate::local_cluster::state::{self, Name, StateDir};
use crate::local_cluster::wait::Grace;
use crate::local_cluster::{
    api, clone, create, current, edit, images, init, layer_cache, lifecycle, list, logins, logs,
    nodes, relay, shell,
};
use crate::operations::admin::block_on;

const EXAMPLES: &str = "Without root, these commands ask for it through sudo. The clusters are in
/var/lib/pintle-clusters, or where --state-dir or PINTLE_CLUSTER_DIR says.

Examples:
  pintle cluster create dev --servers 3 --nodes 2 --publish 8080:80
  pintle cluster load dev my-app:1
  pintle cluster node stop dev node-1
  pintle cluster clone dev experiment
  pintle cluster delete dev experiment";

/// The flags and subcommand of `pintle cluster`.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Clusters {
    /// Directory that holds all local clusters
    #[arg(long, global = true, hide = true, value_name = "DIR", env = current::DIR_VARIABLE, default_value = state::DEFAULT_DIR)]
    state_dir: PathBuf,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Create and start a cluster, and make it kubectl's current context
    Create(create::Create),
    /// List the clusters
    #[command(alias = "ls")]
    List {
        /// Output format
        #[arg(long, short, value_enum, default_value_t = Format::Table)]
        output: Format,
    },
    /// Start a cluster and all of its nodes
    Start(lifecycle::Start),
    /// Stop a cluster and its pods; its data stays
    Stop {
        /// Name of the cluster
        name: Name,
        #[command(flatten)]
        grace: Grace,
    },
    /// Delete clusters with their objects, images, volumes and kubectl contexts
    Delete(delete::Delete),
    /// Change a cluster's ports, mounts and node sizes
    Edit(edit::Edit),
    /// Copy a cluster with its objects, images and volumes, under new keys
    Clone(clone::CloneCluster),
    /// Load images into all nodes, including those added later
    Load(images::Load),
    /// Show or empty the cache of downloaded layers that all clusters share
    Cache(layer_cache::Cache),
    /// List, add, remove, stop, start, disconnect and connect the nodes of a cluster
    #[command(subcommand)]
    Node(nodes::Action),
    /// Run a shell or a command on a node
    Shell(shell::Shell),
    /// Print a node's log
    Logs(logs::Logs),
    /// Print the administrator's kubeconfig of a cluster
    Kubeconfig {
        /// Name of the cluster
        name: Name,
        /// Merge it into your kubeconfig instead, as the current context
        #[arg(long)]
        merge: bool,
    },
    /// The clusters' names, for a shell's completion
    #[command(hide = true)]
    Names,
    /// A node's Docker credential helper
    #[command(hide = true)]
    RunCredentialHelper,
    /// Process 1 of a node
    #[command(hide = true)]
    RunInit { name: Name, node: String },
    /// A cluster's process on the host
    #[command(hide = true)]
    RunRelay { name: Name },
}

impl Action {
    fn needs_root(&self) -> bool {
        match self {
            Self::Create(create) => create.needs_root(),
            Self::Names => false,
            _ => true,
        }
    }
}

impl Clusters {
    /// Runs the subcommand and prints its result to `out`. The exit code is that of a command on a node, or success.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<ExitCode> {
        if self.action.needs_root() && !rustix::process::geteuid().is_root() {
            return sudo::run_again();
        }
        // The nodes outlive this command, and must not hold its caller's pipes and locks.
        sys::process::close_descriptors_on_exec()?;
        block_on(self.execute(&StateDir::new(&self.state_dir)?, out))
    }

    async fn execute(&self, all: &StateDir, out: &mut dyn Write) -> anyhow::Result<ExitCode> {
        match &self.action {
            Action::Create(create) => create.run(all, out).await?,
            Action::List { output } => list::clusters(all, *output, out)?,
            Action::Start(start) => start.run(all, out).await?,
            Action::Stop { name, grace } => {
                lifecycle::stop(&mut all.lock(name)?, *grace).await?;
                writeln!(out, "Stopped the cluster {name}.")?;
            }
            Action::Delete(delete) => delete.run(all, out).await?,
            Action::Clone(clone) => clone.run(all, out).await?,
            Action::Edit(edit) => edit.run(all, out).await?,
            Action::Load(load) => load.run(all, out).await?,
            Action::Cache(cache) => cache.run(all.path(), out)?,
            Action::Node(action) => action.run(all, out).await?,
            Action::Shell(shell) => return shell.run(all).await,
            Action::Logs(logs) => logs.run(all, out)?,
            Action::Names => {
                for name in current::names(all) {
                    writeln!(out, "{name}")?;
                }
            }
            Action::Kubeconfig { name, merge: false } => {
                out.write_all(api::kubeconfig(&all.read(name)?)?.as_bytes())?;
            }
            Action::Kubeconfig { name, merge: true } => {
                let path = api::merge_kubeconfig(&all.read(name)?)?;
                writeln!(out, "{name} is the current context in {}.", path.display())?;
            }
            Action::RunCredentialHelper => return logins::run_helper(out),
            Action::RunInit { name, node } => init::run(&all.read(name)?, node).await?,
            Action::RunRelay { name } => relay::run(all.read(name)?, out).await?,
        }
        Ok(ExitCode::SUCCESS)
    }
}
