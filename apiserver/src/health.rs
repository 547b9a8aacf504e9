//! The paths of the health endpoints, and the bootstrap state that they report. The checks are in `server::health`.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};

/// In the response to a node's health probe: how many nodes the cluster has.
pub const NODE_COUNT_HEADER: &str = "pintle-nodes";

/// Which of the bootstrap objects have been created.
#[derive(Debug, Default)]
pub struct BootstrapStatus {
    /// Whether the system namespaces exist.
    pub namespaces: AtomicBool,
    /// Whether the bootstrap RBAC roles exist, or RBAC is off.
    pub roles: AtomicBool,
}

/// The health check of the store member in this process.
#[derive(Default)]
pub struct LocalStore(OnceLock<Box<dyn Fn() -> bool + Send + Sync>>);

impl LocalStore {
    /// Declares how to see that the member cannot take writes while those of other servers can. The server is then not
    /// ready, and leaves the `kubernetes` Service. Only the first call counts.
    pub fn register(&self, is_unfit: impl Fn() -> bool + Send + Sync + 'static) {
        self.0.get_or_init(|| Box::new(is_unfit));
    }

    pub(crate) fn is_unfit(&self) -> bool {
        self.0.get().is_some_and(|is_unfit| is_unfit())
    }
}

/// A step of the server's startup that has a health check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// The system PriorityClasses exist.
    PriorityClasses,
    /// The APIService controller has finished its first pass.
    ApiServices,
    /// The controller of the extension-apiserver-authentication ConfigMap has finished its first pass.
    AuthenticationInfo,
    /// The controllers of the `kubernetes` Service and of leaked allocations run.
    Services,
}

/// The startup steps that are done.
#[derive(Debug, Default)]
pub(crate) struct Startup(AtomicU8);

impl Startup {
    pub(crate) fn finish(&self, step: Step) {
        self.0.fetch_or(1 << step as u8, Ordering::Relaxed);
    }

    pub(crate) fn is_done(&self, step: Step) -> bool {
        self.0.load(Ordering::Relaxed) & (1 << step as u8) != 0
    }
}

/// Splits a health check path into its endpoint and the name of the check.
#[must_use]
pub fn named(path: &str) -> Option<(&'static str, &str)> {
    ["healthz", "livez", "readyz"].into_iter().find_map(|name| {
        let rest = path.strip_prefix('/')?.strip_prefix(name)?;
        match rest.strip_prefix('/') {
            Some(check) => Some((name, check)),
            None => rest.is_empty().then_some((name, "")),
        }
    })
}
