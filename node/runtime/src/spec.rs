//! The container spec passed to the init process, comparable to an OCI runtime spec. It is fully resolved: init only
//! applies it.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The fully resolved spec of a container.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Spec {
    /// The cgroup directories to join, one for each hierarchy.
    pub(crate) groups: Vec<CgroupDir>,
    /// Whether the container gets a cgroup namespace; only with cgroup v2.
    pub(crate) group_namespace: bool,
    /// Directories of the image, lowest first.
    pub(crate) layers: Vec<PathBuf>,
    /// Holds `upper`, `work` and `root`.
    pub(crate) directory: PathBuf,
    pub(crate) read_only: bool,
    /// Whether device nodes on the container's writable layer work.
    pub(crate) devices_anywhere: bool,
    /// The pod's `/dev/shm`, the only source that is mounted in the shim's namespace instead of the
    /// host's.
    #[serde(default)]
    pub(crate) shm: Option<PathBuf>,
    /// The paths that the image declares as `VOLUME`, parents first.
    #[serde(default)]
    pub(crate) volumes: Vec<String>,
    /// In mount order.
    pub(crate) mounts: Vec<Mount>,
    pub(crate) devices: Vec<Device>,
    pub(crate) masked_paths: Vec<String>,
    pub(crate) read_only_paths: Vec<String>,
    pub(crate) process: Process,
    #[serde(default)]
    pub(crate) hooks: Vec<Hook>,
}

/// An OCI hook, as CDI specs write it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Hook {
    pub(crate) hook_name: String,
    pub(crate) path: String,
    /// Including the program's name.
    pub(crate) args: Vec<String>,
    pub(crate) env: Vec<String>,
    timeout: u64,
}

impl Hook {
    /// The only kind that the built-in init runs.
    pub(crate) const CREATE_CONTAINER: &str = "createContainer";
    const DEFAULT_TIMEOUT_SECONDS: u64 = 60;

    pub(crate) fn timeout_seconds(&self) -> u64 {
        match self.timeout {
            0 => Self::DEFAULT_TIMEOUT_SECONDS,
            seconds => seconds,
        }
    }
}

/// A cgroup in one hierarchy.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CgroupDir {
    pub(crate) directory: PathBuf,
    /// The name of its hierarchy below `/sys/fs/cgroup`; `None` for cgroup v2.
    pub(crate) hierarchy: Option<String>,
}

/// A mount in a container.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Mount {
    /// The mount point in the container.
    pub(crate) target: String,
    pub(crate) source: Source,
    pub(crate) read_only: bool,
    /// Whether a host path is ID-mapped to the pod's user namespace.
    #[serde(default)]
    pub(crate) id_mapped: bool,
    #[serde(default)]
    pub(crate) restrictions: Restrictions,
}

/// The flags that the bind mount of a host path gets in addition to its source's.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Restrictions {
    pub(crate) nosuid: bool,
    pub(crate) noexec: bool,
}

/// The source of a mount.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Source {
    /// A recursive bind mount of a host path.
    Host {
        path: PathBuf,
        propagation: Propagation,
        /// Submounts become read-only too.
        recursive_read_only: bool,
        /// Whether device nodes are usable (no `nodev`).
        devices: bool,
    },
    /// A read-only image volume.
    Image {
        layers: Vec<PathBuf>,
        /// The subpath; empty for the whole image.
        part: String,
    },
    /// A new file system.
    New {
        kind: String,
        options: String,
        /// Whether it is mounted without `noexec`.
        exec: bool,
        /// Whether device nodes are usable (no `nodev`).
        devices: bool,
    },
    /// The container's cgroups.
    Groups,
}

/// Mount propagation.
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
    /// The container's cgroup permissions for it: a subset of `rwm`.
    pub(crate) access: String,
}

/// A process's command, environment and credentials.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Process {
    pub(crate) arguments: Vec<String>,
    pub(crate) environment: Vec<Variable>,
    pub(crate) directory: String,
    pub(crate) user: User,
    pub(crate) terminal: bool,
    pub(crate) capabilities: Capabilities,
    pub(crate) no_new_privileges: bool,
    /// The seccomp filters, in installation order; each instruction is a packed `sock_filter`.
    pub(crate) filters: Vec<Vec<u64>>,
    pub(crate) oom_score_adj: i32,
    /// The name of a loaded AppArmor profile.
    #[serde(default)]
    pub(crate) apparmor: Option<String>,
    /// The mappings of the pod's user namespace, if it has one. `user` is relative to it.
    #[serde(default)]
    pub(crate) user_namespace: Option<IdMap>,
}

/// An entry of an environment, `NAME=value`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Variable {
    Text(String),
    /// One that is not UTF-8, for which JSON has no string.
    Bytes(Vec<u8>),
}

impl Variable {
    pub(crate) fn new(entry: impl Into<Vec<u8>>) -> Self {
        String::from_utf8(entry.into())
            .map_or_else(|error| Self::Bytes(error.into_bytes()), Self::Text)
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) => text.as_bytes(),
            Self::Bytes(bytes) => bytes,
        }
    }

    pub(crate) fn name(&self) -> &str {
        let name = self.as_bytes().split(|it| *it == b'=').next();
        str::from_utf8(name.unwrap_or_default()).unwrap_or_default()
    }

    /// `None` if the entry has no `=`.
    pub(crate) fn value(&self) -> Option<&[u8]> {
        self.as_bytes().get(self.name().len() + 1..)
    }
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
    /// Whether to add the user's groups from the image's `/etc/group`.
    pub(crate) merge: bool,
}

/// Capability sets, as bitmasks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Capabilities {
    /// Effective, permitted and bounding.
    pub(crate) granted: u64,
    /// Ambient and inheritable.
    pub(crate) ambient: u64,
}

/// A process's resolved user and groups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) groups: Vec<u32>,
    pub(crate) home: String,
}
