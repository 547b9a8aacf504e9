//! The files in `/etc` that make a node a machine of its own. They are in the upper layer of an overlay, because a file
//! that is mounted over would reappear when the host replaces it.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::paths::ETC_LAYERS;
use super::tree::mount_new;
use crate::local_cluster::state::{Cluster, Node};
use crate::local_cluster::{dns, node_files, node_flags};

/// The node would adopt the host's CNI configuration, so it does not see this directory of the host.
pub(super) const CNI: &str = "/etc/cni";

/// The files that are written at each start.
pub(super) struct Files<'a> {
    node: &'a Node,
    texts: [(&'static str, String); 4],
    /// The paths in the cluster's flags. A node's own flags are from a cluster file, and mean the node's files.
    named: Vec<PathBuf>,
}

impl<'a> Files<'a> {
    pub(super) fn of(cluster: &Cluster, node: &'a Node) -> Self {
        let name = &node.name;
        let hosts = fs::read_to_string("/etc/hosts").unwrap_or_default();
        let ips = cluster.spec.node_ips(node);
        let own: Vec<String> = ips.iter().map(|ip| format!("{ip} {name}")).collect();
        let machine_id = u128::from(node.address.to_bits()) | (1 << 127);
        let texts = [
            ("resolv.conf", dns::resolv_conf(cluster.spec.name_server())),
            ("hostname", format!("{name}\n")),
            (
                "hosts",
                format!("{}\n{}\n", hosts.trim_end(), own.join("\n")),
            ),
            ("machine-id", format!("{machine_id:032x}\n")),
        ];
        let named = node_flags::paths_in(&cluster.spec.arguments, &cluster.spec.working_dir);
        Self { node, texts, named }
    }

    /// Whether the node does not see the host's file at this path.
    pub(super) fn hides(&self, path: &Path) -> bool {
        let mut own = self
            .texts
            .iter()
            .map(|(name, _)| Path::new("/etc").join(name));
        path.starts_with(CNI) || own.any(|it| it == path)
    }

    /// Writes them to an upper layer. It follows no symlink that the node has left there, which would lead to the host.
    pub(super) fn write(&self, upper: &Path) -> io::Result<()> {
        for (name, text) in &self.texts {
            sys::fs::remove_tree(&upper.join(name))?;
            fs::write(upper.join(name), text)?;
        }
        if upper.join("kubernetes").symlink_metadata().is_err() {
            node_files::link_etc(upper, self.node, &self.named)?;
        }
        Ok(())
    }

    /// Covers the host's `/etc` with an overlay that lasts until the node stops.
    pub(super) fn cover(&self) -> anyhow::Result<()> {
        let upper = format!("{ETC_LAYERS}/upper");
        let work = format!("{ETC_LAYERS}/work");
        fs::create_dir_all(&upper)?;
        fs::create_dir(&work)?;
        self.write(Path::new(&upper))?;
        let options = format!("lowerdir=/etc,upperdir={upper},workdir={work}");
        mount_new("overlay", "/etc", &options)?;
        if Path::new(CNI).is_dir() {
            mount_new("tmpfs", CNI, "mode=755")?;
        }
        Ok(())
    }
}
