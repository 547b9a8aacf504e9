//! The errors of volume setup. Their messages appear in Events, and follow Kubernetes'.

use std::io;

use super::nfs;
use crate::base::budget::Exceeded;
use crate::base::expand;
use crate::base::hooks::HookError;
use crate::base::resources::MediumError;
use crate::rules::downward_api::UnsupportedResource;
use crate::rules::trust_bundles;
use crate::state::csi_state;

/// Why a volume cannot be set up, or mounted into a container.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    /// A validation message about the pod, or about an object or path that it names.
    #[error("{0}")]
    Invalid(String),
    #[error("{0} {1:?} not found")]
    NotFound(&'static str, String),
    #[error("error getting {0}: {1}")]
    Get(String, #[source] Box<kube::Error>),
    /// The two would share a mount point.
    #[error("an inline volume has the name of a PersistentVolume of this pod")]
    NameConflict,
    #[error("volume type is not supported")]
    UnsupportedVolume,
    #[error("PersistentVolume type is not supported: only csi, local, nfs and hostPath are")]
    UnsupportedPersistentVolume,
    #[error("failed to fetch token: {0}")]
    NoToken(String),
    #[error("{0}")]
    NoCertificate(String),
    #[error("failed to create hostPath {0}: {1}")]
    HostPath(String, #[source] io::Error),
    #[error("failed to prepare subPath for volumeMount {0:?}: {1}")]
    SubPath(String, #[source] io::Error),
    #[error("failed to apply fsGroup: {0}")]
    FsGroup(#[source] io::Error),
    #[error("{0}")]
    Hook(HookError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Nfs(#[from] nfs::Error),
    #[error(transparent)]
    Csi(Box<csi_state::Error>),
    #[error(transparent)]
    TooLarge(#[from] Exceeded),
    #[error(transparent)]
    Expand(#[from] expand::Error),
    #[error(transparent)]
    Medium(#[from] MediumError),
    #[error(transparent)]
    Resource(#[from] UnsupportedResource),
    #[error(transparent)]
    TrustBundle(#[from] trust_bundles::Error),
}
