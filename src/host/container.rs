//! A node whose machine is a set of namespaces: a container of Docker or Podman, or those of `pintle rootless`.

pub(crate) mod cgroup;
pub(crate) mod init;

/// Set for the commands that `pintle rootless` runs.
pub(crate) const ROOTLESS: &str = "PINTLE_IN_ROOTLESS";

/// Whether this process is in the namespaces of `pintle rootless`, which have no cgroups.
pub(crate) fn is_rootless() -> bool {
    std::env::var_os(ROOTLESS).is_some()
}
