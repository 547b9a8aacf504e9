//! The on-disk record of a pod's CSI volume, and the paths that follow from it. They are Kubernetes' paths, which
//! drivers mount and sometimes parse:
//!
//! ```text
//! pods/<uid>/volumes/kubernetes.io~csi/<name>/vol_data.json            the record
//! pods/<uid>/volumes/kubernetes.io~csi/<name>/mount                    target path
//! plugins/kubernetes.io/csi/<driver>/<SHA-256 of handle>/globalmount   staging path; exists while it may be staged
//! plugins/kubernetes.io/csi/volumeDevices/publish/<name>/<uid>         target path of a block volume
//! plugins/kubernetes.io/csi/volumeDevices/staging/<name>               staging path of a block volume
//! ```

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::Error;

pub(crate) const FILE: &str = "vol_data.json";
const VOLUMES: &str = "volumes/kubernetes.io~csi";
const PLUGIN: &str = "plugins/kubernetes.io/csi";

/// The persisted inputs of teardown. All values are strings, as other readers of the file expect.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Record {
    #[serde(skip)]
    pub(crate) pod_uid: String,
    /// The name of the PersistentVolume, or of an inline volume.
    #[serde(rename = "specVolID")]
    pub(crate) name: String,
    pub(crate) driver_name: String,
    pub(crate) volume_handle: String,
    /// The name of the VolumeAttachment; empty if the driver needs none.
    #[serde(default, rename = "attachmentID")]
    pub(crate) attachment: String,
    /// `Persistent` or `Ephemeral`.
    #[serde(default)]
    pub(crate) volume_lifecycle_mode: String,
    #[serde(default)]
    pub(crate) volume_mode: VolumeMode,
    #[serde(default)]
    pub(crate) phase: Phase,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) enum VolumeMode {
    #[default]
    Filesystem,
    Block,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) enum Phase {
    /// The volume is certainly not published, so the pod can be deleted without its driver.
    Reserved,
    /// The volume may be published.
    #[default]
    Published,
}

/// Paths are relative to the root directory.
impl Record {
    /// Reads the record in a volume's directory.
    pub(crate) fn read(directory: &Path, pod_uid: &str) -> io::Result<Self> {
        let record: Self = serde_json::from_slice(&fs::read(directory.join(FILE))?)?;
        if !directory.ends_with(Path::new(VOLUMES).join(&record.name)) {
            return Err(io::Error::other("the record is of another volume"));
        }
        let pod_uid = pod_uid.to_owned();
        Ok(Self { pod_uid, ..record })
    }

    /// Replaces the record atomically and durably.
    pub(crate) async fn write(&self, root: &Path) -> Result<(), Error> {
        let (directory, record) = (root.join(self.directory()), self.clone());
        let written = super::blocking(move || {
            fs::create_dir_all(&directory)?;
            osutil::fs::write_private(&directory.join(FILE), &serde_json::to_vec(&record)?)
        });
        let written = written.await;
        written.map_err(|error| Error::WriteRecord(error.into()))
    }

    pub(crate) fn directory(&self) -> PathBuf {
        let pod = Path::new("pods").join(&self.pod_uid);
        pod.join(VOLUMES).join(&self.name)
    }

    pub(crate) fn target(&self) -> PathBuf {
        match self.volume_mode {
            VolumeMode::Filesystem => self.directory().join("mount"),
            VolumeMode::Block => [PLUGIN, "volumeDevices/publish", &self.name, &self.pod_uid]
                .iter()
                .collect(),
        }
    }

    pub(crate) fn staging(&self) -> PathBuf {
        let hash = sha256(&[&self.volume_handle]);
        match self.volume_mode {
            VolumeMode::Filesystem => [PLUGIN, &self.driver_name, &hash, "globalmount"]
                .iter()
                .collect(),
            VolumeMode::Block => [PLUGIN, "volumeDevices/staging", &self.name]
                .iter()
                .collect(),
        }
    }

    /// The volume's name in the Node's status, if it needs attaching.
    pub(crate) fn attached_name(&self) -> Option<String> {
        let (driver, handle) = (&self.driver_name, &self.volume_handle);
        (!self.attachment.is_empty()).then(|| format!("kubernetes.io/csi/{driver}^{handle}"))
    }
}

/// Whether a pod's directory has CSI volumes, which must be torn down before it is removed.
pub(crate) fn has_volumes(pod_directory: &Path) -> bool {
    !directories(pod_directory).is_ok_and(|all| all.is_empty())
}

/// The directories of a pod's CSI volumes.
pub(crate) fn directories(pod_directory: &Path) -> io::Result<Vec<PathBuf>> {
    use io::ErrorKind::{NotADirectory, NotFound};
    match fs::read_dir(pod_directory.join(VOLUMES)) {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.path())).collect(),
    }
}

/// The readable records of all pods.
pub(crate) fn all(root: &Path) -> Vec<Record> {
    let mut records = Vec::new();
    for pod in fs::read_dir(root.join("pods"))
        .into_iter()
        .flatten()
        .flatten()
    {
        let uid = pod.file_name().to_string_lossy().into_owned();
        for directory in directories(&pod.path()).unwrap_or_default() {
            records.extend(Record::read(&directory, &uid));
        }
    }
    records
}

/// Whether a path exists. A broken mount does.
pub(crate) fn exists(path: &Path) -> bool {
    !fs::symlink_metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

/// The hexadecimal digest of the concatenated parts.
pub(crate) fn sha256(parts: &[&str]) -> String {
    format!("{:x}", Sha256::digest(parts.concat()))
}
