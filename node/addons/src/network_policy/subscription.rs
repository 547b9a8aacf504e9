//! A node's end of a distributor's stream.
//!
//! Without a stream, the node keeps its rules, and new pods wait: no server names them.

use std::pin::pin;
use std::sync::Arc;

use futures::{AsyncBufRead, AsyncBufReadExt as _, StreamExt as _};
use kube::Client;
use parking_lot::Mutex;
use reconcile::FailureLog;
use tokio::task::JoinSet;

use super::connection::Connection;
use super::received::{Reader, Received};
use crate::informer::Changes;

const ACTION: &str = "watch the NetworkPolicies of";

/// Receives the policies of a node's pods and their address groups, until it is dropped.
pub(super) struct Subscription {
    receiver: Arc<Receiver>,
    _task: JoinSet<()>,
}

struct Receiver {
    node: String,
    /// `None` until the first stream is synced. It stays while the node reconnects.
    received: Mutex<Option<Received>>,
    changes: Changes,
    failures: FailureLog,
}

impl Subscription {
    /// `client` has the node's identity.
    pub(super) fn start(node: &str, client: Client, changes: Changes) -> Self {
        let receiver = Arc::new(Receiver {
            node: node.to_owned(),
            received: Mutex::default(),
            changes,
            failures: FailureLog::default(),
        });
        let mut task = JoinSet::new();
        task.spawn(receiver.clone().run(Connection::new(node, client)));
        Self {
            receiver,
            _task: task,
        }
    }

    pub(super) fn received(&self) -> Option<Received> {
        self.receiver.received.lock().clone()
    }
}

impl Receiver {
    async fn run(self: Arc<Self>, mut connection: Connection) {
        loop {
            match connection.open().await {
                Ok(lines) => self.receive(lines).await,
                Err(refusal) => {
                    // The node would not hear of the cluster's first policy, so it admits no more pods.
                    self.received.lock().take_if(|it| it.is_idle);
                    self.failures.transient(ACTION, &self.node, refusal);
                }
            }
        }
    }

    /// Applies a stream until it ends.
    async fn receive(&self, stream: impl AsyncBufRead) {
        let mut lines = pin!(stream.lines());
        let mut reader = Reader::default();
        while let Some(line) = lines.next().await {
            match line.and_then(|it| reader.read(it.as_bytes(), &mut self.received.lock())) {
                Err(error) => return self.failures.transient(ACTION, &self.node, error),
                Ok(false) => {}
                Ok(true) => {
                    self.failures.clear(ACTION, &self.node);
                    self.changes.notify();
                }
            }
        }
    }
}
