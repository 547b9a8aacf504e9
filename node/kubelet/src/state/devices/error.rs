//! The errors of the device manager. Their messages appear in Events and in the status of pods.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use super::plugin;

/// Why a plugin was not registered, or a container did not get its devices.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "requested API version {0:?} is not supported by kubelet. Supported version is [{1:?}]"
    )]
    Version(String, &'static str),
    #[error("the ResourceName {0:?} is invalid")]
    ResourceName(String),
    #[error("endpoint {0:?} is not a socket in the device plugin directory")]
    Endpoint(String),
    #[error("the node already has {0} device plugin resources")]
    TooManyResources(usize),
    #[error("failed to connect to {0}: {1}")]
    Connect(String, #[source] plugin::Error),
    #[error("{0}")]
    Unavailable(String),
    #[error("device plugin of {0} was busy with other pods for {1:?}")]
    Busy(String, Duration),
    #[error("device plugin {method} rpc for {resource} failed with err: {source}")]
    Call {
        resource: String,
        method: &'static str,
        source: plugin::Error,
    },
    #[error("failed to write {}: {}", .0.display(), .1)]
    Checkpoint(PathBuf, #[source] io::Error),
}
