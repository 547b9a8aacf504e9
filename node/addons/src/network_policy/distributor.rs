//! The part of NetworkPolicy that runs on every server: it feeds the [`Index`], and streams its output to the nodes.
//!
//! Nothing is stored. Policies are watched once a node subscribes, and pods only while a policy exists too. The two
//! watches are independent, so that of policies catches up with the store before a pod is assigned its policies.

mod policies;
mod state;
#[cfg(test)]
mod tests;

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{FutureExt as _, StreamExt as _};
use k8s_openapi::api::core::v1::{Namespace, Pod};
use kube::api::ApiResource;
use kube::{Api, Client};
use parking_lot::Mutex;
use reconcile::informer::{self, Key, Store};
use reconcile::list_watch::{self, Event, ManagedFields};
use reconcile::{Controller, Error, run::until};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

use super::group::Message;
use super::model::{PodInfo, SlimPod};
use crate::blocking;
use policies::{NewestVersion, PolicyWatch};
use state::{Input, State, Streams};

/// A node that is more batches behind loses its stream, and starts a new one.
const MAX_BACKLOG: usize = 1024;
const MAX_LINES_PER_WRITE: usize = 32;
/// Changes within this time of a batch go into one, so that a rollout costs each node few writes.
const BATCH_INTERVAL: Duration = Duration::from_millis(20);
/// The interval grows by this much for each node that the last batch went to, which bounds the writes per second.
const INTERVAL_PER_RECIPIENT: Duration = Duration::from_micros(200);
const MAX_BATCH_INTERVAL: Duration = Duration::from_secs(1);
/// How often closed streams are removed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(30);
/// Streams end after this many seconds, so that their nodes are authenticated and authorized again.
const STREAM_SECONDS: std::ops::Range<u64> = 300..600;

/// Sends each node the policies of its pods, and the addresses that they refer to.
pub struct Distributor {
    new_streams: Mutex<Streams>,
    changed: Notify,
    newest_version: Box<NewestVersion>,
}

impl Distributor {
    /// `read` is a consistent read of the highest resource version among the stored NetworkPolicies.
    #[must_use]
    pub fn with_newest_version<F, E>(read: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<i64, E>> + Send + 'static,
        E: std::error::Error + Send + Sync + 'static,
    {
        Self {
            new_streams: Mutex::default(),
            changed: Notify::new(),
            newest_version: Box::new(move || read().map(|it| Ok(it?)).boxed()),
        }
    }

    /// The lines with the policies of a node's pods, and their address groups. This ends its previous stream.
    pub fn stream_policies(&self, node: &str) -> BoxStream<'static, Bytes> {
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
    async fn serve(&self, client: &Client) -> Result<(), Error> {
        loop {
            while self.new_streams.lock().is_empty() {
                self.changed.notified().await;
            }
            let policies = PolicyWatch::default();
            let serving = async {
                let streams = self.idle(&policies).await;
                let inputs = Mutex::default();
                tokio::select! {
                    () = Box::pin(self.watch(client, &inputs)) => {}
                    () = self.distribute(streams, &policies, &inputs) => {}
                }
            };
            tokio::select! {
                () = policies.run(client, &self.changed) => {}
                () = serving => {}
            }
        }
    }

    /// Tells nodes that there is no policy. Returns their streams when there is one.
    async fn idle(&self, policies: &PolicyWatch) -> Streams {
        let mut streams = Streams::new();
        let mut sweep_at = Instant::now();
        loop {
            if Instant::now() >= sweep_at {
                streams.retain(|_, it| !it.is_closed());
                sweep_at = Instant::now() + SWEEP_INTERVAL;
            }
            let mut new = std::mem::take(&mut *self.new_streams.lock());
            policies.catch_up(&*self.newest_version).await;
            if !policies.is_empty() {
                streams.extend(new);
                return streams;
            }
            new.retain(|_, it| it.try_send(vec![Message::Idle.encode()]).is_ok());
            streams.extend(new);
            self.changed.notified().await;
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
                Some(Box::new(PodInfo::of_slim(pod))),
            )),
            Event::Deleted(metadata) | Event::Undecodable(metadata) => {
                push(Input::Pod(Key::of(&metadata), None))
            }
            Event::ListStarted => push(Input::PodListStarted),
            Event::ListDone(_) => push(Input::PodListDone),
        };
        let pods = Api::all_with(client.clone(), &ApiResource::erase::<Pod>(&()));
        let bound = informer::config().fields("spec.nodeName!=");
        let namespaces = informer::follow_without_managed_fields(
            Api::all(client.clone()),
            informer::config(),
            Store::default(),
            |it: Namespace| it.metadata.labels.unwrap_or_default(),
            |it| push(Input::Namespace(it)),
        );
        tokio::join!(
            list_watch::run_with(pods, bound, ManagedFields::Drop, on_pod),
            namespaces
        );
    }

    /// Returns when no stream needs the pods any more. That ends the streams, and their nodes open new ones.
    async fn distribute(
        &self,
        streams: Streams,
        policies: &PolicyWatch,
        inputs: &Mutex<Vec<Input>>,
    ) {
        let mut state = State::default();
        state.waiting = streams;
        let mut sweep_at = Instant::now() + SWEEP_INTERVAL;
        loop {
            state
                .waiting
                .extend(std::mem::take(&mut *self.new_streams.lock()));
            if Instant::now() >= sweep_at {
                if policies.is_empty() || !state.has_streams() {
                    return;
                }
                state.sweep();
                sweep_at = Instant::now() + SWEEP_INTERVAL;
            }
            let batch = std::mem::take(&mut *inputs.lock());
            state = self.process(state, batch, policies).await;
            let recipients = u32::try_from(state.recipients).unwrap_or(u32::MAX);
            sleep((INTERVAL_PER_RECIPIENT * recipients).clamp(BATCH_INTERVAL, MAX_BATCH_INTERVAL))
                .await;
            _ = timeout_at(sweep_at, self.changed.notified()).await;
        }
    }

    /// Applies a batch, and sends the lines that result.
    async fn process(&self, mut state: State, batch: Vec<Input>, policies: &PolicyWatch) -> State {
        let changes = policies.take_changes();
        let applying = blocking(move || {
            state.set_policies(changes);
            for input in batch {
                state.apply(input);
            }
            if !state.has_undecided() {
                state.flush();
            }
            state
        });
        let mut state = applying.await;
        if !state.has_undecided() {
            return state;
        }
        policies.catch_up(&*self.newest_version).await;
        let changes = policies.take_changes();
        let flushing = blocking(move || {
            state.set_policies(changes);
            state.flush();
            state
        });
        flushing.await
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
