//! Confinement of a process of Pintle that parses traffic from the network, with the means that containers get.

use std::path::Path;
use std::{fs, io};

use proto::cri::LinuxContainerResources;
use rustix::process::{DumpableBehavior, Resource, Rlimit, setrlimit};
use rustix::thread::{CapabilitySet, CapabilitySets};

use crate::cgroup::Tree;
use crate::init::process::become_user;
use crate::spec::{Identity, Process};

/// That of a node-critical pod.
const OOM_SCORE_ADJ: i32 = -997;
/// The size of a file that it has open for writing, which is only its stderr.
const MAX_FILE_BYTES: u64 = 64 << 10;

/// The restrictions on a confined process.
#[derive(Clone, Copy, Debug)]
pub struct Confinement<'a> {
    /// Its UID and GID. In a user namespace without this ID, it keeps its own.
    pub user: u32,
    /// An empty directory.
    pub root: &'a Path,
    /// Its cgroup in every hierarchy, which takes it out of a systemd unit's.
    pub cgroup: &'a str,
    /// Its memory limit: that of the cgroup, or else of its data segment.
    pub memory_bytes: u64,
}

/// A step of the confinement has failed.
#[derive(Debug, thiserror::Error)]
#[error("failed to {step}: {source}")]
pub struct Error {
    step: &'static str,
    source: io::Error,
}

impl Confinement<'_> {
    /// Confines this process, which must have one thread. It can then use memory, threads, IP sockets and the
    /// descriptors that it has, and can neither open a file, nor start, signal or inspect a process.
    ///
    /// # Errors
    ///
    /// If any part fails. The process must then exit.
    pub fn enter(&self) -> Result<(), Error> {
        let failed = |step| move |source| Error { step, source };
        let filter = crate::seccomp::daemon::filter(std::process::id());
        let filter = filter
            .map_err(|cause| failed("compile the seccomp filter")(io::Error::other(cause)))?;
        let has_user = ["uid_map", "gid_map"].iter().all(|map| {
            let map = fs::read_to_string(Path::new("/proc/self").join(map));
            // A kernel without user namespaces has no maps.
            map.ok().is_none_or(|map| is_mapped(&map, self.user))
        });
        self.limit_resources()
            .map_err(failed("set the resource limits"))?;
        let chroot =
            || rustix::process::chroot(self.root).and_then(|()| rustix::process::chdir("/"));
        chroot().map_err(|error| failed("enter the empty root")(error.into()))?;
        self.drop_privileges(has_user)
            .map_err(failed("drop the privileges"))?;
        sys::seccomp::load(&filter).map_err(failed("load the seccomp filter"))
    }

    fn limit_resources(&self) -> io::Result<()> {
        let limit = |resource, bytes| {
            let (current, maximum) = (Some(bytes), Some(bytes));
            setrlimit(resource, Rlimit { current, maximum })
        };
        let has_limit = self.enter_cgroup().unwrap_or_else(|error| {
            tracing::warn!(cgroup = self.cgroup, %error, "failed to move a daemon to its cgroup: stopping a systemd unit may kill it");
            false
        });
        if !has_limit {
            limit(Resource::Data, self.memory_bytes)?;
        }
        limit(Resource::Fsize, MAX_FILE_BYTES)?;
        sys::process::set_oom_score_adj(OOM_SCORE_ADJ)
    }

    /// Returns whether the cgroup limits memory.
    fn enter_cgroup(&self) -> io::Result<bool> {
        let resources = LinuxContainerResources {
            memory_limit_in_bytes: self.memory_bytes.cast_signed(),
            ..LinuxContainerResources::default()
        };
        let tree = Tree::find()?;
        let groups = tree.create(self.cgroup, &LinuxContainerResources::default())?;
        // cgroup v2 may lack the memory controller.
        let has_limit = tree.update(self.cgroup, &resources).is_ok();
        for group in &groups {
            fs::write(group.directory.join("cgroup.procs"), "0")?;
        }
        let mut hierarchies = groups.iter().map(|group| group.hierarchy.as_deref());
        Ok(has_limit && hierarchies.any(|name| name.is_none_or(|name| name.contains("memory"))))
    }

    fn drop_privileges(&self, has_user: bool) -> io::Result<()> {
        if has_user {
            let identity = Identity {
                uid: self.user,
                gid: self.user,
                ..Identity::default()
            };
            become_user(&identity, &Process::default()).map_err(io::Error::other)?;
        }
        let none = CapabilitySets {
            effective: CapabilitySet::empty(),
            permitted: CapabilitySet::empty(),
            inheritable: CapabilitySet::empty(),
        };
        rustix::thread::set_capabilities(None, none)?;
        rustix::thread::set_no_new_privs(true)?;
        Ok(rustix::process::set_dumpable_behavior(
            DumpableBehavior::NotDumpable,
        )?)
    }
}

/// Whether the text of a `uid_map` or `gid_map` has an ID.
fn is_mapped(map: &str, id: u32) -> bool {
    map.lines().any(|line| {
        let numbers = line.split_whitespace().filter_map(|it| it.parse().ok());
        matches!(numbers.collect::<Vec<u64>>()[..], [first, _, count] if (first..first + count).contains(&id.into()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_namespace_may_lack_the_user() {
        assert!(is_mapped("         0          0 4294967295\n", 65_520));
        assert!(is_mapped("0 1000 1\n1 100000 65535\n", 65_520));
        assert!(!is_mapped("0 1000 1\n", 65_520));
    }
}
