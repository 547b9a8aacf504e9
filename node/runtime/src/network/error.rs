//! Errors of pod networking.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An error of the pod network.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The pod CIDR has not been set yet.
    #[error("the pod CIDR of this node is not known yet")]
    NoCidr,
    /// The pod CIDR is invalid.
    #[error("invalid pod CIDR {0:?}")]
    Cidr(String),
    /// All addresses are in use.
    #[error("no IP addresses available in range set: {0}")]
    Full(String),
    /// There are CNI config files, but none is valid.
    #[error("{0}")]
    Configuration(String),
    /// The configuration names a plugin whose binary is missing.
    #[error("cni plugin {0:?} is not installed")]
    NotInstalled(String),
    /// The cached failure of a plugin's `STATUS`.
    #[error(transparent)]
    Status(Arc<Error>),
    /// A CNI plugin failed.
    #[error("plugin type={plugin:?} failed ({}): {why}", .command.to_lowercase())]
    Plugin {
        /// Its type, which is the name of its binary.
        plugin: String,
        /// The CNI command.
        command: &'static str,
        /// Its error message.
        why: String,
    },
    /// All CNI plugins succeeded, but the pod has no IP.
    #[error("CNI network {0:?} assigned no IP address to the pod")]
    NoAddress(String),
    /// Applying the host port rules failed.
    #[error("failed to set up host ports: {0}")]
    Ports(#[from] nftables::Error),
    /// An interface vanished while it was set up.
    #[error("interface {0} no longer exists")]
    Gone(String),
    /// An operation on a network interface failed.
    #[error("failed to {what} {name}: {source}")]
    Interface {
        /// The operation that failed.
        what: &'static str,
        /// The object of the operation, such as an interface.
        name: String,
        /// The cause.
        source: io::Error,
    },
    /// Accessing a file or a sysctl failed.
    #[error("failed to {what} {path}: {source}")]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The file's path.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

impl Error {
    /// Adds the operation and path to an I/O error, for `map_err`.
    pub(super) fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            what,
            path: path.to_owned(),
            source,
        }
    }
}
