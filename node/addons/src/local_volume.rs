//! Dynamically provisioned local volumes. Each is an ext4 file system in a sparse file, so its size limit holds.
//!
//! ```text
//! PVC with a selected node ─▶ Provisioner ─▶ PV ─▶ kubelet ─▶ VolumeAgent::prepare: create, mount
//! PVC grown, PV released ───▶ Provisioner ◀── report ◀─────── VolumeAgent: grow, delete
//! ```
//! Data is deleted only for a PV that is released and has the reclaim policy `Delete`, never because a PV is missing.

mod agent;
mod disk;
mod objects;
mod provisioner;

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::class::Class;

pub use agent::VolumeAgent;
pub use provisioner::Provisioner;

/// The `provisioner` of StorageClasses.
pub const PROVISIONER: &str = "pintle.io/local";
/// The StorageClass `local`.
pub const CLASS: Class = Class {
    collection: "/apis/storage.k8s.io/v1/storageclasses",
    object: || {
        json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "local"},
            "provisioner": PROVISIONER, "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": true,
        })
    },
    implementation: "/provisioner",
    default_annotation: Some("storageclass.kubernetes.io/is-default-class"),
};
/// The label of provisioned PVs.
const LABEL: &str = "pintle.io/local-volume";
/// The Node annotation with a [`Report`].
const ANNOTATION: &str = "pintle.io/local-volumes";

/// What a node reports.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Report {
    /// Where its volumes are.
    directory: PathBuf,
    /// The size of the disk, which no volume may exceed.
    capacity: u64,
    /// By the name of the PV.
    volumes: BTreeMap<String, State>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum State {
    /// It has this size, or will be created with it.
    Size(u64),
    /// Growing or deleting it has failed.
    Failed(String),
    Deleted,
}
