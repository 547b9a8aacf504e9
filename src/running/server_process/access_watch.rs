//! Follows the join tokens and the removals of nodes, which a restore has to know when the store is gone.

use std::collections::{BTreeMap, BTreeSet};

use addons::informer::{Changes, Informer, in_process};
use credentials::bootstrap::NAMESPACE;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};
use reconcile::discovery::Resource;
use reconcile::informer;
use serde_json::{Value, json};

use crate::operations::join_token::objects::{FILES_PREFIX, TOKEN_PREFIX, USED_BY};
use crate::running::node_bootstrap::removal;
use crate::state::cluster_record::Access;

pub(super) struct AccessWatch {
    /// Whether a Secret is marked as that of a used one-time token.
    secrets: Informer<bool>,
    removals: Informer<Option<Value>>,
}

impl AccessWatch {
    pub(super) fn start(changes: &Changes, admin: &Client) -> Self {
        let resource = Resource::core("secrets", "Secret", true);
        let secrets = informer::metadata_api(admin, &resource, NAMESPACE);
        let records = Api::<ConfigMap>::namespaced(admin.clone(), NAMESPACE);
        Self {
            secrets: changes.watch(secrets, in_process(), |secret| {
                let annotations = secret.metadata.annotations;
                annotations.is_some_and(|it| it.contains_key(USED_BY))
            }),
            removals: changes.watch(records, in_process().labels(removal::LABEL), if_removed),
        }
    }

    /// `None` until the objects have been listed.
    pub(super) fn current(&self) -> Option<Access> {
        if !self.secrets.is_synced() || !self.removals.is_synced() {
            return None;
        }
        let mut tokens = BTreeSet::<String>::new();
        let mut used_by_servers = BTreeSet::<String>::new();
        for (key, is_used) in self.secrets.all() {
            if *is_used {
                used_by_servers.extend(key.name.strip_prefix(FILES_PREFIX).map(str::to_owned));
            } else {
                tokens.extend(key.name.strip_prefix(TOKEN_PREFIX).map(str::to_owned));
            }
        }
        tokens.retain(|id| !used_by_servers.contains(id));
        let mut removals = BTreeMap::new();
        for (key, record) in self.removals.all() {
            if let Some(record) = &*record {
                removals.insert(key.name, record.clone());
            }
        }
        Some(Access { tokens, removals })
    }
}

/// A node's record, if it revokes certificates.
fn if_removed(mut record: ConfigMap) -> Option<Value> {
    if record.data.as_ref()?.get("removed")?.is_empty() {
        return None;
    }
    record.metadata.managed_fields = None;
    Some(json!(record))
}
