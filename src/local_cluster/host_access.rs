//! What a node's image pulls use of the host: its namespaces, the layer cache, and the owner's logins.
//!
//! Process 1 of the node holds them open. Only a process with all of root's capabilities, in the node's PID namespace,
//! can use its descriptors.

use std::fs::{self, File};
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use runtime::image::local_host::LocalHost;

use super::state::{Cluster, Node};
use super::{layer_cache, logins};

/// The node's [`LocalHost`].
pub(crate) const DESCRIPTION: &str = "/run/node/host.json";
const DISCONNECTED: &str = "/run/node/disconnected";

/// The descriptors, which have to stay open while the node runs.
pub(crate) struct HostAccess {
    network: File,
    mounts: File,
    state_dir: File,
}

impl HostAccess {
    /// For a node's process 1, while that still has the host's mounts.
    pub(crate) fn open(cluster: &Cluster) -> anyhow::Result<Self> {
        let relay = cluster.home.relay().context("the relay has exited")?;
        let open = |path: PathBuf| {
            File::open(&path).with_context(|| format!("failed to open {}", path.display()))
        };
        Ok(Self {
            network: open(relay.entry("ns/net"))?,
            mounts: open("/proc/self/ns/mnt".into())?,
            state_dir: open(cluster.home.state_dir().to_owned())?,
        })
    }

    /// Tells the node's runtime and kubelet of them, once the node has its own mounts.
    pub(crate) fn publish(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let path = |file: &File| PathBuf::from(format!("/proc/1/fd/{}", file.as_raw_fd()));
        let host = LocalHost {
            namespaces: vec![path(&self.network), path(&self.mounts)],
            disconnected_marker: DISCONNECTED.into(),
            layer_cache: path(&self.state_dir).join(layer_cache::DIRECTORY),
            mirrors: cluster.spec.mirrors.clone(),
        };
        osutil::fs::write_private(DESCRIPTION.as_ref(), &serde_json::to_vec(&host)?)
            .with_context(|| format!("failed to write {DESCRIPTION}"))?;
        logins::install(&cluster.spec).context("failed to set up the registry logins")
    }
}

/// Allows or forbids a node to pull through the host's network.
pub(crate) fn set_connected(cluster: &Cluster, node: &Node, is_on: bool) -> anyhow::Result<()> {
    let Some(init) = cluster.home.init(node) else {
        return Ok(());
    };
    let path = Path::new(DISCONNECTED);
    let changed = init.find(osutil::fs::parent(path)).and_then(|directory| {
        let marker = beneath::path_of(&directory).join(path.file_name().unwrap_or_default());
        if is_on {
            fs::remove_file(marker)
        } else {
            osutil::fs::write_private(&marker, b"")
        }
    });
    match changed {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        result => {
            result.with_context(|| format!("failed to change {DISCONNECTED} on {}", node.name))
        }
    }
}
