//! The errors of CSI operations. Their messages appear in Events.

use std::io;

use super::record::FILE;
use crate::host::plugin_socket::{CallError, ConnectError, truncate};

/// Why registering a driver, or an operation on a volume, failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// A validation message.
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
    #[error(transparent)]
    Api(#[from] reconcile::Error),
    #[error("driver name {0} not found in the list of registered CSI drivers")]
    NotRegistered(String),
    #[error("failed to add CSI driver {} to the node: {}", .0, truncate(&.1.to_string()))]
    Register(String, #[source] reconcile::Error),
    #[error("failed to get CSIDriver {0}: {1}")]
    GetDriver(String, #[source] Box<kube::Error>),
    #[error("failed to get VolumeAttachment {0}: {1}")]
    GetAttachment(String, #[source] reconcile::Error),
    #[error("failed to get Secret {0}: {1}")]
    GetSecret(String, #[source] reconcile::Error),
    #[error("failed to fetch token: {0}")]
    Token(#[source] reconcile::Error),
    #[error(
        "timed out waiting for VolumeAttachment {name}: is the driver's external-attacher running, or should \
         CSIDriver {driver} have attachRequired: false?"
    )]
    AttachTimeout { name: String, driver: String },
    #[error("VolumeAttachment {0} is not attached")]
    NotAttached(String),
    #[error("volume uses the ReadWriteOncePod access mode and is already in use by another pod")]
    InUse,
    #[error("timed out waiting for the volume")]
    Overdue,
    #[error("the pod is terminating")]
    Terminating,
    #[error("failed to write {FILE}: {0}")]
    WriteRecord(#[source] Box<Error>),
    #[error("failed to read {FILE}: {source}; {cleanup}")]
    ReadRecord {
        source: io::Error,
        cleanup: Box<Error>,
    },
    #[error("UnmountVolume.TearDown failed for volume {0:?} : {1}")]
    TearDown(std::ffi::OsString, #[source] Box<Error>),
}
