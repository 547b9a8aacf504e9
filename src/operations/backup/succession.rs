//! What a restored store takes over from the one that it replaces: a higher epoch, the places of moved volumes, and
//! optionally the present keys. The same comparison tells the operator what the restore will undo.

use std::collections::BTreeMap;
use std::path::Path;

use addons::local_volume::{GENERATION, NEWEST_COPY, Volume};
use anyhow::Context as _;
use apiserver::storage::encoding;
use bytes::Bytes;
use k8s_openapi::api::core::v1::PersistentVolume;
use serde_json::{Value, json};
use store::snapshot::Import;

use super::local_directory::Directory;
use crate::operations::key_rotation::plan;
use crate::state::cluster_record::{self, ClusterRecord, LocalCopy};
use crate::state::data_dir::HERE;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::rotation::{self, Phase, Rotation};
use crate::state::key_digests::{self, ENCRYPTION, KeyDigests};
use crate::state::settings::encryption;

pub(crate) const VOLUMES: &str = "/registry/persistentvolumes/";
const CLAIMS: &str = "/registry/persistentvolumeclaims/";
/// The annotation of a claim whose volume is left out of backups if it is `false`.
pub(crate) const WANTS_BACKUP: &str = "pintle.io/backup";
pub(crate) const NODES: &str = "/registry/minions/";
/// The annotations by which a rotation leads a node.
const ROTATION_ANNOTATIONS: &str = "pintle.io/key-rotation";

/// What a store's snapshot says of its cluster.
pub(crate) struct Contents {
    pub(crate) record: ClusterRecord,
    /// The local volumes, by the names of their PVs.
    pub(crate) volumes: BTreeMap<String, Volume>,
    /// The claims of the other PVs that are [directories](Directory) of a node, by the names of the PVs.
    pub(crate) directories: BTreeMap<String, String>,
    /// Whether some PVs are encrypted, and so cannot be edited.
    pub(crate) has_encrypted_volumes: bool,
    /// Whether the snapshot lacks the key of some PVs, which are then missing from `volumes`.
    pub(crate) has_unreadable_volumes: bool,
    /// The claims whose volumes are left out of backups, as `namespace/name`.
    pub(crate) excluded: Vec<String>,
    /// The names of the Nodes.
    pub(crate) nodes: Vec<String>,
}

/// The changes to a store's snapshot.
pub(crate) struct Succession {
    pub(crate) record: ClusterRecord,
    /// Whether the snapshot's own keys give way to later ones.
    keeps_keys: bool,
}

impl Contents {
    /// `files` are those of the same snapshot.
    pub(crate) async fn read(database: &Import, files: &ClusterFiles) -> anyhow::Result<Self> {
        let mut values = BTreeMap::new();
        for record in database.records() {
            let record = record?;
            let pair = record.decode()?;
            let key = String::from_utf8_lossy(&pair.key).into_owned();
            if record.tombstone {
                values.remove(&key);
            } else if key == cluster_record::KEY
                || key.starts_with(VOLUMES)
                || key.starts_with(CLAIMS)
            {
                values.insert(key, Bytes::copy_from_slice(&pair.value));
            } else if key.starts_with(NODES) {
                values.insert(key, Bytes::new());
            }
        }
        let has_encrypted_volumes = has_encrypted(&values, VOLUMES);
        if let Some(config) = files.get(ENCRYPTION).filter(|_| has_encrypted(&values, "")) {
            apiserver::storage::decrypt_all(config, "/registry", &mut values).await;
        }
        values.retain(|key, value| !key.starts_with(CLAIMS) || is_excluded(value));
        let record = values
            .get(cluster_record::KEY)
            .and_then(|it| serde_json::from_slice(it).ok());
        let (mut volumes, mut directories) = (BTreeMap::new(), BTreeMap::new());
        let decoded = values.iter().filter_map(|(key, value)| {
            let name = key.strip_prefix(VOLUMES)?.to_owned();
            let object: PersistentVolume =
                serde_json::from_value(encoding::decode(value).ok()?).ok()?;
            Some((name, object))
        });
        for (name, object) in decoded {
            let is_bound = object
                .status
                .as_ref()
                .is_some_and(|it| it.phase.as_deref() == Some("Bound"));
            let directory = Directory::of(&object).ok().filter(|_| is_bound);
            match (Volume::of(object), directory) {
                (Some(volume), _) => drop(volumes.insert(name, volume)),
                (None, directory) => {
                    directories.extend(directory.map(|it| (name, it.record.claim)))
                }
            }
        }
        Ok(Self {
            record: record.unwrap_or_default(),
            volumes,
            directories,
            has_encrypted_volumes,
            has_unreadable_volumes: has_encrypted(&values, VOLUMES),
            excluded: values
                .keys()
                .filter_map(|key| key.strip_prefix(CLAIMS))
                .map(str::to_owned)
                .collect(),
            nodes: values
                .keys()
                .filter_map(|key| key.strip_prefix(NODES))
                .map(str::to_owned)
                .collect(),
        })
    }
}

impl Succession {
    /// `keeps_keys` says that the installed keys are from after a rotation that the snapshot does not have in full.
    pub(crate) fn new(contents: &Contents, present: Option<&LocalCopy>, keeps_keys: bool) -> Self {
        let mut record = contents
            .record
            .clone()
            .succeeding(present.map(|it| &it.record));
        record.servers.clear();
        record.has_older_objects |= keeps_keys;
        Self { record, keeps_keys }
    }

    /// The node to which a volume of the snapshot has moved since.
    pub(crate) fn moved_to(&self, volume: &Volume) -> Option<&str> {
        let newest = self.record.volumes.get(&volume.record.persistent_volume)?;
        (newest.generation > volume.generation && newest.node != volume.node)
            .then_some(&newest.node)
    }

