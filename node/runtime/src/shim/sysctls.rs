//! The sysctls that a pod may set: those of its own namespaces. Any other would change the host. The messages are runc's.

use std::path::PathBuf;

use crate::message::Pod;

/// Those in `kernel` that belong to an IPC namespace.
const IPC: [&str; 8] = [
    "msgmax",
    "msgmnb",
    "msgmni",
    "sem",
    "shm_rmid_forced",
    "shmall",
    "shmmax",
    "shmmni",
];

/// Why a pod may not set a sysctl.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("sysctl {0:?} is not a valid name")]
    Invalid(String),
    #[error("sysctl {0:?} is not allowed in the hosts ipc namespace")]
    HostIpc(String),
    #[error("sysctl {0:?} not allowed in host network namespace")]
    HostNetwork(String),
    #[error("sysctl {0:?} is not in a separate kernel namespace")]
    NotNamespaced(String),
}

/// The file of a sysctl, relative to `/proc`.
///
/// # Errors
///
/// If it is not the pod's own.
pub(crate) fn path(pod: &Pod, name: &str) -> Result<PathBuf, Error> {
    // As in sysctl(8), the first separator counts. If it is a dot, a slash stands for a dot within a component.
    let parts: Vec<String> = match name.matches(['.', '/']).next() {
        Some("/") => name.split('/').map(str::to_owned).collect(),
        _ => name.split('.').map(|it| it.replace('/', ".")).collect(),
    };
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
    if parts.iter().any(|part| ["", ".", ".."].contains(part)) {
        return Err(Error::Invalid(name.to_owned()));
    }
    let (is_own, error): (bool, fn(String) -> Error) = match parts[..] {
        ["net", _, ..] => (pod.network, Error::HostNetwork),
        ["fs", "mqueue", _] => (pod.ipc, Error::HostIpc),
        ["kernel", last] if IPC.contains(&last) => (pod.ipc, Error::HostIpc),
        ["kernel", "domainname"] => (pod.hostname.is_some(), Error::NotNamespaced),
        ["user", _] => (pod.user_namespace.is_some(), Error::NotNamespaced),
        _ => (false, Error::NotNamespaced),
    };
    match is_own {
        true => Ok(["sys"].into_iter().chain(parts).collect()),
        false => Err(error(name.to_owned())),
    }
}
