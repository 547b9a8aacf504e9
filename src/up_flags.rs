//! The flags of `pintle up`, which `join`, `doctor` and `service install` accept too.

pub(crate) mod server_flags;
pub(crate) mod shared_flags;

use std::path::PathBuf;

use crate::local_node::node_config::NodeFlags;
use crate::machine;
use crate::settings::cluster_cidr::ClusterCidr;
use crate::settings::log::LogFlags;
use crate::settings::service_cidr::ServiceCidr;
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
}

impl UpFlags {
    /// Checks the flags for snapshots and for the roles, and returns the warnings about them.
    pub(crate) fn check_flags(&self) -> anyhow::Result<Vec<String>> {
        self.server.snapshots.check()?;
        self.server.addons.check()?;
        Ok([self.server.roles.check()?, self.node.roles.check()?].concat())
    }

    /// The Service CIDR and the cluster CIDR that the flags and the data directory result in. Nothing is written.
    pub(crate) fn cidrs(&self) -> anyhow::Result<(ServiceCidr, ClusterCidr)> {
        let services = ServiceCidr::choose(&self.data_dir, self.server.service_cidr)?;
        // The configuration of CNI plugins may rely on the default.
        let has_plugin = self
            .server
            .addons
            .replaced()
            .has(crate::settings::addons::Addon::PodNetwork);
        let routes = match !self.server.no_node && !has_plugin && self.node.has_own_bridge() {
            true => machine::routes(),
            false => Vec::new(),
        };
        Ok((
            services,
            self.server.pods.choose(&self.data_dir, services, &routes)?,
        ))
    }
}
