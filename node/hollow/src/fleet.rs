//! Runs all hollow nodes, each in tasks of its own, and starts and deletes their pods.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use feed::Mode;
use futures::{StreamExt as _, TryStreamExt as _};
use k8s_openapi::api::core::v1::Pod;
use kube::api::Api;
use kube::{Client, Resource as _};
use parking_lot::Mutex;
use reconcile::events::Recorder;
use reconcile::informer::{self, Change, Key, Store};
use reconcile::process::Failure;
use reconcile::queue::{Next, Queue};
use reconcile::{Error, FailureLog};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::clients::{Clients, Connector};
use crate::flags::Flags;
use crate::pod::{self, Action, Summary};
use crate::streams::{Streams, follow_policies};
use crate::tokens::Tokens;
use crate::watches::{self, Referenced};
use crate::{heartbeat, node, writes};

/// The most concurrent registrations, and pod updates.
const CONCURRENCY: usize = 16;
/// The time between the starts of two nodes.
const START_SPACING: Duration = Duration::from_millis(4);
/// Without a feed, each node lists all Nodes at its start. The starts are then this far apart for each Node.
const START_SPACING_PER_NODE: Duration = Duration::from_micros(20);

struct Fleet {
    flags: Flags,
    nodes: Vec<HollowNode>,
    /// The pods that need an action or a token, with the number of their node.
    queue: Queue<(u32, Key)>,
    started_pods: AtomicU32,
    streams: Streams,
    failures: FailureLog,
}

struct HollowNode {
    name: String,
    clients: Clients,
    pods: Store<Summary>,
    tokens: Tokens,
    /// The UID of the pod that it has deleted last. The watch reports that as an update before the removal.
    last_deleted: Mutex<String>,
    events: Option<Recorder>,
}

/// Registers the nodes, and runs them for as long as it is polled.
pub(crate) async fn run(flags: Flags) -> Result<(), Failure> {
    let began = Instant::now();
    let connector = Connector::new(&flags).await?;
    let connect = |number| {
        let name = node::name(&flags, number);
        let clients = connector.connect(&name)?;
        Ok(HollowNode {
            events: flags
                .events
                .then(|| Recorder::on_node(&clients.kubelet, "kubelet", &name)),
            name,
            clients,
            pods: Store::default(),
            tokens: Tokens::default(),
            last_deleted: Mutex::default(),
        })
    };
    let fleet = Arc::new(Fleet {
        nodes: (0..flags.count)
            .map(connect)
            .collect::<Result<_, Failure>>()?,
        streams: Streams::new(flags.count),
        flags,
        queue: Queue::default(),
        started_pods: AtomicU32::new(0),
        failures: FailureLog::default(),
    });
    let reporting = async {
        match &fleet.flags.feed_report {
            Some(path) => fleet.streams.report.publish(path).await,
            None => std::future::pending().await,
        }
    };
    let Err(failure) = futures::future::try_join(reporting, fleet.run(began)).await;
    Err(failure)
}

impl Fleet {
    async fn run(self: &Arc<Self>, began: Instant) -> Result<Infallible, Failure> {
        let count = self.flags.count;
        let register = async |number| {
            let registered = heartbeat::register(self.kubelet(number), &self.flags, number).await;
            registered.map(|()| number)
        };
        let mut registered = futures::stream::iter(0..count)
            .map(register)
            .buffer_unordered(CONCURRENCY);
        let mut tasks = JoinSet::new();
        while let Some(number) = registered.try_next().await? {
            let fleet = self.clone();
            tasks.spawn(async move {
                let heartbeats =
                    heartbeat::run(fleet.kubelet(number), &fleet.flags, number, &fleet.failures);
                tokio::join!(heartbeats, fleet.watch_pods(number));
            });
        }
        for number in (0..count).filter(|_| !self.flags.only_pods) {
            self.start_watches(number, &mut tasks);
            if self.streams.has_feed().await {
                sleep(START_SPACING).await;
            } else {
                sleep(START_SPACING_PER_NODE * count).await;
            }
        }
        tracing::info!(count, time = ?began.elapsed(), "all nodes registered");
        let sync = |(number, key): (u32, Key)| async move { self.sync_pod(number, &key).await };
        Ok(self.queue.run(CONCURRENCY, sync).await)
    }

