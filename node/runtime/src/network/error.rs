//! Errors of pod networking.

use std::io;
use std::path::{Path, PathBuf};

/// Why a pod has no network.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The pod CIDR has not been set yet.
    #[error("the pod CIDR of this node is not known yet")]
    NoCidr,
    /// The range of addresses is none.
    #[error("invalid pod CIDR {0:?}")]
    Cidr(String),
    /// All addresses are in use.
    #[error("no IP addresses available in range set: {0}")]
    Full(String),
    /// Files of CNI configuration are there, and none can be used.
    #[error("{0}")]
    Configuration(String),
    /// A CNI plugin failed.
    #[error("plugin type={plugin:?} failed ({}): {why}", .command.to_lowercase())]
    Plugin {
        /// Its type, which is the name of its program.
        plugin: String,
        /// What it was to do.
        command: &'static str,
        /// What it complains of.
        why: String,
    },
    /// All CNI plugins did their part, and the pod has no address.
    #[error("CNI network {0:?} assigned no IP address to the pod")]
    NoAddress(String),
    /// The kernel does not have ports of the node lead to the pod.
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
        /// What came of it.
        source: io::Error,
    },
    /// The disk or a setting of the kernel failed.
    #[error("failed to {what} {path}: {source}")]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The file's path.
        path: PathBuf,
        /// What came of it.
        source: io::Error,
    },
}

impl Error {
    /// To be used with `map_err`.
    pub(super) fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            what,
            path: path.to_owned(),
            source,
        }
    }
}
