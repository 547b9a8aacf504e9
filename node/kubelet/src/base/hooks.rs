//! Extension points for a program that embeds the kubelet.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{PersistentVolume, Pod};

use crate::base::pods::{Pods, VolumeUsage};

/// Why a hook has failed. The kubelet only reports it.
pub type HookError = Box<dyn std::error::Error + Send + Sync>;

/// Steps in a pod's start. An error becomes an Event of the pod, and the step is retried.
#[async_trait]
pub trait Hooks: Send + Sync + 'static {
    /// Runs before the first container of a sandbox starts. Not called for static pods and pods on the host's network.
    async fn prepare_network(&self, _pod: &Pod, _ips: &[String]) -> Result<(), HookError> {
        Ok(())
    }

    /// Runs before a pod uses a `local` PersistentVolume. May return the directory to use instead of the volume's path.
    async fn prepare_volume(
        &self,
        _pod: &Pod,
        _volume: &PersistentVolume,
    ) -> Result<Option<PathBuf>, HookError> {
        Ok(None)
    }

    /// Whether the pod with this UID has been paused at any time `since`. A probe that failed then does not count.
    fn was_paused(&self, _uid: &str, _since: Instant) -> bool {
        false
    }

    /// Runs before an authorized request to the kubelet's API is handled. An error is the reason for refusing it.
    async fn check_request(&self, _headers: &http::HeaderMap) -> Result<(), HookError> {
        Ok(())
    }

    /// Whether an authorized POST to this path is upgraded and passed to [`Hooks::serve`].
    fn serves(&self, _path: &str) -> bool {
        false
    }

    /// Takes over an upgraded connection.
    async fn serve(&self, _connection: hyper::upgrade::Upgraded, _pods: Arc<dyn Pods>) {}

    /// The usage of the `local` PersistentVolume of this name, if that of its file system would be misleading.
    fn volume_usage(&self, _volume: &str) -> Option<VolumeUsage> {
        None
    }

    /// The `local` PersistentVolumes that hold more than their size, on a disk that is short of space. Runs at each check
    /// for node pressure. Their pods are evicted before [`reclaim_disk`](Self::reclaim_disk) runs.
    async fn oversized_volumes(&self, _has_disk_pressure: bool) -> Vec<OversizedVolume> {
        Vec::new()
    }

    /// Runs under disk pressure, before a pod is evicted. Frees some space on the file system of the kubelet's
    /// directory, and returns false if there is nothing left to free.
    async fn reclaim_disk(&self) -> bool {
        false
    }
}

/// A `local` PersistentVolume that holds more than its size.
#[derive(Clone, Debug)]
pub struct OversizedVolume {
    /// The name of the PersistentVolume.
    pub name: String,
    /// Its usage and size.
    pub usage: VolumeUsage,
    /// Whether its pods are to be evicted even if no threshold is met, since it may have a disk of its own.
    pub is_disk_nearly_full: bool,
}

/// The hooks of a kubelet that runs alone.
pub(crate) struct NoHooks;

impl Hooks for NoHooks {}

impl std::fmt::Debug for dyn Hooks {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Hooks")
    }
}
