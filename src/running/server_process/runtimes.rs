//! A server's async runtimes. Each has threads of its own, so that controllers that compute and a node that waits in the
//! kernel cannot keep the API from responding.

use anyhow::Context as _;
use tokio::runtime::{Builder, Runtime};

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
        let start = |name: &str| {
            Builder::new_multi_thread()
                .thread_name(name)
                // An in-process request is handled on its caller's thread.
                .thread_stack_size(apiserver::run::THREAD_STACK)
                .enable_all()
                .build()
                .context("failed to start the async runtime")
        };
        Ok(Self {
            node: start("node")?,
            controllers: start("controllers")?,
            api: start("api")?,
        })
    }
}
