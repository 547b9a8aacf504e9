//! The part of NetworkPolicy that runs on every server: it feeds the [`Index`], and streams its output to the nodes.
//!
//! Nothing is stored. The informers run only while a node subscribes, which nodes do only while a policy exists.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use k8s_openapi::api::core::v1::{Namespace, Pod};
use kube::api::ApiResource;
use kube::{Api, Client};
use parking_lot::Mutex;
use reconcile::informer::{self, Change, Key, Store};
use reconcile::list_watch::{self, Event, ManagedFields};
use reconcile::{Controller, Error, run::until};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

use super::index::Index;
use super::model::{Labels, PodInfo, Policy, SlimPod};
use crate::blocking;

/// A node that is more batches behind loses its stream, and starts a new one.
const MAX_BACKLOG: usize = 1024;
const MAX_LINES_PER_WRITE: usize = 32;
/// Changes within this time of a batch go into one, so that a rollout costs each node few writes.
const BATCH_INTERVAL: Duration = Duration::from_millis(20);
/// How often closed streams are removed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(30);
/// Streams end after this many seconds, so that their nodes are authenticated and authorized again.
const STREAM_SECONDS: std::ops::Range<u64> = 300..600;

type Streams = HashMap<Arc<str>, mpsc::Sender<Vec<Bytes>>>;

/// Sends each node the addresses that the policies of its pods refer to.
#[derive(Default)]
pub struct Distributor {
    new_streams: Mutex<Streams>,
    changed: Notify,
}

enum Input {
    Namespace(Change<Labels>),
    Policy(Change<Policy>),
    Pod(Key, Option<PodInfo>),
    PodListStarted,
    PodListDone,
}

#[derive(Default)]
struct State {
    index: Index,
    streams: Streams,
    /// The streams that wait for the first lists.
    waiting: Streams,
    /// Of Namespaces, policies and pods.
    is_synced: [bool; 3],
    /// The known pods that a list in progress has not reported yet.
    unlisted: HashSet<Key>,
}

impl Distributor {
    /// The lines for a node. This ends its previous stream.
    pub fn stream(&self, node: &str) -> BoxStream<'static, Bytes> {
        let (sender, mut receiver) = mpsc::channel(MAX_BACKLOG);
        self.new_streams.lock().insert(node.into(), sender);
        self.changed.notify_one();
        stream::poll_fn(move |context| receiver.poll_recv(context))
            .flat_map(stream::iter)
            .ready_chunks(MAX_LINES_PER_WRITE)
            .map(|lines| Bytes::from(lines.concat()))
            .take_until(sleep(Duration::from_secs(rand::random_range(
                STREAM_SECONDS,
            ))))
            .boxed()
    }

    /// Runs for as long as it is polled.
    pub(super) async fn serve(&self, client: &Client) -> Result<(), Error> {
        loop {
            while self.new_streams.lock().is_empty() {
                self.changed.notified().await;
            }
            let inputs = Mutex::default();
            tokio::select! {
                () = self.watch(client, &inputs) => {}
                () = self.distribute(&inputs) => {}
            }
        }
    }

    async fn watch(&self, client: &Client, inputs: &Mutex<Vec<Input>>) {
        let push = |input| {
            inputs.lock().push(input);
            self.changed.notify_one();
        };
        let on_pod = |event: Event<SlimPod>| match event {
            Event::Applied(pod) => push(Input::Pod(
                Key::of(&pod.metadata),
                Some(PodInfo::of_slim(pod)),
            )),
            Event::Deleted(metadata) | Event::Undecodable(metadata) => {
                push(Input::Pod(Key::of(&metadata), None))
            }
            Event::ListStarted => push(Input::PodListStarted),
            Event::ListDone(_) => push(Input::PodListDone),
        };
        let pods = Api::all_with(client.clone(), &ApiResource::erase::<Pod>(&()));
        let (config, labels) = (informer::config, |it: Namespace| {
            it.metadata.labels.unwrap_or_default()
        });
        tokio::join!(
            list_watch::run_with(pods, config(), ManagedFields::Drop, on_pod),
            informer::follow(
                Api::all(client.clone()),
                config(),
                Store::default(),
                labels,
                |it| push(Input::Namespace(it))
            ),
            informer::follow(
                Api::all(client.clone()),
                config(),
                Store::default(),
                Policy::of,
                |it| push(Input::Policy(it))
            ),
        );
    }

    /// Returns when no stream has been open for a whole sweep interval.
    async fn distribute(&self, inputs: &Mutex<Vec<Input>>) {
        let (mut state, mut sweep_at) = (State::default(), Instant::now() + SWEEP_INTERVAL);
        loop {
            state
                .waiting
                .extend(std::mem::take(&mut *self.new_streams.lock()));
            if Instant::now() >= sweep_at {
                if state.streams.is_empty() && state.waiting.is_empty() {
                    return;
                }
                state.sweep();
                sweep_at = Instant::now() + SWEEP_INTERVAL;
            }
            let batch = std::mem::take(&mut *inputs.lock());
            state = blocking(move || {
                batch.into_iter().for_each(|input| state.apply(input));
                state.flush();
                state
            })
            .await;
            sleep(BATCH_INTERVAL).await;
            _ = timeout_at(sweep_at, self.changed.notified()).await;
        }
    }
}

#[async_trait]
impl Controller for Distributor {
    fn name(&self) -> &'static str {
        "network-policy-distributor"
    }

    /// `client` must be allowed to list and watch NetworkPolicies, Pods and Namespaces.
    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        until(&stop, self.serve(&client)).await
    }
}

impl State {
    fn apply(&mut self, input: Input) {
        let index = &mut self.index;
        match input {
            Input::Namespace(Change::Applied(key, labels)) => {
                index.set_namespace(&key.name, Some(labels))
            }
            Input::Namespace(Change::Deleted(key, _)) => index.set_namespace(&key.name, None),
            Input::Namespace(Change::Synced) => self.is_synced[0] = true,
            Input::Policy(Change::Applied(key, policy)) => index.set_policy(&key, Some(policy)),
            Input::Policy(Change::Deleted(key, _)) => index.set_policy(&key, None),
            Input::Policy(Change::Synced) => self.is_synced[1] = true,
            Input::Pod(key, pod) => {
                self.unlisted.remove(&key);
                index.set_pod(&key, pod);
            }
            Input::PodListStarted => self.unlisted = index.pod_keys().collect(),
            Input::PodListDone => {
                for key in std::mem::take(&mut self.unlisted) {
                    index.set_pod(&key, None);
                }
                self.is_synced[2] = true;
            }
        }
    }

    fn flush(&mut self) {
        if self.is_synced == [true; 3] {
            for (node, sender) in std::mem::take(&mut self.waiting) {
                self.index.subscribe(&node);
                self.streams.insert(node, sender);
            }
        }
        for (node, lines) in self.index.take_lines() {
            if self
                .streams
                .get(&node)
                .is_none_or(|it| it.try_send(lines).is_err())
            {
                self.streams.remove(&node);
                self.index.unsubscribe(&node);
            }
        }
    }

    fn sweep(&mut self) {
        self.waiting.retain(|_, it| !it.is_closed());
        for (node, _) in self.streams.extract_if(|_, it| it.is_closed()) {
            self.index.unsubscribe(&node);
        }
    }
}
