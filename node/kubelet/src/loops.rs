//! The node's background loops and services, which run beside the pod workers.

pub(crate) mod clean;
pub(crate) mod credentials;
pub(crate) mod evict;
pub(crate) mod node;
pub mod offline_stop;
pub(crate) mod pleg;
pub(crate) mod plugins;
pub(crate) mod pod_resources;
pub(crate) mod rotate;
pub(crate) mod static_pods;
pub(crate) mod status_manager;
