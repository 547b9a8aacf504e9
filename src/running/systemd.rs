//! A running process's integration with systemd: readiness, and graceful node shutdown.

pub(crate) mod notify;
pub(crate) mod shutdown;
