//! An empty AppArmor policy namespace, for containers that name no profile on a node that lacks the default one.
//!
//! When an unconfined process executes a program, the kernel attaches the profile that its namespace has for that path,
//! although the path is a container's and the profile was written for the host's program. In a namespace without profiles
//! the process stays unconfined. Unlike a profile that allows everything, this needs no parser, and cannot lack a rule
//! for something that a later kernel mediates.

use std::{fs, io};

use proto::cri::{LinuxContainerSecurityContext, NamespaceMode};
use rustix::fs::Mode;
use rustix::io::Errno;
use rustix::mount::{FsMountFlags, FsOpenFlags, MountAttrFlags};

use crate::plan::capabilities;

const NAME: &str = "pintle";
/// Ubuntu's switch with which only a profile can allow a user namespace.
const RESTRICTS_USER_NAMESPACES: &str = "/proc/sys/kernel/apparmor_restrict_unprivileged_userns";

/// The label that puts a container into the namespace; `None` if it keeps the runtime's.
pub(crate) fn label(security: &LinuxContainerSecurityContext) -> Option<String> {
    if !super::may_confine() {
        return None;
    }
    let is_restricted = fs::read(RESTRICTS_USER_NAMESPACES).is_ok_and(|it| it.starts_with(b"1"));
    if needs_host_policy(security, is_restricted) {
        return None;
    }
    match create() {
        Ok(exists) => exists.then(|| format!(":{NAME}:unconfined")),
        Err(error) => {
            tracing::warn!(
                namespace = NAME,
                %error,
                "failed to create an AppArmor namespace, so the host's profiles attach to a container's programs"
            );
            None
        }
    }
}

/// Whether a container has chosen its confinement, or may depend on the host's profiles: to load them, as the peer
/// `unconfined` of their rules, or for the permission to create user namespaces.
fn needs_host_policy(
    security: &LinuxContainerSecurityContext,
    restricts_user_namespaces: bool,
) -> bool {
    let has_chosen = security.apparmor.is_some() || !security.apparmor_profile.is_empty();
    let granted = capabilities::of(security).granted;
    let has = |name| capabilities::bit(name).is_some_and(|bit| granted & bit != 0);
    let namespaces = security.namespace_options.as_ref();
    // A sibling's profile would not restrict its signals into the namespace.
    let shares_processes = namespaces.is_some_and(|it| it.pid() != NamespaceMode::Container);
    let may_unshare = has("SYS_ADMIN") || !crate::seccomp::is_default(security);
    has_chosen || has("MAC_ADMIN") || shares_processes || (restricts_user_namespaces && may_unshare)
}

/// Creates the namespace if it is missing. Returns `false` on a node that is itself in one, as under LXD.
fn create() -> io::Result<bool> {
    // A node in a container has no `/sys/kernel/security`.
    let context = rustix::mount::fsopen("securityfs", FsOpenFlags::FSOPEN_CLOEXEC)?;
    rustix::mount::fsconfig_create(&context)?;
    let flags = FsMountFlags::FSMOUNT_CLOEXEC;
    let mount = rustix::mount::fsmount(&context, flags, MountAttrFlags::empty())?;
    let level = fs::read_to_string(beneath::path_of(&mount).join("apparmor/.ns_level"))?;
    if level.trim() != "0" {
        return Ok(false);
    }
    // Two concurrent `mkdir`s of one namespace cause a kernel oops, after which every later one hangs. The lock is on
    // this file because all nodes of a machine share it, and only root can open it.
    let lock = fs::File::open(beneath::path_of(&mount).join("apparmor/policy/.load"))?;
    lock.lock()?;
    let path = format!("apparmor/policy/namespaces/{NAME}");
    match rustix::fs::mkdirat(&mount, path, Mode::from_raw_mode(0o755)) {
        Ok(()) | Err(Errno::EXIST) => Ok(true),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests;
