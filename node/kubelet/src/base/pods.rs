//! A read-only view of this node's pods, for the kubelet's HTTP server.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use tokio_util::sync::CancellationToken;

/// Numbers of terminated containers, by container type, exit code and reason.
pub type Terminations = BTreeMap<(&'static str, i32, String), u64>;

/// A PVC that a pod has mounted.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct MountedClaim {
    /// The namespace of the claim and the pod.
    pub namespace: String,
    /// The claim's name.
    pub name: String,
    /// The pod's UID.
    pub pod_uid: String,
    /// The name of the volume in the pod.
    pub volume: String,
    /// Where it is mounted on the node.
    pub path: PathBuf,
    /// Its usage, if it shares a file system with other data.
    pub usage: Option<VolumeUsage>,
}

/// The measured usage of a volume, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct VolumeUsage {
    /// The bytes in use.
    pub used: u64,
    /// Its size.
    pub capacity: u64,
}

/// The node's pods with the kubelet's own status, which is at least as new as the API server's. Containers are looked
/// up by the IDs in it.
pub trait Pods: Send + Sync + 'static {
    /// Returns all pods of this node.
    fn all(&self) -> Vec<Arc<Pod>>;

    /// Returns the pod with this namespace and name.
    fn get(&self, namespace: &str, name: &str) -> Option<Arc<Pod>>;

    /// Cancelled once the API server's pods are known.
    fn synced(&self) -> CancellationToken;

    /// Returns how many containers have terminated since the kubelet started.
    fn terminations(&self) -> Terminations {
        Terminations::new()
    }

    /// Returns the PVCs that the pods have mounted.
    fn claims(&self) -> Vec<MountedClaim> {
        Vec::new()
    }
}
