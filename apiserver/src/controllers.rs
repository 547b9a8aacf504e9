//! The server's own controllers: background loops that watch the cache and write through the server.

pub(crate) mod crd;
pub(crate) mod flow_control;
pub(crate) mod identity_lease;
pub(crate) mod kubernetes_service;
pub(crate) mod legacy_token_usage;
pub(crate) mod policy_status;
mod service_repair;
