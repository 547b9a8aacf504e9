//! Extension points for a program that embeds the kubelet.

use std::path::PathBuf;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{PersistentVolume, Pod};

use crate::pods::VolumeUsage;

/// Steps in a pod's start. An error becomes an Event of the pod, and the step is retried.
#[async_trait]
pub trait Hooks: Send + Sync + 'static {
    /// Runs before the first container of a sandbox starts. Not called for static pods and pods on the host's network.
    async fn prepare_network(&self, _pod: &Pod, _ips: &[String]) -> Result<(), String> {
        Ok(())
    }

    /// Runs before a pod uses a `local` PersistentVolume. May return the directory to use instead of the volume's path.
    async fn prepare_volume(
        &self,
        _pod: &Pod,
        _volume: &PersistentVolume,
    ) -> Result<Option<PathBuf>, String> {
        Ok(None)
    }

    /// The usage of the `local` PersistentVolume of this name, if that of its file system would be misleading.
    fn volume_usage(&self, _volume: &str) -> Option<VolumeUsage> {
        None
    }

    /// Runs under disk pressure, before a pod is evicted. Frees some space on the file system of the kubelet's
    /// directory, and returns false if there is nothing left to free.
    async fn reclaim_disk(&self) -> bool {
        false
    }
}

/// The hooks of a kubelet that runs alone.
pub(crate) struct NoHooks;

impl Hooks for NoHooks {}
