//! Removal of nodes: deleting a Node revokes the certificates that were issued to it until then.
//!
//! ```text
//! Node ─▶ [tracker] ─▶ ConfigMap kube-system/pintle-node-<name> ─▶ [revoked] ─▶ 401
//! ```
//! The record holds the Node's UID while that exists, so a deletion is noticed even if no server saw it happen. A name
//! without a record is not restricted: its node may have joined after the snapshot that the cluster was restored from.

mod revoked;
mod tracker;

use std::time::Duration;

use anyhow::anyhow;
use apiserver::server::{Gvr, Server};
use jiff::{SignedDuration, Timestamp};
use kube::Client;
use reconcile::call::{self, text};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep};

pub(crate) use revoked::Revoked;
pub(crate) use tracker::start as track;

const NAMESPACE: &str = "kube-system";
const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-system/configmaps";
const NODES: &str = "/api/v1/nodes";
/// The label of the records.
pub(crate) const LABEL: &str = "pintle.io/node-record";
/// Longer node names are hashed, to fit into the name of the record.
const MAX_PLAIN_NAME: usize = 200;
/// A node needs one key for each renewal.
const MAX_PROXY_KEYS: usize = 64;
/// A removal also covers what is issued while the servers learn of it.
const MARGIN: i64 = 1;
/// The longest wait for a removal to be recorded, or for its margin to pass.
const MAX_WAIT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// What the cluster remembers of a node's name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Record {
    node: String,
    /// The UID of the Node; empty while there is none.
    uid: String,
    /// Certificates that were issued up to this second are revoked.
    pub(super) removed: Option<Timestamp>,
    /// The digests of the keys of its kube-proxy certificates, whose subject names no node.
    proxy_keys: Vec<String>,
}

impl Record {
    fn of(config_map: &Value) -> Self {
        let field = |name: &str| config_map["data"][name].as_str().unwrap_or_default();
        Self {
            node: field("node").to_owned(),
            uid: field("uid").to_owned(),
            removed: field("removed").parse().ok(),
            proxy_keys: field("proxy-keys")
                .split_whitespace()
                .map(str::to_owned)
                .collect(),
        }
    }

    fn data(&self) -> Value {
        json!({
            "version": "1", "node": self.node, "uid": self.uid, "proxy-keys": self.proxy_keys.join(" "),
            "removed": self.removed.map(|it| it.to_string()).unwrap_or_default(),
        })
    }

    /// Takes in the present UID of the Node, which is empty if there is none.
    fn observe(&mut self, uid: &str, now: Timestamp) {
        if !self.uid.is_empty() && self.uid != uid {
            let removed = Timestamp::from_second(now.as_second() + MARGIN).ok();
            self.removed = self.removed.max(removed);
        }
        uid.clone_into(&mut self.uid);
    }

    fn add_proxy_key(&mut self, public_key: &[u8]) {
        let digest = digest(public_key);
        if !self.proxy_keys.contains(&digest) {
            self.proxy_keys.insert(0, digest);
            self.proxy_keys.truncate(MAX_PROXY_KEYS);
        }
    }

    /// Waits until a new certificate would be valid. Returns false if the removal is dated in the future.
    pub(super) async fn outlast(&self) -> bool {
        let left = self.removed.map(|it| Timestamp::now().duration_until(it));
        let left = left.map(|it| it + SignedDuration::from_secs(1));
        let left = left
            .and_then(|it| Duration::try_from(it).ok())
            .unwrap_or_default();
        sleep(left.min(MAX_WAIT)).await;
        left <= MAX_WAIT
    }
}

/// Brings a node's record up to date with its Node, and adds the key of a kube-proxy certificate. No webhook sees the
/// write, so none can prevent a removal.
pub(super) async fn update(
    (server, client): (&Server, &Client),
    node: &str,
    proxy_key: Option<&[u8]>,
) -> anyhow::Result<Record> {
    let resource = Gvr::new("", "v1", "configmaps");
    loop {
        let (found, uid) = read(client, node).await?;
        let mut before = found.as_ref().map(Record::of).unwrap_or_default();
        node.clone_into(&mut before.node);
        let mut record = before.clone();
        record.observe(&uid, Timestamp::now());
        proxy_key
            .into_iter()
            .for_each(|key| record.add_proxy_key(key));
        if record == before {
            return Ok(record);
        }
        let written = match found {
            Some(mut object) => {
                object["data"] = record.data();
                server.replace_own(resource, object).await
            }
            None => {
                let metadata =
                    json!({"namespace": NAMESPACE, "name": name(node), "labels": {LABEL: "true"}});
                let object = json!({"metadata": metadata, "data": record.data()});
                server.create_own(resource, object).await.map(drop)
            }
        };
        match written {
            Ok(()) => return Ok(record),
            // Another server was faster.
            Err(status) if status.code == 409 => {}
            Err(status) => return Err(anyhow!("{status}")),
        }
    }
}

/// For a join that the approver does not see: waits until a removal that has just happened cannot affect new
/// certificates. A cluster without records is no error.
pub(crate) async fn wait_until_past(client: &Client, node: &str) {
    let deadline = Instant::now() + MAX_WAIT;
    while let Ok(Ok((Some(found), uid))) = tokio::time::timeout(MAX_WAIT, read(client, node)).await
    {
        let record = Record::of(&found);
        if record.uid.is_empty() || record.uid == uid || Instant::now() >= deadline {
            record.outlast().await;
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The name of a node's record.
pub(super) fn name(node: &str) -> String {
    match node.len() <= MAX_PLAIN_NAME {
        true => format!("pintle-node-{node}"),
        false => format!("pintle-node-{}", digest(node.as_bytes())),
    }
}

/// The record and the Node's UID. The record is read first, so that it is never newer than the Node.
async fn read(client: &Client, node: &str) -> Result<(Option<Value>, String), reconcile::Error> {
    let record = call::find(client, CONFIG_MAPS, &name(node)).await?;
    let node = call::find(client, NODES, node).await?.unwrap_or_default();
    Ok((record, text(&node, "/metadata/uid").to_owned()))
}

fn digest(bytes: &[u8]) -> String {
    format!("{:x}", Sha256::digest(bytes))
}
