//! Which pods write data that outlasts a purge of their node. In doubt, a pod's data counts as lasting.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use kubelet::cri::Cri;
use kubelet::sandbox::UID;
use proto::cri::{Container, ContainerStatusRequest, Mount};

use crate::state::data_dir::VOLUMES;

/// The directory of a pod's CSI volumes, which also has a record of each block device.
const CSI: &str = "volumes/kubernetes.io~csi";

/// A purge that is about to happen.
pub(crate) struct Purge {
    pub(crate) data_dir: PathBuf,
    /// The names of the local volumes that it deletes.
    pub(crate) deleted_volumes: Vec<String>,
}

impl Purge {
    /// Whether any of a pod's containers can write to something that stays.
    pub(super) async fn spares_data_of(&self, cri: &Cri, pod: &[Container]) -> bool {
        for container in pod {
            let request = ContainerStatusRequest {
                container_id: container.id.clone(),
                verbose: false,
            };
            let response = cri.runtime().container_status(request).await;
            let status = response.ok().and_then(|it| it.into_inner().status);
            let Some((status, uid)) = status.zip(container.labels.get(UID)) else {
                return true;
            };
            let csi = self.data_dir.join("kubelet/pods").join(uid).join(CSI);
            if csi.exists() || status.mounts.iter().any(|it| self.spares(it, uid)) {
                return true;
            }
        }
        false
    }

    fn spares(&self, mount: &Mount, uid: &str) -> bool {
        if mount.readonly || mount.host_path.is_empty() {
            return false;
        }
        let is_kept = |volume: &str| !self.deleted_volumes.iter().any(|it| it == volume);
        // The kubelet may know its directory under a standard path.
        if let Some((_, in_pod)) = mount.host_path.split_once(&format!("/pods/{uid}/")) {
            return match *Vec::from_iter(in_pod.split('/')) {
                ["volumes", "kubernetes.io~local-volume", volume, ..] => is_kept(volume),
                ["volumes", "kubernetes.io~empty-dir", ..] => false,
                ["volumes" | "volume-subpaths", ..] => true,
                _ => false,
            };
        }
        let below = Path::new(&mount.host_path).strip_prefix(self.data_dir.join(VOLUMES));
        let volume = below.ok().and_then(|it| it.iter().next()?.to_str());
        volume.is_none_or(is_kept)
    }
}
