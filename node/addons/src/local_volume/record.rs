//! `volume.json`: a copy of a volume's PV on its disk, for commands that run without a cluster or after the PV is gone.

use std::path::Path;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::error::{VolumeError, failed_to};

const VERSION: u64 = 1;

/// How a volume is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VolumeType {
    /// A directory, whose size is not enforced.
    Directory,
    /// An ext4 image with all its blocks allocated.
    Image,
    /// An ext4 image in a sparse file, as release a2a9516 made them.
    SparseImage,
}

impl VolumeType {
    /// Its name in classes, PVs and records.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Directory => "directory",
            Self::Image => "image",
            Self::SparseImage => "sparse-image",
        }
    }

    pub(super) fn parse(name: &str) -> Option<Self> {
        serde_json::from_value(name.into()).ok()
    }
}

/// What happens to the data when the claim is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReclaimPolicy {
    /// It stays.
    Retain,
    /// It goes to the trash.
    Delete,
}

/// The settings of a volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// The name of its PV.
    pub persistent_volume: String,
    /// `namespace/name`, or empty.
    pub claim: String,
    /// That of its PV; `Retain` once it has none.
    pub reclaim_policy: ReclaimPolicy,
    /// How it is stored.
    #[serde(rename = "type")]
    pub volume_type: VolumeType,
    /// In bytes.
    pub size: u64,
    /// The name of its StorageClass.
    pub storage_class: String,
    /// Those of its PV.
    pub access_modes: Vec<String>,
}

impl Record {
    /// `None` if the file is missing or malformed; it is then written again from the PV.
    pub(super) fn read(path: &Path) -> Result<Option<Self>, VolumeError> {
        let text = match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(failed_to("read", path))?,
        };
        let value: Value = serde_json::from_slice(&text).unwrap_or_default();
        if value["version"].as_u64() > Some(VERSION) {
            return Err(VolumeError::NewerFormat(path.to_owned()));
        }
        Ok(serde_json::from_value(value).ok())
    }

    pub(super) fn write(&self, path: &Path) -> Result<(), VolumeError> {
        let mut value = json!(self);
        value["version"] = VERSION.into();
        let text = format!("{value:#}\n");
        osutil::fs::write_private(path, text.as_bytes()).map_err(failed_to("write", path))
    }
}
