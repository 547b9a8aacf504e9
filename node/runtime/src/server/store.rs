//! The metadata store of pod and container records. The disk is the source of truth: a restarted server reads it and
//! queries the shims.
//!
//! ```text
//! <root>/pods/<id>/        record  hosts  hostname  resolv.conf
//! <root>/containers/<id>/  record  started  ended (both by the shim)  upper/ work/ root/ (overlay)
//! <state>/<id>/            socket  log  shm/  bundles/ oci/ (of an external runtime)       lost on reboot
//! ```

use std::path::{Path, PathBuf};
use std::{fs, io};

use osutil::fs::Durability;
use prost::Message;
use proto::cri::{ContainerConfig, LinuxContainerResources, PodSandboxConfig};

/// A pod's persisted record.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Pod {
    #[prost(string, tag = "1")]
    pub(crate) id: String,
    /// In Unix nanoseconds.
    #[prost(int64, tag = "2")]
    pub(crate) created_at: i64,
    #[prost(message, required, tag = "3")]
    pub(crate) config: PodSandboxConfig,
    /// The pod's IPs, the primary one first.
    #[prost(string, repeated, tag = "4")]
    pub(crate) addresses: Vec<String>,
    #[prost(string, tag = "5")]
    pub(crate) handler: String,
    /// Its shim's PID.
    #[prost(int32, tag = "6")]
    pub(crate) shim: i32,
    /// Whether setup is complete and teardown has not begun.
    #[prost(bool, tag = "7")]
    pub(crate) ready: bool,
    /// Whether the runtime, rather than the kubelet, created the parent cgroup.
    #[prost(bool, tag = "8")]
    pub(crate) owns_group: bool,
    /// The [`crate::message::PROTOCOL`] of its shim.
    #[prost(uint32, tag = "9")]
    pub(crate) protocol: u32,
    /// Whether an external OCI runtime runs its containers. The handler's name does not say: flags can change.
    #[prost(bool, tag = "10")]
    pub(crate) is_external: bool,
    /// Whether that runtime is gVisor.
    #[prost(bool, tag = "11")]
    pub(crate) is_gvisor: bool,
}

impl Pod {
    /// `namespace/name`.
    pub(crate) fn name(&self) -> String {
        let metadata = self.config.metadata.clone().unwrap_or_default();
        format!("{}/{}", metadata.namespace, metadata.name)
    }
}

/// A container's persisted record.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Container {
    #[prost(string, tag = "1")]
    pub(crate) id: String,
    #[prost(string, tag = "2")]
    pub(crate) pod: String,
    /// In Unix nanoseconds.
    #[prost(int64, tag = "3")]
    pub(crate) created_at: i64,
    #[prost(message, required, tag = "4")]
    pub(crate) config: ContainerConfig,
    /// `sha256:…`.
    #[prost(string, tag = "5")]
    pub(crate) image: String,
    /// The full path of its log.
    #[prost(string, tag = "6")]
    pub(crate) log: String,
    /// The current limits.
    #[prost(message, optional, tag = "7")]
    pub(crate) resources: Option<LinuxContainerResources>,
    /// The error message if it failed to start; otherwise empty.
    #[prost(string, tag = "8")]
    pub(crate) failure: String,
}

/// The directories of pods and containers.
#[derive(Clone, Debug)]
pub(crate) struct Paths {
    pub(crate) root: PathBuf,
    pub(crate) state: PathBuf,
}

impl Paths {
    /// A pod's persistent directory.
    pub(crate) fn pod(&self, id: &str) -> PathBuf {
        self.root.join("pods").join(id)
    }

    /// The pod's state directory, which does not survive a reboot.
    pub(crate) fn state(&self, id: &str) -> PathBuf {
        self.state.join(id)
    }

    /// A file that exists once a pod's teardown has begun. A full data disk cannot keep it from being written.
    pub(crate) fn stopping(&self, id: &str) -> PathBuf {
        self.state(id).join("stopping")
    }

    pub(crate) fn container(&self, id: &str) -> PathBuf {
        self.root.join("containers").join(id)
    }

    /// Closes the directories of pods and containers to the host's other users: a container can leave a set-uid program
    /// in them.
    pub(crate) fn make_private(&self) -> io::Result<()> {
        use std::os::unix::fs::PermissionsExt as _;
        ["pods", "containers"].iter().try_for_each(|name| {
            let directory = self.root.join(name);
            fs::create_dir_all(&directory)?;
            fs::set_permissions(directory, fs::Permissions::from_mode(0o700))
        })
    }

    /// Loads all records. Directories without one are leftovers of a crash.
    pub(crate) fn read(&self) -> io::Result<(Vec<Pod>, Vec<Container>)> {
        Ok((
            read_all(&self.root.join("pods"))?,
            read_all(&self.root.join("containers"))?,
        ))
    }
}

/// Writes a record atomically. A power cut that loses it also ends the pod, which the kubelet then starts again.
pub(crate) fn write(directory: &Path, record: &impl Message) -> io::Result<()> {
    let bytes = record.encode_to_vec();
    osutil::fs::replace(&directory.join("record"), &bytes, 0o600, Durability::Cached)
}

fn read_all<T: Message + Default>(directory: &Path) -> io::Result<Vec<T>> {
    fs::create_dir_all(directory)?;
    let mut records = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let bytes = match fs::read(path.join("record")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            // The record may be intact, so the directory must not be removed.
            Err(error) => {
                let text = format!("failed to read the record in {}: {error}", path.display());
                return Err(io::Error::new(error.kind(), text));
            }
            Ok(bytes) => bytes,
        };
        // An empty file, as a power cut can leave, would decode to a record with an empty ID, whose
        // directory is the parent of all others.
        match T::decode(&*bytes).ok().filter(|_| !bytes.is_empty()) {
            Some(record) => records.push(record),
            None => {
                tracing::warn!(path = %path.display(), "removing a directory without a valid record");
                if let Err(error) = sys::fs::remove_tree(&path) {
                    tracing::warn!(%error, "failed to remove a directory without a valid record");
                }
            }
        }
    }
    Ok(records)
}
