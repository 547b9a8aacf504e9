//! Keeps a record for each Node, and feeds [`Revoked`] with the records. It runs on every server.

use std::sync::Arc;

use apiserver::server::Server;
use async_trait::async_trait;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};
use reconcile::discovery::Resource;
use reconcile::informer::{self, Change, Key, Store};
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error, FailureLog, supervise};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::{LABEL, NAMESPACE, Record, Revoked};
use crate::running::rbac;

const ACTION: &str = "update the record of the node";

/// Starts the tracker. The requests of nodes wait until it has read the records.
pub(crate) fn start(server: &Arc<Server>, revoked: Arc<Revoked>, stop: &CancellationToken) {
    let client = rbac::client(server, "system:node-approver", &["system:masters"]);
    let server = server.clone();
    let tracker = Arc::new(Tracker { server, revoked });
    tokio::spawn(supervise(vec![tracker], client, stop.clone()));
}

struct Tracker {
    server: Arc<Server>,
    revoked: Arc<Revoked>,
}

#[async_trait]
impl Controller for Tracker {
    fn name(&self) -> &'static str {
        "node-removal-tracker"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let (queue, failures) = (Queue::<String>::default(), FailureLog::default());
        let (records, uids) = (Store::<Record>::default(), Store::<String>::default());
        let follow_records = informer::follow(
            Api::<ConfigMap>::namespaced(client.clone(), NAMESPACE),
            informer::config().labels(LABEL),
            records.clone(),
            |map| Record::of(&json!({"data": map.data})),
            |change| match change {
                Change::Applied(_, record) => {
                    self.revoked.put(&record);
                    queue.add(record.node.clone());
                }
                Change::Deleted(_, record) => {
                    self.revoked.forget(&record.node);
                    queue.add(record.node.clone());
                }
                Change::Synced => self.revoked.set_known(),
            },
        );
        let follow_nodes = informer::follow(
            informer::metadata_api(&client, &Resource::core("nodes", "Node", false), ""),
            informer::config(),
            uids.clone(),
            |node| node.metadata.uid.unwrap_or_default(),
            |change| {
                if let Change::Applied(key, _) | Change::Deleted(key, _) = change {
                    queue.add(key.name);
                }
            },
        );
        let (client, failures, records, uids) = (&client, &failures, &records, &uids);
        let working = queue.run(1, |node: String| async move {
            tokio::join!(records.synced(), uids.synced());
            let key = |namespace: &str, name| Key {
                namespace: namespace.to_owned(),
                name,
            };
            let record = records.get(&key(NAMESPACE, super::name(&node)));
            let uid = uids.get(&key("", node.clone())).unwrap_or_default();
            if record.unwrap_or_default().uid == *uid {
                return Next::Done;
            }
            let Err(error) = super::update((&self.server, client), &node, None).await else {
                failures.clear(ACTION, &node);
                return Next::Done;
            };
            failures.transient(ACTION, &node, format!("{error:#}"));
            Next::Retry
        });
        tokio::select! {
            () = stop.cancelled() => Ok(()),
            () = follow_records => Ok(()),
            () = follow_nodes => Ok(()),
            never = working => match never {},
        }
    }
}
