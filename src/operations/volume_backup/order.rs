//! What a server and a node say to each other, version 1.
//!
//! The server upgrades a request to the node's kubelet, and then serves HTTP/2 on that connection. The node gets
//! `/order`, lets restic use `/repositories/<position in the order>/`, and posts `/outcome`.

use std::path::PathBuf;

use addons::local_volume::Record;
use serde::{Deserialize, Serialize};

/// The path at the kubelet.
pub(crate) const PATH: &str = "/pintle/v1/backup";
pub(crate) const ORDER: &str = "/order";
pub(crate) const OUTCOME: &str = "/outcome";
pub(crate) const REPOSITORIES: &str = "/repositories/";
/// The tag with the Unix time from which on a change of a file may have escaped a backup.
pub(crate) const SYNCED: &str = "synced=";

/// It has no `Debug`, so that the password cannot end up in a log.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "action")]
pub(crate) enum Order {
    /// Responded to with an [`Inspection`].
    Inspect,
    /// Responded to with a [`Saved`], nothing or an error for each task.
    Save {
        password: String,
        tasks: Vec<SaveTask>,
    },
    /// Responded to with a [`Restored`].
    Restore {
        password: String,
        task: Box<RestoreTask>,
    },
}

/// What a repository holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Content {
    Volume {
        /// The name of its directory on the node.
        directory: String,
        record: Record,
        /// That of its PV.
        generation: u64,
    },
    /// A [directory](crate::operations::backup::local_directory) of the user's. Only a node that [says so](Inspection) knows this.
    Directory {
        path: PathBuf,
        record: Record,
    },
    Images,
}

impl Content {
    /// `None` for images.
    pub(crate) fn record(&self) -> Option<&Record> {
        match self {
            Self::Volume { record, .. } | Self::Directory { record, .. } => Some(record),
            Self::Images => None,
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Inspection {
    pub(crate) has_images: bool,
    /// Whether it takes orders for a [`Content::Directory`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) knows_directories: bool,
    /// Why restic cannot be used.
    pub(crate) obstacle: Option<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SaveTask {
    pub(crate) content: Content,
    pub(crate) tags: Vec<String>,
    pub(crate) parent: Option<Parent>,
    pub(crate) need: Need,
}

/// Volumes that share a pod are saved together or not at all, so an order also names those that need no backup.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Need {
    Due,
    /// It has a backup for this snapshot.
    Done,
    /// Its repository cannot be used.
    Blocked,
}

/// The backup whose unchanged files are not read again.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Parent {
    pub(crate) id: String,
    /// See [`SYNCED`].
    pub(crate) synced: i64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Saved {
    /// restic's ID of the backup.
    pub(crate) id: String,
    /// For how long pods were paused.
    pub(crate) paused_millis: u64,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RestoreTask {
    pub(crate) content: Content,
    /// restic's ID of the backup.
    pub(crate) id: String,
    pub(crate) existing: Existing,
    /// That of the backup.
    pub(crate) backup_generation: u64,
    /// Whether the PV comes from another node, so that a copy which stays gets a new generation too.
    pub(crate) is_move: bool,
}

/// What happens to a volume that the node has already.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Existing {
    /// It stays, and the restore is done. One of an earlier generation than the backup goes to the trash.
    Keep,
    /// It is replaced if it has no files.
    ReplaceIfEmpty,
    /// It goes to the trash.
    Replace,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Restored {
    /// The directory with the node's volumes.
    pub(crate) volumes: PathBuf,
    /// That of the copy which the node has now.
    pub(crate) generation: u64,
    /// The name in the trash of what was replaced.
    pub(crate) trashed: Option<String>,
}
