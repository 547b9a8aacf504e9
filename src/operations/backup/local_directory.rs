//! The PVs that Pintle has not made, and whose files are in a directory of one node.

use std::path::PathBuf;

use addons::local_volume::{Record, VolumeType};
use k8s_openapi::api::core::v1::{Node, NodeSelector, PersistentVolume};
use reconcile::call::{self, array};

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
    #[error(
        "no node matches its PV's nodeAffinity: if that node is lost, delete the claim and the PV, and run \
        `pintle snapshot restore-volume` with the claim and --node"
    )]
    NodeLost,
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
            [] => Err(Unsupported::NodeLost),
            _ => Err(Unsupported::NoNode),
        }
    }

    /// Fails if a pod runs on another PV in, above or at the same directory, since it would keep the replaced files.
    pub(crate) async fn check_overlaps(
        &self,
        api: &kube::Client,
        nodes: &[Node],
    ) -> anyhow::Result<()> {
        let volumes = call::list(api, "/api/v1/persistentvolumes")
            .await?
            .into_iter();
        let others = volumes.filter_map(|it| Self::of(&serde_json::from_value(it).ok()?).ok());
        for other in others.filter(|it| it.record.claim != self.record.claim) {
            let overlaps = other.path.starts_with(&self.path) || self.path.starts_with(&other.path);
            let claim = other.record.claim.split_once('/');
            let Some((namespace, claim)) =
                claim.filter(|_| overlaps && other.node(nodes) == self.node(nodes))
            else {
                continue;
            };
            for pod in call::list(api, &format!("/api/v1/namespaces/{namespace}/pods")).await? {
                let mut volumes = array(&pod, "/spec/volumes").iter();
                anyhow::ensure!(
                    pod["status"]["phase"] != "Running"
                        || volumes.all(|it| it["persistentVolumeClaim"]["claimName"] != claim),
                    "a pod uses these files through the claim {namespace}/{claim}: stop it first"
                );
            }
        }
        Ok(())
    }
}
