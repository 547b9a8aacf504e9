//! Keeps a restore from giving back the access that was withdrawn after its snapshot.
//!
//! A token is easily replaced, so it returns only if it was still valid. A deleted Node may be the reason for the
//! restore, so it returns with its certificates if the operator asks for that, unless the node has joined again.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use apiserver::storage::encoding;
use bytes::Bytes;
use jiff::Timestamp;
use reconcile::call::text;
use serde_json::Value;
use store::snapshot::Import;

use super::succession::NODES;
use crate::operations::join_token::objects::{FILES_PREFIX, TOKEN_PREFIX};
use crate::state::cluster_record::Access;
use crate::state::data_dir::HERE;
use crate::state::settings::encryption;

const SECRETS: &str = "/registry/secrets/kube-system/";
const CONFIG_MAPS: &str = "/registry/configmaps/kube-system/";

/// The objects of a snapshot that decide on access.
pub(crate) struct Granted {
    /// By their keys. Only ConfigMaps have their values.
    values: BTreeMap<String, Bytes>,
    time: Timestamp,
}

/// The changes to a snapshot that keep revocations in force.
#[derive(Default)]
pub(crate) struct Revocations {
    omitted: BTreeSet<String>,
    /// Records of removals, with their keys.
    pub(crate) additions: Vec<(Bytes, Bytes)>,
    /// What stays revoked, and what is valid again.
    pub(crate) warnings: Vec<String>,
}

impl Granted {
    pub(crate) fn read(database: &Import, time: Timestamp) -> anyhow::Result<Self> {
        let mut values = BTreeMap::new();
        for record in database.records() {
            let record = record?;
            let pair = record.decode()?;
            let key = String::from_utf8_lossy(&pair.key).into_owned();
            if record.tombstone {
                values.remove(&key);
            } else if key.starts_with(CONFIG_MAPS) {
                values.insert(key, Bytes::copy_from_slice(&pair.value));
            } else if key.starts_with(SECRETS) || key.starts_with(NODES) {
                values.insert(key, Bytes::new());
            }
        }
        Ok(Self { values, time })
    }

    pub(crate) fn tokens(&self) -> Vec<&str> {
        self.names(&format!("{SECRETS}{TOKEN_PREFIX}"))
    }

    fn names(&self, prefix: &str) -> Vec<&str> {
        self.values
            .keys()
            .filter_map(|key| key.strip_prefix(prefix))
            .collect()
    }

    /// Null for one that is missing or encrypted.
    fn config_map(&self, key: &str) -> Value {
        self.values
            .get(key)
            .and_then(|it| encoding::decode(it).ok())
            .unwrap_or_default()
    }

    fn has_encrypted_config_maps(&self) -> bool {
        self.values
            .values()
            .any(|it| it.starts_with(encryption::PREFIX))
    }
}

impl Revocations {
    /// The snapshot's Nodes that have been deleted stay deleted, unless the flag `keeps_removals` is false. If it is
    /// true, they have to be known.
    pub(crate) fn new(
        granted: &Granted,
        present: Option<&Access>,
        keeps_removals: Option<bool>,
    ) -> anyhow::Result<Self> {
        let mut revocations = Self::default();
        if let Some(present) = present {
            revocations.omit_tokens(granted, present);
            revocations.carry_removals(granted, present, keeps_removals.unwrap_or(true))?;
        } else {
            anyhow::ensure!(
                keeps_removals != Some(true),
                "--keep-removals needs the data directory of a server that has seen the removals"
            );
            revocations.warn(
                &format!("this machine does not know which tokens were revoked after the snapshot, so these are valid until \
                 they expire or you run `pintle token revoke{HERE}`"),
                &granted.tokens(),
            );
            revocations.warn(
                "this machine does not know which nodes were removed after the snapshot, so their certificates are \
                 valid: if a removed one is among these Nodes, or registers later, delete it again",
                &granted.names(NODES),
            );
        }
        Ok(revocations)
    }

    /// Whether a key of the snapshot is left out.
    pub(crate) fn omits(&self, key: &[u8]) -> bool {
        str::from_utf8(key).is_ok_and(|key| self.omitted.contains(key))
    }

    /// The garbage collector deletes their Roles and RoleBindings.
    fn omit_tokens(&mut self, granted: &Granted, present: &Access) {
        let mut ended = granted.tokens();
        ended.retain(|id| !present.tokens.contains(*id));
        for id in &ended {
            self.omitted.insert(format!("{SECRETS}{TOKEN_PREFIX}{id}"));
            self.omitted.insert(format!("{SECRETS}{FILES_PREFIX}{id}"));
        }
        self.warn(
            &format!("these tokens were gone or used when this server last saw the cluster, and do not return; \
             `pintle token create{HERE}` makes new ones"),
            &ended,
        );
    }

    fn carry_removals(
        &mut self,
        granted: &Granted,
        present: &Access,
        keeps_removals: bool,
    ) -> anyhow::Result<()> {
        let mut returning = Vec::new();
        let mut shut_out = Vec::new();
        if granted.has_encrypted_config_maps() {
            returning = present.removed_since(granted.time);
            anyhow::ensure!(
                !keeps_removals || returning.is_empty(),
                "the ConfigMaps are encrypted, so the restore cannot keep these nodes removed: {}; pass \
                 --keep-removals=false, and delete them again",
                returning.join(", ")
            );
            self.warn(
                "the ConfigMaps are encrypted, so removals after the snapshot are undone: if one of these Nodes \
                 returns and is not wanted, delete it again",
                &returning,
            );
            return Ok(());
        }
        let mut damaged = Vec::new();
        for (name, record) in &present.removals {
            let key = format!("{CONFIG_MAPS}{name}");
            let earlier = granted.config_map(&key);
            // Both are whole seconds in UTC, and so sort as text.
            if text(record, "/data/removed") <= text(&earlier, "/data/removed") {
                continue;
            }
            let node = text(record, "/data/node");
            let node_key = format!("{NODES}{node}");
            let has_joined_again = !text(record, "/data/uid").is_empty();
            let mut kept = record.clone();
            if has_joined_again {
                // Another UID than that of the restored Node would count as a further removal.
                kept["data"]["uid"] = text(&earlier, "/data/uid").into();
            } else if granted.values.contains_key(&node_key) && !keeps_removals {
                returning.push(node);
                continue;
            }
            let Ok(stored) = encoding::encode(&mut kept, true) else {
                anyhow::ensure!(
                    !keeps_removals,
                    "the record of the removal of node {node} is damaged: pass --keep-removals=false"
                );
                damaged.push(node);
                continue;
            };
            if !has_joined_again {
                shut_out.push(node);
                self.omitted.insert(node_key);
            }
            self.omitted.insert(key.clone());
            self.additions.push((key.into(), stored));
        }
        self.warn(
            "these nodes stay removed, and need a new token to join, unless you restore with --keep-removals=false",
            &shut_out,
        );
        self.warn(
            "these removed nodes return with valid certificates",
            &returning,
        );
        self.warn(
            "the records of these removals are damaged, so delete each Node again once it appears",
            &damaged,
        );
        Ok(())
    }

    fn warn(&mut self, sentence: &str, names: &[&str]) {
        if !names.is_empty() {
            self.warnings
                .push(format!("{sentence}: {}", names.join(", ")));
        }
    }
}
