//! A running server or node: its flags, its start, the parts that it runs, and how a command finds it.

pub(crate) mod control_plane;
pub(crate) mod greeting;
pub(crate) mod instance;
pub(crate) mod local_node;
pub(crate) mod locate;
pub(crate) mod metrics;
pub(crate) mod node_addresses;
pub(crate) mod node_bootstrap;
mod node_feed;
pub(crate) mod node_images;
pub(crate) mod own_image;
pub(crate) mod preflight;
pub(crate) mod rbac;
pub(crate) mod report;
pub(crate) mod restart;
pub(crate) mod role_label;
pub(crate) mod roles;
pub(crate) mod server_process;
pub(crate) mod shared_files;
pub(crate) mod systemd;
pub(crate) mod tunnel_agent;
pub(crate) mod up_flags;