    /// One sentence for each volume that has moved since the snapshot.
    pub(crate) fn moved_volumes(&self, contents: &Contents) -> Vec<String> {
        let until = if contents.has_encrypted_volumes {
            "may start on the old copy, so stop them and"
        } else {
            "wait until you"
        };
        let moved = contents.volumes.iter().filter_map(|(name, volume)| {
            let newest = self.moved_to(volume)?;
            Some(format!(
                "the volume of {} has moved from node {} to node {newest}: its pods {until} run \
                 `pintle volume restore {name} --move` there, or, if that node is lost, \
                 `pintle snapshot restore-volume {0} --replace{HERE}`",
                volume.record.claim, volume.node
            ))
        });
        moved.collect()
    }

    /// The value that a key gets; `None` omits it. An object that cannot be decoded, as an encrypted one, stays.
    pub(crate) fn value(&self, key: &[u8], value: Bytes) -> Option<Bytes> {
        let key = str::from_utf8(key).unwrap_or_default();
        if key == cluster_record::KEY || (self.keeps_keys && key.starts_with(plan::PREFIX)) {
            return None;
        }
        let edited = if let Some(newest) = key
            .strip_prefix(VOLUMES)
            .and_then(|it| self.record.volumes.get(it))
        {
            annotate(&value, |annotations| {
                let own = annotations
                    .get(GENERATION)
                    .and_then(|it| it.as_str()?.parse().ok());
                if own.unwrap_or(0) < newest.generation {
                    annotations.insert(GENERATION.to_owned(), newest.generation.to_string().into());
                    annotations.insert(NEWEST_COPY.to_owned(), newest.node.as_str().into());
                }
            })
        } else if self.keeps_keys && key.starts_with(NODES) {
            // An order of a finished rotation would make the node trust the retired CA again.
            annotate(&value, |annotations| {
                annotations.retain(|name, _| !name.starts_with(ROTATION_ANNOTATIONS))
            })
        } else {
            None
        };
        Some(edited.unwrap_or(value))
    }

    /// The record's key and value.
    pub(crate) fn addition(&self) -> (Bytes, Bytes) {
        (
            cluster_record::KEY.into(),
            json!(self.record).to_string().into(),
        )
    }
}

/// A stored PV of a [`Directory`], changed so that its pods wait for its restore. With `node`, it moves to that one.
pub(crate) fn awaiting_restore(stored: &[u8], node: Option<&str>) -> Option<Bytes> {
    let mut object = encoding::decode(stored).ok()?;
    object["metadata"]["annotations"][kubelet::volume::AWAITS_RESTORE] = "true".into();
    if let Some(node) = node {
        let host = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": [node]});
        object["spec"]["nodeAffinity"] =
            json!({"required": {"nodeSelectorTerms": [{"matchExpressions": [host]}]}});
    }
    encoding::encode(&mut object, true).ok()
}

/// The present files of a data directory, which also decrypt the Secrets of a snapshot with `earlier` files.
pub(crate) fn present_files(
    data_dir: &Path,
    earlier: &ClusterFiles,
) -> anyhow::Result<ClusterFiles> {
    let present = ClusterFiles::read(data_dir)?;
    if KeyDigests::of(&present).reads_all_of(&KeyDigests::of(earlier)) {
        return Ok(present);
    }
    let [new, old] = [&present, earlier].map(|files| files.get(ENCRYPTION).unwrap_or_default());
    let merged = key_digests::with_earlier_keys(new, old)
        .context("failed to add the snapshot's encryption keys")?;
    Ok(present.with(ENCRYPTION, merged))
}

/// One sentence for each change of keys that installing `files` over `present` undoes.
pub(crate) fn undone_keys(present: &ClusterFiles, files: &ClusterFiles) -> Vec<String> {
    let is_rotating = |files: &ClusterFiles| {
        let record = files
            .get(rotation::NAME)
            .and_then(|it| Rotation::decode(it.as_bytes()).ok());
        record.is_some_and(|it| it.phase < Phase::Retire)
    };
    let reopens_rotation = is_rotating(files) && !is_rotating(present);
    let [present, restored] = [present, files].map(KeyDigests::of);
    let mut undone = Vec::new();
    let rotated = present.other_signing_keys(&restored);
    if rotated.is_empty() && reopens_rotation {
        undone.push(
            format!("the snapshot is from the middle of a rotation, and trusts the withdrawn keys until you run \
             `pintle keys rotate{HERE}` again"),
        );
    } else if !rotated.is_empty() {
        undone.push(format!(
            "the snapshot is from before a rotation of {}: its keys make withdrawn kubeconfigs and tokens valid again, \
             and nodes have to join again",
            rotated.join(", ")
        ));
    }
    if !present.reads(&restored) {
        undone.push("the snapshot brings back a withdrawn key for Secrets".to_owned());
    }
    undone
}

fn has_encrypted(values: &BTreeMap<String, Bytes>, prefix: &str) -> bool {
    values
        .iter()
        .any(|(key, value)| key.starts_with(prefix) && value.starts_with(encryption::PREFIX))
}

fn is_excluded(claim: &[u8]) -> bool {
    encoding::decode(claim).is_ok_and(|it| it["metadata"]["annotations"][WANTS_BACKUP] == "false")
}

fn annotate(
    stored: &[u8],
    edit: impl FnOnce(&mut serde_json::Map<String, Value>),
) -> Option<Bytes> {
    let mut object = encoding::decode(stored).ok()?;
    edit(
        object
            .pointer_mut("/metadata/annotations")?
            .as_object_mut()?,
    );
    encoding::encode(&mut object, true).ok()
}
