//! A node whose machine is a set of namespaces: a container of Docker or Podman, or those of `pintle rootless`.

pub(crate) mod cgroup;
pub(crate) mod init;

use std::ffi::OsStr;

use procfs::process::Process;

/// Set for the commands that `pintle rootless` runs.
pub(crate) const ROOTLESS: &str = "PINTLE_IN_ROOTLESS";

/// Whether this process is in the namespaces of `pintle rootless`, which have no cgroups.
pub(crate) fn is_rootless() -> bool {
    std::env::var_os(ROOTLESS).is_some()
}

/// Whether another process is in those namespaces, and this one is not.
pub(crate) fn is_apart_in_rootless(pid: u32) -> bool {
    let environment = Process::new(pid.cast_signed()).and_then(|it| it.environ());
    !is_rootless() && environment.is_ok_and(|it| it.contains_key(OsStr::new(ROOTLESS)))
}
