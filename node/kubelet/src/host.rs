//! Access to the host's cgroups, files and sockets.

pub(crate) mod cgroup;
pub(crate) mod fs_group;
pub(crate) mod plugin_socket;
pub(crate) mod pod_dir;
