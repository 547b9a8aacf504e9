//! A server's async runtimes. Each has threads of its own, so that controllers that compute and a node that waits in the
//! kernel cannot keep the API from responding.

use tokio::runtime::Runtime;

use crate::host::runtime::{NODE_THREADS_MAX, start};

/// The watch cache and the scheduler are one task each, which could not keep more threads busy.
const API_THREADS_MAX: usize = 16;
const CONTROLLER_THREADS_MAX: usize = 8;

/// They are shut down in the order of the fields.
pub(super) struct Runtimes {
    /// The kubelet, the container runtime, kube-proxy, DNS and the node's add-ons.
    pub(super) node: Runtime,
    /// The controllers, the scheduler and the servers' add-ons.
    pub(super) controllers: Runtime,
    /// The store and the API server.
    pub(super) api: Runtime,
}

impl Runtimes {
    pub(super) fn start() -> anyhow::Result<Self> {
        Ok(Self {
            node: start("node", NODE_THREADS_MAX)?,
            controllers: start("controllers", CONTROLLER_THREADS_MAX)?,
            api: start("api", API_THREADS_MAX)?,
        })
    }
}
