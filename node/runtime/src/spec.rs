//! The container spec passed to the init process, comparable to an OCI runtime spec. It is fully resolved: init only
//! applies it.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The fully resolved spec of a container.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Spec {
    /// Directories of control groups to join, one for each hierarchy.
    pub(crate) groups: Vec<Group>,
    /// Whether the container sees its control group as the root: with version 2 only.
    pub(crate) group_namespace: bool,
    /// Directories of the image, lowest first.
    pub(crate) layers: Vec<PathBuf>,
    /// Holds `upper`, `work` and `root`.
    pub(crate) directory: PathBuf,
    pub(crate) read_only: bool,
    /// Device files work that the container makes on its own layer.
    pub(crate) devices_anywhere: bool,
    /// The pod's `/dev/shm`, the only source that is mounted in the shim's namespace instead of the
    /// host's. A shim of protocol 0 drops this field; then all sources are resolved in its namespace.
    #[serde(default)]
    pub(crate) shm: Option<PathBuf>,
    /// The paths that the image declares as `VOLUME`, parents first.
    #[serde(default)]
    pub(crate) volumes: Vec<String>,
    /// In the order in which they are made.
    pub(crate) mounts: Vec<Mount>,
    pub(crate) devices: Vec<Device>,
    pub(crate) masked_paths: Vec<String>,
    pub(crate) read_only_paths: Vec<String>,
    pub(crate) process: Process,
}

/// A control group of one hierarchy.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Group {
    pub(crate) directory: PathBuf,
    /// The name of its hierarchy below `/sys/fs/cgroup`; none in version 2.
    pub(crate) hierarchy: Option<String>,
}

/// A mount in a container.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Mount {
    /// Where, as the container sees it.
    pub(crate) target: String,
    pub(crate) source: Source,
    pub(crate) read_only: bool,
    /// Whether a host path is ID-mapped to the pod's user namespace.
    #[serde(default)]
    pub(crate) id_mapped: bool,
}

/// The source of a mount.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Source {
    /// A file or directory of the host, with all that is mounted below.
    Host {
        path: PathBuf,
        propagation: Propagation,
        /// Everything below becomes read-only too.
        recursive_read_only: bool,
        /// Whether device nodes are usable (no `nodev`).
        devices: bool,
    },
    /// The files of an image, which nobody can change.
    Image {
        layers: Vec<PathBuf>,
        /// What of them; empty for all.
        part: String,
    },
    /// A new file system.
    New {
        kind: String,
        options: String,
        /// Programs can be run from it.
        exec: bool,
        /// Whether device nodes are usable (no `nodev`).
        devices: bool,
    },
    /// The control groups of the container.
    Groups,
}

/// Whether mounts made later are seen on the other side.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Propagation {
    Private,
    HostToContainer,
    Bidirectional,
}

/// A device file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Device {
    pub(crate) path: String,
    /// Type and permissions, as in `st_mode`.
    pub(crate) mode: u32,
    pub(crate) major: u32,
    pub(crate) minor: u32,
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    /// What the container may do with it: some of `rwm`.
    pub(crate) access: String,
}

/// A program, and as whom it runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Process {
    pub(crate) arguments: Vec<String>,
    /// `NAME=value`.
    pub(crate) environment: Vec<String>,
    pub(crate) directory: String,
    pub(crate) user: User,
    pub(crate) terminal: bool,
    pub(crate) capabilities: Capabilities,
    pub(crate) no_new_privileges: bool,
    /// Filters of system calls, in the order of their installation; each instruction as `sock_filter` in memory.
    pub(crate) filters: Vec<Vec<u64>>,
    pub(crate) oom_score_adj: i32,
    /// The name of a loaded AppArmor profile.
    #[serde(default)]
    pub(crate) apparmor: Option<String>,
    /// The mappings of the pod's user namespace, if it has one. `user` is relative to it.
    #[serde(default)]
    pub(crate) user_namespace: Option<IdMap>,
}

/// The host IDs of a user namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct IdMap {
    pub(crate) uids: IdRange,
    pub(crate) gids: IdRange,
}

/// Maps `length` IDs from 0 to those from `host`. It is not empty, and does not overflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct IdRange {
    pub(crate) host: u32,
    pub(crate) length: u32,
}

impl IdRange {
    pub(crate) fn to_host(self, id: u32) -> Option<u32> {
        (id < self.length).then(|| self.host + id)
    }
}

/// Users and groups as numbers or names; names are looked up in the container's own files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct User {
    /// `user`, `uid`, `user:group` or `uid:gid`; empty for root.
    pub(crate) name: String,
    pub(crate) supplemental: Vec<u32>,
    /// Whether the groups that the image's `/etc/group` gives the user count as well.
    pub(crate) merge: bool,
}

/// Sets of capabilities, as the kernel counts them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Capabilities {
    /// Effective, permitted and bounding.
    pub(crate) granted: u64,
    /// Ambient and inheritable.
    pub(crate) ambient: u64,
}

/// As whom a process runs in the end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) groups: Vec<u32>,
    pub(crate) home: String,
}
