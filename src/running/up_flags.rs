//! The flags of `pintle up`, which `join`, `doctor` and `service install` accept too.

pub(crate) mod arguments;
mod floating;
mod network;
mod protections;
pub(crate) mod server_flags;
pub(crate) mod shared_flags;

use std::path::PathBuf;
use std::sync::OnceLock;

use crate::running::local_node::node_config::NodeFlags;
use crate::state::settings::log::LogFlags;
use crate::state::settings::protections::Protections;
use server_flags::ServerFlags;

/// The flags of `pintle up`.
#[derive(clap::Args)]
pub(crate) struct UpFlags {
    /// Directory for the cluster's state: store, certificates, kubeconfig, images, pod data and logs
    #[arg(long, default_value = "pintle-data")]
    pub(crate) data_dir: PathBuf,
    #[command(flatten)]
    pub(crate) server: ServerFlags,
    #[command(flatten)]
    pub(crate) node: NodeFlags,
    #[command(flatten)]
    pub(crate) log: LogFlags,
    /// What the server runs with, once its store is up.
    #[arg(skip)]
    pub(crate) protections: OnceLock<Protections>,
}

impl UpFlags {
    /// Checks the flags for snapshots and for the roles, and returns the warnings about them.
    pub(crate) fn check_flags(&self) -> anyhow::Result<Vec<String>> {
        self.server.snapshots.check(&self.data_dir)?;
        self.server.volume_backups.check(&self.data_dir)?;
        self.server.addons.check()?;
        Ok([self.server.roles.check()?, self.node.roles.check()?].concat())
    }
}
