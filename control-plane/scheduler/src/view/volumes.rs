//! The pod volumes that constrain scheduling: PVC references and inline disks.

use k8s_openapi::api::core::v1::{Pod, Volume};

/// A claim that a pod uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// Its name, in the pod's namespace.
    pub name: String,
    /// Whether it belongs to a generic ephemeral volume.
    pub is_ephemeral: bool,
}

/// An inline disk volume whose use by several pods is restricted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disk {
    /// The disk's type and ID.
    identity: String,
    /// The Ceph monitors; two disks are the same if they share one. Empty for other types.
    servers: Vec<String>,
    /// Whether it is read-only.
    is_shared: bool,
}

impl Disk {
    /// Reads a volume, if it is such a disk.
    fn read(volume: &Volume) -> Option<Self> {
        let disk = |identity: String, read_only: Option<bool>| Self {
            identity,
            servers: Vec::new(),
            is_shared: read_only.unwrap_or_default(),
        };
        if let Some(of) = &volume.gce_persistent_disk {
            return Some(disk(format!("gce {}", of.pd_name), of.read_only));
        }
        if let Some(of) = &volume.aws_elastic_block_store {
            return Some(disk(format!("aws {}", of.volume_id), None));
        }
        if let Some(of) = &volume.iscsi {
            return Some(disk(format!("iscsi {}", of.iqn), of.read_only));
        }
        let of = volume.rbd.as_ref()?;
        let pool = of.pool.as_deref().unwrap_or("rbd");
        Some(Self {
            servers: of.monitors.clone(),
            ..disk(format!("rbd {pool} {}", of.image), of.read_only)
        })
    }

    /// Whether both cannot be used on one node.
    #[must_use]
    pub fn conflicts(&self, other: &Self) -> bool {
        let is_same = self.identity == other.identity
            && (self.servers.is_empty()
                || self.servers.iter().any(|it| other.servers.contains(it)));
        is_same && !(self.is_shared && other.is_shared)
    }
}

/// The claims of a pod.
#[must_use]
pub(crate) fn claims(pod: &Pod) -> Vec<Claim> {
    let name = pod.metadata.name.as_deref().unwrap_or_default();
    let volumes = pod.spec.as_ref().and_then(|spec| spec.volumes.as_ref());
    let claim = |volume: &Volume| {
        if let Some(of) = &volume.persistent_volume_claim {
            return Some(Claim {
                name: of.claim_name.clone(),
                is_ephemeral: false,
            });
        }
        volume.ephemeral.as_ref()?;
        Some(Claim {
            name: format!("{name}-{}", volume.name),
            is_ephemeral: true,
        })
    };
    volumes.into_iter().flatten().filter_map(claim).collect()
}

/// The disks of a pod.
#[must_use]
pub(crate) fn disks(pod: &Pod) -> Vec<Disk> {
    let volumes = pod.spec.as_ref().and_then(|spec| spec.volumes.as_ref());
    volumes
        .into_iter()
        .flatten()
        .filter_map(Disk::read)
        .collect()
}
