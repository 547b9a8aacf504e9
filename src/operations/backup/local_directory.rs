//! The PVs that Pintle has not made, and whose files are in a directory of one node.

use std::path::PathBuf;

use addons::local_volume::{Record, VolumeType};
use k8s_openapi::api::core::v1::{Node, NodeSelector, PersistentVolume};

/// A `local` PV, or a `hostPath` one with a node affinity.
#[derive(Clone)]
pub(crate) struct Directory {
    pub(crate) path: PathBuf,
    /// For a restore into a volume of Pintle's.
    pub(crate) record: Record,
    affinity: NodeSelector,
}

/// Why Pintle cannot back a volume up.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unsupported {
    #[error("it belongs to the CSI driver {0}")]
    Csi(String),
    #[error("its files are not on a node")]
    Remote,
    #[error("it is no directory")]
    NoDirectory,
    #[error("its nodeAffinity does not select exactly one node")]
    NoNode,
}

impl Directory {
    pub(crate) fn of(volume: &PersistentVolume) -> Result<Self, Unsupported> {
        let spec = volume.spec.clone().unwrap_or_default();
        let (path, kind) = match (spec.local, spec.host_path, spec.csi) {
            (Some(local), ..) => (local.path, None),
            (_, Some(host), _) => (host.path, host.type_),
            (.., Some(csi)) => return Err(Unsupported::Csi(csi.driver)),
            _ => return Err(Unsupported::Remote),
        };
        if spec.volume_mode.as_deref() == Some("Block")
            || kind.is_some_and(|it| !it.is_empty() && !it.starts_with("Directory"))
        {
            return Err(Unsupported::NoDirectory);
        }
        Ok(Self {
            path: path.into(),
            record: Record::of(volume, VolumeType::Directory),
            affinity: spec
                .node_affinity
                .and_then(|it| it.required)
                .ok_or(Unsupported::NoNode)?,
        })
    }

    /// The name of its node.
    pub(crate) fn node(&self, nodes: &[Node]) -> Result<String, Unsupported> {
        let selected = nodes
            .iter()
            .filter(|it| reconcile::node_affinity::selects(&self.affinity, it));
        match Vec::from_iter(selected)[..] {
            [node] => Ok(kube::ResourceExt::name_any(node)),
            _ => Err(Unsupported::NoNode),
        }
    }
}
