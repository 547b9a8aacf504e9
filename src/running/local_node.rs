//! This machine's node: its configuration, its components, and what it owns on the host.

pub(crate) mod addon_agents;
pub(crate) mod address;
pub(crate) mod address_flags;
pub(crate) mod backup;
pub(crate) mod claim;
mod cni;
pub(crate) mod container_runtime;
pub(crate) mod daemons;
pub(crate) mod dns;
pub(crate) mod firewall;
pub(crate) mod graceful_stop;
pub(crate) mod identity;
mod images_dir;
pub(crate) mod lasting_data;
pub(crate) mod node;
pub(crate) mod node_config;
pub(crate) mod node_name;
mod node_network;
pub(crate) mod offline;
pub(crate) mod pod_cidr;
pub(crate) mod pods;
pub(crate) mod readiness;
mod standard_paths;
pub(crate) mod storage;
pub(crate) mod teardown;
mod volume_flags;
