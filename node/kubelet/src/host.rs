//! Access to the runtime, the API server, and the host's cgroups, files and sockets.

pub(crate) mod action;
pub(crate) mod cgroup;
pub mod cri;
pub(crate) mod events;
pub(crate) mod fs_group;
pub(crate) mod machine;
pub(crate) mod objects;
pub(crate) mod plugin_socket;
pub(crate) mod pod_dir;
pub(crate) mod pressure;
