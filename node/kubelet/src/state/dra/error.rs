//! The errors of dynamic resource allocation. Their messages appear in Events.

use std::path::PathBuf;

use crate::host::plugin_socket::{CallError, ConnectError};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("invalid DRA driver {0:?}: {1}")]
    InvalidDriver(String, &'static str),
    #[error("DRA driver {0} is not registered")]
    NotRegistered(String),
    #[error("the ResourceClaim for {0:?} has not been created yet")]
    NotCreated(String),
    #[error("failed to get ResourceClaim {0}: {1}")]
    Get(String, #[source] Box<reconcile::Error>),
    #[error("ResourceClaim {0} is not allocated")]
    NotAllocated(String),
    #[error("ResourceClaim {0} is not reserved for this pod")]
    NotReserved(String),
    #[error("old ResourceClaim with same name {0} and different UID {1} still exists")]
    Replaced(String, String),
    #[error("the earlier allocation of ResourceClaim {0} is still in use")]
    Reallocated(String),
    #[error("{method} of DRA driver {driver} failed for ResourceClaim {claim}: {source}")]
    Driver {
        method: &'static str,
        driver: String,
        claim: String,
        source: Box<Error>,
    },
    #[error("{0}")]
    Rejected(String),
    #[error("the response has no result for it")]
    Skipped,
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
    #[error("failed to write {}: {}", .0.display(), .1)]
    Checkpoint(PathBuf, #[source] std::io::Error),
}
