//! Runs all hollow nodes, each in a task of its own, and starts and deletes their pods.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _};
use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use kube::api::{Api, Patch, PatchParams};
use reconcile::discovery::Resource;
use reconcile::informer::{self, Change, Key, Store};
use reconcile::process::Failure;
use reconcile::queue::{Next, Queue};
use reconcile::{Error, FailureLog, call};
use serde_json::json;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::clients::{Clients, Connector};
use crate::flags::Flags;
use crate::pod::{self, Action, Summary};
use crate::watches::{self, Referenced};
use crate::{heartbeat, node};

/// The most concurrent registrations, and pod updates.
const CONCURRENCY: usize = 16;
/// Each node lists all Nodes at its start. The starts are this far apart for each Node in such a list.
const START_SPACING: Duration = Duration::from_micros(20);

struct Fleet {
    flags: Flags,
    nodes: Vec<(Clients, Store<Summary>)>,
    /// The pods that need an action, with the number of their node.
    queue: Queue<(u32, Key)>,
    started_pods: AtomicU32,
    has_policies: watch::Sender<bool>,
    failures: FailureLog,
}

/// Registers the nodes, and runs them for as long as it is polled.
pub(crate) async fn run(flags: Flags) -> Result<(), Failure> {
    let (began, count, connector) = (Instant::now(), flags.count, Connector::new(&flags).await?);
    let connect = |number| {
        Ok((
            connector.connect(&node::name(&flags, number))?,
            Store::default(),
        ))
    };
    let fleet = &Arc::new(Fleet {
        nodes: (0..count).map(connect).collect::<Result<_, Failure>>()?,
        flags,
        queue: Queue::default(),
        started_pods: AtomicU32::new(0),
        has_policies: watch::Sender::new(false),
        failures: FailureLog::default(),
    });
    let register = async |number| {
        heartbeat::register(fleet.kubelet(number), &fleet.flags, number)
            .await
            .map(|()| number)
    };
    let mut registered = futures::stream::iter(0..count)
        .map(register)
        .buffer_unordered(CONCURRENCY);
    let mut tasks = JoinSet::new();
    while let Some(number) = registered.try_next().await? {
        let fleet = fleet.clone();
        tasks.spawn(async move {
            let heartbeats =
                heartbeat::run(fleet.kubelet(number), &fleet.flags, number, &fleet.failures);
            tokio::join!(heartbeats, fleet.watch_pods(number));
        });
    }
    for number in (0..count).filter(|_| !fleet.flags.only_pods) {
        let fleet = fleet.clone();
        tasks.spawn(async move {
            let (clients, name) = (
                &fleet.nodes[number as usize].0,
                node::name(&fleet.flags, number),
            );
            watches::run(clients, &name, &fleet.has_policies, number == 0).await;
        });
        tokio::time::sleep(START_SPACING * count).await;
    }
    tracing::info!(count, time = ?began.elapsed(), "all nodes registered");
    let working = fleet
        .queue
        .run(CONCURRENCY, |(number, key): (u32, Key)| async move {
            match fleet.sync_pod(number, &key).await {
                Err(error) if !error.is_not_found() => {
                    fleet.failures.warn("update the pod status", &key, error);
                    Next::Retry
                }
                Ok(()) | Err(_) => Next::Done,
            }
        });
    match working.await {}
}

impl Fleet {
    fn kubelet(&self, number: u32) -> &Client {
        &self.nodes[number as usize].0.kubelet
    }

    async fn watch_pods(&self, number: u32) {
        let (client, store) = (self.kubelet(number), &self.nodes[number as usize].1);
        let config = informer::config().fields(&format!(
            "spec.nodeName={}",
            node::name(&self.flags, number)
        ));
        let mut referenced = Referenced::default();
        let on_change = |change: Change<Summary>| {
            if let Change::Applied(key, pod) = change
                && pod.action != Action::Nothing
            {
                self.queue.add((number, key));
            }
            if !self.flags.only_pods {
                referenced.sync(
                    client,
                    store.all().iter().flat_map(|it| &it.1.references).collect(),
                );
            }
        };
        let api = Api::<Pod>::all(client.clone());
        informer::follow_without_managed_fields(api, config, store.clone(), Summary::of, on_change)
            .await;
    }

    async fn sync_pod(&self, number: u32, key: &Key) -> Result<(), Error> {
        let (client, pods) = (self.kubelet(number), Resource::core("pods", "Pod", true));
        let Some(pod) = self.nodes[number as usize].1.get(key) else {
            return Ok(());
        };
        match &pod.action {
            Action::Nothing => {}
            Action::Start(start) => {
                let own = pod::address(self.started_pods.fetch_add(1, Ordering::Relaxed));
                let status = start.status(node::address(number), own);
                let api = informer::lenient_api(client, &pods, &key.namespace);
                api.patch_status(
                    &key.name,
                    &PatchParams::default(),
                    &Patch::Strategic(&status),
                )
                .await?;
            }
            Action::Delete { uid } => {
                let options = json!({
                    "apiVersion": "v1",
                    "kind": "DeleteOptions",
                    "gracePeriodSeconds": 0,
                    "preconditions": {"uid": uid},
                });
                call::delete(client, &pods.object(&key.namespace, &key.name), &options).await?;
            }
        }
        Ok(())
    }
}
