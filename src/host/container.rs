//! A node whose machine is a set of namespaces: a container of Docker or Podman, or those of `pintle rootless`.

pub(crate) mod cgroup;
pub(crate) mod init;

/// Set for the commands that `pintle rootless` runs.
pub(crate) const ROOTLESS: &str = "PINTLE_IN_ROOTLESS";

/// Whether this process is in the namespaces of `pintle rootless`, which have no cgroups.
pub(crate) fn is_rootless() -> bool {
    std::env::var_os(ROOTLESS).is_some()
}

/// Whether another process is in those namespaces, and this one is not.
pub(crate) fn is_apart_in_rootless(pid: u32) -> bool {
    let environment = std::fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
    let mut variables = environment.split(|byte| *byte == 0);
    !is_rootless() && variables.any(|variable| variable.starts_with(ROOTLESS.as_bytes()))
}