    fn node(&self, number: u32) -> &HollowNode {
        &self.nodes[number as usize]
    }

    fn kubelet(&self, number: u32) -> &Client {
        &self.node(number).clients.kubelet
    }

    fn start_watches(self: &Arc<Self>, number: u32, tasks: &mut JoinSet<()>) {
        let node = self.node(number);
        tasks.extend(watches::fixed(&node.clients, &node.name));
        let mode = if number < self.flags.verify_feed {
            Mode::Verify
        } else {
            Mode::Drain
        };
        let fleet = self.clone();
        tasks.spawn(async move {
            fleet
                .streams
                .follow_feed(&fleet.node(number).clients, number, mode)
                .await;
        });
        let fleet = self.clone();
        tasks.spawn(async move {
            let node = fleet.node(number);
            follow_policies(&node.clients, &node.name).await;
        });
    }

    async fn watch_pods(&self, number: u32) {
        let node = self.node(number);
        let client = &node.clients.kubelet;
        let mut referenced = Referenced::default();
        let on_change = |change: Change<Summary>| {
            match change {
                Change::Applied(key, pod) if pod.needs_sync() => self.queue.add((number, key)),
                Change::Deleted(_, pod) => node.tokens.forget(&pod.tokens),
                Change::Applied(..) | Change::Synced => {}
            }
            if !self.flags.only_pods {
                let pods = node.pods.all();
                referenced.sync(
                    client,
                    pods.iter().flat_map(|it| &it.1.references).collect(),
                );
            }
        };
        let api = Api::all(client.clone());
        let config = informer::config().fields(&format!("spec.nodeName={}", node.name));
        let summarize = |pod: Pod| Summary::of(&pod, &self.flags);
        informer::follow_without_managed_fields(
            api,
            config,
            node.pods.clone(),
            summarize,
            on_change,
        )
        .await;
    }

    async fn sync_pod(&self, number: u32, key: &Key) -> Next {
        let node = self.node(number);
        let Some(pod) = node.pods.get(key) else {
            return Next::Done;
        };
        let mut next = Next::Done;
        if pod.is_active {
            match node
                .tokens
                .refresh(&node.clients.kubelet, &pod.tokens)
                .await
            {
                Ok(delay) => next = delay.map_or(Next::Done, Next::After),
                Err(error) => {
                    self.failures
                        .transient("request a token for the pod", key, error);
                    return Next::Retry;
                }
            }
        }
        match self.act(number, key, &pod).await {
            Err(error) if !error.is_not_found() => {
                self.failures.warn("update the pod status", key, error);
                Next::Retry
            }
            Ok(()) | Err(_) => next,
        }
    }

    async fn act(&self, number: u32, key: &Key, pod: &Summary) -> Result<(), Error> {
        let client = self.kubelet(number);
        let pods = Pod::url_path(&(), Some(&key.namespace));
        match &pod.action {
            Action::Nothing => {}
            Action::Start(start) => {
                let own = pod::address(self.started_pods.fetch_add(1, Ordering::Relaxed));
                let status = start.status(node::address(&self.flags, number), own);
                writes::patch_status(client, &pods, &key.name, &status).await?;
            }
            Action::Delete { uid } => {
                let last_deleted = &self.node(number).last_deleted;
                if *last_deleted.lock() == *uid {
                    return Ok(());
                }
                writes::delete_now(client, &pods, &key.name, uid).await?;
                last_deleted.lock().clone_from(uid);
            }
        }
        if let Some(recorder) = &self.node(number).events {
            for event in &pod.events {
                recorder.publish(event.clone());
            }
        }
        Ok(())
    }
}
