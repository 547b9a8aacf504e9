//! What the user asks of a new cluster, by flags or in a cluster file.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

use super::addresses::{Published, Subnet};
use super::network::IpFamily;
use super::registry::RegistryFlags;
use super::state::{Mount, Name, Size, Spec};

/// With the servers, they fit into a /24.
pub(crate) const MAX_WORKERS: u8 = 240;

/// The flags of `up` and `join` that Pintle sets for each node, or that a node cannot work with.
const RESERVED_FLAGS: [&str; 13] = [
    "--api-port",
    "--bind-address",
    "--container-runtime-endpoint",
    "--data-dir",
    "--kubeconfig",
    "--no-node",
    "--node-ip",
    "--node-name",
    "--peer-port",
    "--server",
    "--store-port",
    "--token",
    "--token-file",
];

/// The fields mean what those of [`Spec`] do.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Plan {
    pub(crate) name: Option<Name>,
    pub(crate) ip_family: IpFamily,
    pub(crate) has_wireguard: bool,
    pub(crate) routes_services: bool,
    pub(crate) subnet: Option<Subnet>,
    pub(crate) api_address: Option<IpAddr>,
    pub(crate) api_port: Option<u16>,
    pub(crate) published: Vec<Published>,
    pub(crate) mounts: Vec<Mount>,
    pub(crate) mirrors: BTreeMap<String, Vec<String>>,
    pub(crate) registry: RegistryFlags,
    /// The sources of the images to load.
    pub(crate) images: Vec<PathBuf>,
    pub(crate) arguments: Vec<String>,
    pub(crate) node_arguments: Vec<String>,
    /// The size of nodes that are added later.
    pub(crate) size: Size,
    /// The servers come first.
    pub(crate) nodes: Vec<PlannedNode>,
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct PlannedNode {
    pub(crate) is_server: bool,
    pub(crate) size: Size,
    pub(crate) mounts: Vec<Mount>,
    pub(crate) arguments: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ReservedFlag {
    #[error(
        "--ip-family also determines the nodes' addresses: pass it before `--`, or as ipFamily in a cluster file"
    )]
    IpFamily,
    #[error("{0} cannot be passed to the nodes of a local cluster: omit it")]
    Other(String),
}

impl Plan {
    pub(crate) fn new(servers: u8, workers: u8, ip_family: IpFamily) -> Self {
        let node = |index| PlannedNode {
            is_server: index < servers,
            ..PlannedNode::default()
        };
        Self {
            ip_family,
            nodes: (0..servers + workers).map(node).collect(),
            ..Self::default()
        }
    }

    /// Adds the nodes and settings to a spec that has its subnet and ports.
    pub(crate) fn describe(&self, spec: &mut Spec) -> anyhow::Result<()> {
        spec.ip_family = self.ip_family;
        spec.has_wireguard = self.has_wireguard;
        spec.routes_services = self.routes_services;
        spec.api_address = self.api_address;
        spec.node_size = self.size;
        spec.mounts.clone_from(&self.mounts);
        spec.mirrors.clone_from(&self.mirrors);
        spec.node_arguments.clone_from(&self.node_arguments);
        for planned in &self.nodes {
            spec.add_node(planned.is_server)?;
        }
        for (node, planned) in spec.nodes.iter_mut().zip(&self.nodes) {
            node.size = planned.size;
            node.mounts.clone_from(&planned.mounts);
            node.arguments.clone_from(&planned.arguments);
        }
        spec.check_nodes()
    }

    pub(crate) fn all_mounts(&self) -> impl Iterator<Item = &Mount> {
        let of_nodes = self.nodes.iter().flat_map(|it| &it.mounts);
        self.mounts.iter().chain(of_nodes)
    }
}

/// Refuses an argument that the user may not pass to the nodes.
pub(crate) fn check_flag(argument: &str) -> Result<(), ReservedFlag> {
    match argument.split('=').next().unwrap_or_default() {
        "--ip-family" => Err(ReservedFlag::IpFamily),
        flag if RESERVED_FLAGS.contains(&flag) => Err(ReservedFlag::Other(flag.to_owned())),
        _ => Ok(()),
    }
}
