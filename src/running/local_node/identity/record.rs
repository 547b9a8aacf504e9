//! `claim.json` in a node's state directory: which data directory has claimed the host under that node ID.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

use super::NodeId;
use crate::host::ip_family::Family;

const RECORD: &str = "claim.json";

/// Which data directory a node ID is in use by.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) data_dir: PathBuf,
    /// Device and inode, which tell the directory from a copy of it.
    directory: (u64, u64),
    /// The inode of the network namespace; none once another node has taken that over.
    netns: Option<u64>,
    /// The IP families of its pods. An earlier release records none.
    #[serde(default)]
    families: Vec<String>,
}

impl Record {
    /// That of a node which takes the current network namespace.
    pub(crate) fn new(data_dir: &Path, families: impl Iterator<Item = Family>) -> io::Result<Self> {
        Ok(Self {
            data_dir: data_dir.to_string_lossy().as_ref().into(),
            directory: directory(data_dir)?,
            netns: Some(netns()?),
            families: families.map(|family| family.to_string()).collect(),
        })
    }

    /// The record once another node has taken the network namespace over.
    pub(crate) fn without_network(self) -> Self {
        Self {
            netns: None,
            ..self
        }
    }

    /// Whether the node may have pods of this family, and so decides what the host forwards in it.
    pub(crate) fn may_use(&self, family: Family) -> bool {
        self.families.is_empty() || self.families.contains(&family.to_string())
    }

    /// None if the node has not started since boot, or was started by release 565fbf1.
    pub(crate) fn read(id: NodeId) -> Option<Self> {
        serde_json::from_slice(&fs::read(id.state_dir().join(RECORD)).ok()?).ok()
    }

    /// Whether `data_dir` is the directory that made the claim, under any name.
    pub(crate) fn is_of(&self, data_dir: &Path) -> bool {
        directory(data_dir).is_ok_and(|found| found == self.directory)
    }

    /// Whether the directory has left the path that the node's shims write to.
    pub(crate) fn is_moved(&self) -> bool {
        !self.is_of(&self.data_dir)
    }

    /// Whether this node was the last to set up the current network namespace.
    pub(crate) fn holds_network(&self) -> bool {
        self.netns.is_some() && self.netns == netns().ok()
    }

    pub(crate) fn write(&self, id: NodeId) -> anyhow::Result<()> {
        let path = id.state_dir().join(RECORD);
        let write = || {
            fs::create_dir_all(id.state_dir())?;
            osutil::fs::write_private(&path, &serde_json::to_vec(self)?)
        };
        write().with_context(|| format!("failed to write {}", path.display()))
    }
}

fn directory(path: &Path) -> io::Result<(u64, u64)> {
    fs::metadata(path).map(|metadata| (metadata.dev(), metadata.ino()))
}

fn netns() -> io::Result<u64> {
    fs::metadata("/proc/self/ns/net").map(|metadata| metadata.ino())
}
