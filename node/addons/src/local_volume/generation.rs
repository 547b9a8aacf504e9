//! `generation.json`: which copy of a volume a directory holds. All functions block.
//!
//! ```text
//! {"version": 1, "generation": 1, "newest": {"generation": 2, "node": "b"}, "deleted": false}
//! ```
//! Each move raises the generation. A restore of the cluster takes a PV back to an earlier one, so a copy remembers the
//! highest that its node has seen. A copy without the file has the generation 0.

use std::{fs, io};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::disk::{Disk, Locked};
use super::error::{VolumeError, failed_to};
use super::objects::Volume;

const FILE: &str = "generation.json";
const VERSION: u64 = 1;

/// What a copy knows about itself and the other copies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Lineage {
    pub(super) generation: u64,
    /// The newest copy, if this one is outdated.
    pub(super) newest: Option<Newest>,
    /// Whether `pintle volume delete` has put it in the trash.
    #[serde(rename = "deleted")]
    pub(super) is_deleted: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Newest {
    pub(super) generation: u64,
    pub(super) node: String,
}

impl Lineage {
    pub(super) fn highest(&self) -> u64 {
        let newest = self.newest.as_ref();
        newest.map_or(self.generation, |it| it.generation)
    }

    /// Adds what a PV of its directory tells.
    pub(super) fn with(mut self, volume: &Volume) -> Self {
        if volume.generation > self.highest() {
            self.newest = Some(Newest {
                generation: volume.generation,
                node: volume.newest_copy.as_ref().unwrap_or(&volume.node).clone(),
            });
        }
        self
    }
}

impl Disk {
    /// The generation of this copy.
    ///
    /// # Errors
    /// If it cannot be read, or has a newer format.
    pub fn generation(&self) -> Result<u64, VolumeError> {
        Ok(self.lineage()?.generation)
    }

    /// A malformed file counts as a missing one, which makes the copy of a moved volume outdated.
    pub(super) fn lineage(&self) -> Result<Lineage, VolumeError> {
        let path = self.path().join(FILE);
        let text = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Lineage::default()),
            read => read.map_err(failed_to("read", &path))?,
        };
        let value: Value = serde_json::from_slice(&text).unwrap_or_default();
        if value["version"].as_u64() > Some(VERSION) {
            return Err(VolumeError::NewerFormat(path));
        }
        Ok(serde_json::from_value(value).unwrap_or_default())
    }
}

impl Locked {
    /// Makes it the current copy, of this generation.
    ///
    /// # Errors
    /// If that cannot be written.
    pub fn set_generation(&self, generation: u64) -> Result<(), VolumeError> {
        self.edit_lineage(|_| Lineage {
            generation,
            ..Lineage::default()
        })
    }

    pub(super) fn set_deleted(&self, is_deleted: bool) -> Result<(), VolumeError> {
        self.edit_lineage(|old| Lineage { is_deleted, ..old })
    }

    /// Writes only a change.
    pub(super) fn edit_lineage(
        &self,
        edit: impl FnOnce(Lineage) -> Lineage,
    ) -> Result<(), VolumeError> {
        let old = self.lineage()?;
        let new = edit(old.clone());
        if new == old {
            return Ok(());
        }
        let mut value = json!(new);
        value["version"] = VERSION.into();
        let path = self.path().join(FILE);
        let text = format!("{value:#}\n");
        osutil::fs::write_private(&path, text.as_bytes()).map_err(failed_to("write", &path))
    }
}
