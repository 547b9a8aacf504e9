//! The server's end of a connection to a node, on which it gives one [order](super::order).

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use bytes::Bytes;
use http::header::{CONNECTION, UPGRADE};
use http::{Request, Response, StatusCode};
use kube::client::Body;
use kube::{Client, Config};
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use super::order::{ORDER, OUTCOME, Order, PATH, REPOSITORIES};
use super::rest::Served;
use super::{API_TIMEOUT, NODES};
use crate::clients::exchange::{self, Handler, reply};

/// How long a node has to close the connection after its outcome.
const LINGER: Duration = Duration::from_secs(2);

/// Its kubelet is of an earlier release, or not Pintle's.
#[derive(Debug, thiserror::Error)]
#[error("node {0} does not take part in backups: upgrade Pintle on it")]
pub(super) struct Unsupported(pub(super) String);

/// An order has ended without an outcome.
#[derive(Debug, thiserror::Error)]
#[error("the connection to node {0} was lost")]
pub(super) struct Interrupted(String);

/// A node has carried an order out, and failed.
#[derive(Debug, thiserror::Error)]
#[error("node {node}: {cause}")]
pub(super) struct Failed {
    node: String,
    cause: String,
}

/// Reaches the nodes through an API server.
#[derive(Clone)]
pub(super) struct Nodes(Client);

struct Session {
    order: Bytes,
    repositories: Vec<Arc<Served>>,
    outcome: watch::Sender<Option<Bytes>>,
}

impl Nodes {
    pub(super) fn new(mut config: Config) -> anyhow::Result<Self> {
        // The connection has pings of its own. This client speaks HTTP/1.1, which an upgrade needs.
        config.read_timeout = None;
        config.write_timeout = None;
        Ok(Self(Client::try_from(config)?))
    }

    /// Gives an order, serves its repositories, and returns the outcome. Dropping the future cancels the order.
    pub(super) async fn order<T: DeserializeOwned>(
        &self,
        node: &str,
        order: &Order,
        repositories: Vec<Arc<Served>>,
    ) -> anyhow::Result<T> {
        let connection = tokio::time::timeout(API_TIMEOUT, self.connect(node)).await;
        let connection = connection.map_err(|_| anyhow!("node {node} does not respond"))??;
        let session = Arc::new(Session {
            order: serde_json::to_vec(order)?.into(),
            repositories,
            outcome: watch::Sender::new(None),
        });
        let shared = session.clone();
        let handler: Handler = Arc::new(move |request| Box::pin(shared.clone().respond(request)));
        let mut outcomes = session.outcome.subscribe();
        let lingering = async {
            drop(outcomes.wait_for(Option::is_some).await);
            tokio::time::sleep(LINGER).await;
        };
        tokio::select! {
            // The outcome says whether the connection has ended early.
            _ = exchange::serve(connection, handler) => {}
            () = lingering => {}
        }
        for repository in &session.repositories {
            repository.release_locks().await;
        }
        let outcome = session.outcome.borrow().clone();
        let outcome = outcome.ok_or_else(|| Interrupted(node.to_owned()))?;
        let outcome: Result<T, String> = serde_json::from_slice(&outcome)
            .with_context(|| format!("node {node} sent an invalid outcome"))?;
        outcome.map_err(|cause| {
            Failed {
                node: node.to_owned(),
                cause,
            }
            .into()
        })
    }

    async fn connect(&self, node: &str) -> anyhow::Result<hyper::upgrade::Upgraded> {
        let failed = || format!("failed to reach node {node}");
        let request = Request::post(format!("{NODES}/{node}/proxy{PATH}"))
            .header(CONNECTION, "Upgrade")
            .header(UPGRADE, "pintle-backup")
            .body(Body::empty())?;
        let response = self.0.send(request).await.with_context(failed)?;
        match response.status() {
            StatusCode::SWITCHING_PROTOCOLS => {
                hyper::upgrade::on(response).await.with_context(failed)
            }
            StatusCode::NOT_FOUND => Err(Unsupported(node.to_owned()).into()),
            status => {
                let body = response
                    .into_body()
                    .collect_bytes()
                    .await
                    .unwrap_or_default();
                // The API server responds with a Status, and the kubelet with text.
                let cause: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
                let text = String::from_utf8_lossy(&body);
                let message = cause["message"].as_str().unwrap_or(text.trim());
                Err(anyhow!("{status} {message}")).with_context(failed)
            }
        }
    }
}

impl Session {
    async fn respond(self: Arc<Self>, request: Request<Bytes>) -> Response<Bytes> {
        let path = request.uri().path();
        if path == ORDER {
            return reply(StatusCode::OK, self.order.clone());
        }
        if path == OUTCOME {
            self.outcome.send_replace(Some(request.into_body()));
            return reply(StatusCode::OK, "");
        }
        let addressed = path.strip_prefix(REPOSITORIES).and_then(|rest| {
            let (position, path) = rest.split_once('/')?;
            Some((
                self.repositories.get(position.parse::<usize>().ok()?)?,
                path,
            ))
        });
        match addressed {
            Some((repository, path)) => repository.respond(path, &request).await,
            None => reply(StatusCode::NOT_FOUND, ""),
        }
    }
}
