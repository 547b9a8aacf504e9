//! Dynamically provisioned local volumes: directories, with a quota or in an ext4 image where the size is a hard limit.
//!
//! ```text
//! PVC with a selected node ─▶ Provisioner ─▶ pending PV ─▶ VolumeAgent: create
//! PV no longer pending ◀───── Provisioner ◀── report ◀──────┘
//!   └─▶ kubelet ─▶ VolumeAgent::prepare: check, mount
//! PVC grown, PV released ───▶ Provisioner ◀── report ◀──── VolumeAgent: grow, move to the trash
//! ```
//! Storage is created only for a pending PV, which no pod can use, so an empty volume never replaces a lost one. Data is
//! deleted only for a PV that is released and has the reclaim policy `Delete`, never because a PV is missing. A move
//! leaves several copies of a volume, and pods get only the newest.

mod agent;
mod copies;
mod disk;
mod error;
mod generation;
mod image;
mod metrics;
mod missing_class;
mod objects;
mod oversize;
mod provisioner;
mod quota;
mod record;
mod space;
mod sweeper;
#[cfg(test)]
mod tests;
mod trash;
mod unused;
mod volumes;
mod worker;

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::class::Class;

pub use agent::VolumeAgent;
pub use disk::{Disk, Locked};
pub use error::VolumeError;
pub use objects::{GENERATION, NEWEST_COPY, QUOTA, asks_for_quota};
pub use objects::{Placement, SELECTED_NODE, Volume, manifest};
pub use oversize::Oversized;
pub use provisioner::Provisioner;
pub use quota::has_project_quotas;
pub use record::{Record, VolumeType};
pub use trash::Trashed;
pub use volumes::Volumes;
pub use worker::AgentSettings;

/// The `provisioner` of StorageClasses.
pub const PROVISIONER: &str = "pintle.io/local";
/// The StorageClass `local`.
pub const CLASS: Class = Class {
    collection: "/apis/storage.k8s.io/v1/storageclasses",
    object: || {
        json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "local"},
            "provisioner": PROVISIONER, "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": true,
            "parameters": {"type": "directory"},
        })
    },
    implementation: "/provisioner",
    default_annotation: Some("storageclass.kubernetes.io/is-default-class"),
};
/// The label of provisioned PVs.
const LABEL: &str = "pintle.io/local-volume";
/// The Node annotation with a [`Report`].
const ANNOTATION: &str = "pintle.io/local-volumes";

/// What a node reports. Servers of earlier releases read it too, so it can gain fields but no [`State`].
#[derive(Debug, Default, Serialize, Deserialize)]
struct Report {
    /// Where its volumes are.
    directory: PathBuf,
    /// The size of the disk, which no volume may exceed.
    capacity: u64,
    /// Nodes of release a2a9516 create sparse images, whatever a PV asks for.
    #[serde(default, rename = "supportsTypes")]
    supports_types: bool,
    /// Whether its disk enforces project quotas.
    #[serde(
        default,
        rename = "supportsQuotas",
        skip_serializing_if = "std::ops::Not::not"
    )]
    supports_quotas: bool,
    /// By the name of the PV.
    volumes: BTreeMap<String, State>,
    /// What is wrong with volumes that are missing, damaged or otherwise unhealthy, by the name of the PV.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    problems: BTreeMap<String, String>,
    /// The generations above 0 of its copies that are not outdated, by the name of the directory.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    generations: BTreeMap<String, u64>,
}

impl Report {
    fn of(node: &Value) -> Self {
        let text = node["metadata"]["annotations"][ANNOTATION].as_str();
        serde_json::from_str(text.unwrap_or_default()).unwrap_or_default()
    }
}

/// Whether release 0.1.1 wrote the report of a Node. `annotation` looks up one of its annotations.
#[must_use]
pub(crate) fn has_legacy_report(annotation: impl Fn(&str) -> Option<String>) -> bool {
    let report = annotation(ANNOTATION).and_then(|it| serde_json::from_str::<Report>(&it).ok());
    report.is_some_and(|it| !it.supports_types)
}

/// One message for each volume that a Node, given as JSON, reports as missing, damaged or otherwise unhealthy.
#[must_use]
pub fn reported_problems(node: &Value) -> Vec<String> {
    let report = Report::of(node);
    let describe = |(name, problem)| format!("volume {name}: {problem}");
    report.problems.into_iter().map(describe).collect()
}

/// Why no pod can mount a PV with a quota on a Node, if that is so. Both are given as JSON.
#[must_use]
pub fn missing_quotas(volume: &Value, node: &Value) -> Option<VolumeError> {
    let report = Report::of(node);
    let is_unknown = report.directory.as_os_str().is_empty();
    if volume["metadata"]["annotations"][QUOTA] != "true" || report.supports_quotas || is_unknown {
        return None;
    }
    Some(VolumeError::NoQuotas(report.directory))
}

/// The generation that a Node, given as JSON, reports for its copy of a volume's directory.
#[must_use]
pub fn reported_generation(node: &Value, directory: &str) -> u64 {
    Report::of(node).generations.remove(directory).unwrap_or(0)
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum State {
    /// It exists with this size.
    Size(u64),
    /// It is missing, or creating, growing or deleting it has failed.
    Failed(String),
    Deleted,
}
