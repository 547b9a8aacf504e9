//! A node's end of the stream of address groups.
//!
//! A server of release 0.1.1 or of Kubernetes has no such stream. The node then runs a [`Distributor`] for itself,
//! which reads all pods, and keeps trying the server.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::{AsyncBufRead, AsyncBufReadExt as _, StreamExt as _, TryStreamExt as _};
use kube::Client;
use parking_lot::Mutex;
use reconcile::client::REQUEST_TIMEOUT;
use reconcile::{Error, FailureLog, call};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::distributor::Distributor;
use super::group::{Groups, Message};
use crate::informer::Changes;

/// The collection whose watch is a node's stream.
pub const STREAM_PATH: &str = "/apis/internal.pintle.io/v1/policypeers";
const MIN_BACKOFF: Duration = Duration::from_millis(200);
const MAX_BACKOFF: Duration = Duration::from_secs(5);
const ACTION: &str = "watch the peers of NetworkPolicies";

/// Receives a node's address groups until it is dropped.
pub struct Subscription {
    receiver: Arc<Receiver>,
    _task: JoinSet<()>,
}

struct Receiver {
    node: String,
    /// `None` until the first stream is synced. They stay while the node reconnects.
    groups: Mutex<Option<Groups>>,
    changes: Changes,
    failures: FailureLog,
}

impl Subscription {
    /// `client` has the node's identity. `fallback` may read all pods, and is used if the server has no stream.
    #[must_use]
    pub fn start(node: &str, client: Client, fallback: Option<Client>, changes: Changes) -> Self {
        let receiver = Arc::new(Receiver {
            node: node.to_owned(),
            groups: Mutex::default(),
            changes,
            failures: FailureLog::default(),
        });
        let mut task = JoinSet::new();
        task.spawn(receiver.clone().run(client, fallback));
        Self {
            receiver,
            _task: task,
        }
    }

    pub(super) fn groups(&self) -> Option<Groups> {
        self.receiver.groups.lock().clone()
    }
}

impl Receiver {
    async fn run(self: Arc<Self>, client: Client, fallback: Option<Client>) {
        let (mut backoff, mut local) = (MIN_BACKOFF, JoinSet::new());
        let path = format!(
            "{STREAM_PATH}?watch=true&fieldSelector=metadata.name%3D{}",
            self.node
        );
        loop {
            let opening = async {
                let request = http::Request::get(&path).body(Vec::new());
                let request = request.map_err(|source| Error::Request {
                    path: path.clone(),
                    source,
                })?;
                Ok::<_, Error>(client.request_stream(request).await?)
            };
            match (call::within(REQUEST_TIMEOUT, opening).await, &fallback) {
                (Ok(lines), _) => {
                    local.shutdown().await;
                    let opened = Instant::now();
                    self.receive(lines).await;
                    if opened.elapsed() > MAX_BACKOFF {
                        backoff = MIN_BACKOFF;
                    }
                }
                // A server that is starting may respond so once.
                (Err(error), Some(fallback)) if matches!(error.code(), Some(403 | 404)) => {
                    if local.is_empty() && backoff > MIN_BACKOFF {
                        tracing::info!(%error, "the server sends no peers of NetworkPolicies, watching all pods");
                        local.spawn(self.clone().compute_locally(fallback.clone()));
                    }
                }
                (Err(error), _) => self.failures.transient(ACTION, &self.node, error),
            }
            sleep(backoff.mul_f64(rand::random_range(0.5..1.0))).await;
            backoff = MAX_BACKOFF.min(backoff * 2);
        }
    }

    async fn compute_locally(self: Arc<Self>, client: Client) {
        let distributor = Distributor::default();
        let mut serving = Box::pin(distributor.serve(&client));
        loop {
            let lines = distributor
                .stream(&self.node)
                .map(io::Result::Ok)
                .boxed()
                .into_async_read();
            tokio::select! {
                _ = &mut serving => return,
                () = self.receive(lines) => {}
            }
        }
    }

    /// Applies a stream until it ends.
    async fn receive(&self, stream: impl AsyncBufRead) {
        let (mut lines, mut initial) = (pin!(stream.lines()), Some(Groups::default()));
        while let Some(line) = lines.next().await {
            match (
                line.and_then(|it| Ok(serde_json::from_str(&it)?)),
                &mut initial,
            ) {
                (Err(error), _) => return self.failures.transient(ACTION, &self.node, error),
                (Ok(Message::Synced), Some(_)) => {
                    self.failures.clear(ACTION, &self.node);
                    *self.groups.lock() = initial.take();
                }
                (Ok(message), Some(groups)) => groups.apply(message),
                (Ok(message), None) => self.groups.lock().get_or_insert_default().apply(message),
            }
            if initial.is_none() {
                self.changes.notify();
            }
        }
    }
}
