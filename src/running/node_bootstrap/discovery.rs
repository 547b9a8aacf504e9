//! Finds a server that proves to belong to a token's cluster, before the token's secret is sent anywhere.
//!
//! ```text
//! unverified TLS, anonymous: get the CA ─▶ compare its key with the pin ─▶ TLS verified by that CA, with the token
//! ```
//! Where anonymous requests are refused, the CA is taken from the certificates of the handshake.

use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use http_body_util::Limited;
use jiff::Timestamp;
use kube::config::AuthInfo;
use kube::{Client, Config};
use reconcile::{Error, call};
use serde_json::Value;
use tokio::time::{Instant, timeout};

use super::connection::{connect, unverified_chain};
use super::patience::patient;
use crate::operations::join_token::format::{Pin, Token};
use crate::operations::join_token::objects::CA_PATH;

const TIMEOUT: Duration = Duration::from_secs(15);
/// How long a server may lag behind the one on which the token was created.
const RBAC_DELAY: Duration = Duration::from_secs(2);
/// How long a server may be unreachable: the first one restarts when a second one joins.
const RESTART_DELAY: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A ConfigMap holds 1 MiB, which JSON may double.
const UNVERIFIED_BYTES_MAX: usize = 2 << 20;

/// A verified server that accepts the token.
pub(crate) struct Cluster {
    pub(crate) url: String,
    /// The CA bundle, in PEM.
    pub(crate) ca: String,
    /// Authenticates with the token.
    pub(crate) client: Client,
}

/// Tries all of the token's URLs at once, and returns the first that works.
pub(crate) async fn discover(token: &Token) -> anyhow::Result<Cluster> {
    let attempts = token.urls.iter().map(|url| verify(url, token));
    let mut attempts: FuturesUnordered<_> = attempts.collect();
    let mut failures = Vec::new();
    while let Some(attempt) = attempts.next().await {
        match attempt {
            Ok(Some(cluster)) => return Ok(cluster),
            Ok(None) => return Err(refusal(token)),
            Err(error) => failures.push(format!("{error:#}")),
        }
    }
    bail!("{}", failures.join("; "))
}

/// Sends a request, and again for a short time while it is forbidden or the server is restarting.
pub(crate) async fn when_authorized<F>(request: impl Fn() -> F) -> Result<Value, Error>
where
    F: Future<Output = Result<Value, Error>>,
{
    let start = Instant::now();
    loop {
        let response = call::within(TIMEOUT, request()).await;
        let limit = match response.as_ref().map_err(Error::code) {
            Err(Some(403)) => RBAC_DELAY,
            Err(None | Some(503)) => RESTART_DELAY,
            _ => return response,
        };
        if start.elapsed() >= limit {
            return response;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The CA bundle in the ConfigMap at [`CA_PATH`].
pub(super) fn bundle(config_map: &Value) -> &str {
    call::text(config_map, "/data/ca.crt")
}

/// `None` if the server is of the token's cluster and rejects the token.
async fn verify(url: &str, token: &Token) -> anyhow::Result<Option<Cluster>> {
    let ca = pinned_ca(url, token).await?;
    let auth = AuthInfo {
        token: Some(token.bearer().into()),
        ..AuthInfo::default()
    };
    let client = connect(url, &ca, auth)?;
    // Only the key of the first copy is known to be genuine.
    match when_authorized(|| call::get(&client, CA_PATH)).await {
        Ok(config_map) => Ok(Some(Cluster {
            url: url.to_owned(),
            ca: bundle(&config_map).to_owned(),
            client: patient(client),
        })),
        Err(error) if error.code() == Some(401) => Ok(None),
        Err(error) => bail!("failed to verify the server at {url}: {error}"),
    }
}

/// Gets the server's CA certificate without credentials, and checks it against the pin.
async fn pinned_ca(url: &str, token: &Token) -> anyhow::Result<String> {
    let mut config = Config::new(url.parse()?);
    config.accept_invalid_certs = true;
    config.root_cert = Some(Vec::new());
    let client = with_limited_responses(reconcile::client::connect(config)?);
    let foreign = || format!("the server at {url} belongs to another cluster than the token");
    let (offered, problem) = match when_authorized(|| call::get(&client, CA_PATH)).await {
        Ok(config_map) => {
            let all = pki::certificates(bundle(&config_map)).map(str::to_owned);
            (
                all.collect(),
                format!("{}: its CA does not match", foreign()),
            )
        }
        Err(error) if matches!(error.code(), Some(401 | 403 | 404)) => {
            let chain = timeout(TIMEOUT, unverified_chain(url)).await.ok().flatten();
            let chain = chain.with_context(|| format!("failed to reach the server at {url}"))?;
            let problem = match (chain.len(), error.code()) {
                (1, Some(401)) => format!(
                    "the server at {url} rejects anonymous requests and does not send its CA: upgrade it, or join \
                     with --kubeconfig"
                ),
                (1, _) => format!("{}: it publishes no CA for join tokens", foreign()),
                _ => format!("{}: its CA does not match", foreign()),
            };
            (chain, problem)
        }
        Err(error) => bail!("failed to reach the server at {url}: {error}"),
    };
    // The other certificates are not covered by the pin.
    let is_pinned = |ca: &String| Pin::of(ca).is_ok_and(|pin| pin == token.pin);
    offered.into_iter().find(is_pinned).context(problem)
}

/// For a server that has not proved who it is.
fn with_limited_responses(client: Client) -> Client {
    let send = move |request| {
        let client = client.clone();
        async move {
            let response = client.send(request).await;
            response.map(|it| it.map(|body| Limited::new(body, UNVERIFIED_BYTES_MAX)))
        }
    };
    Client::new(tower::service_fn(send), "default")
}

/// Why the cluster rejects a token whose checksum is right.
fn refusal(token: &Token) -> anyhow::Error {
    let cause = match token.expires.filter(|time| *time <= Timestamp::now()) {
        Some(time) => format!("expired at {time}"),
        None => "has been revoked".to_owned(),
    };
    let id = &token.id;
    anyhow!("the token {id} {cause}: create a new one with `pintle token create`")
}

#[tokio::test]
async fn an_unverified_server_cannot_send_much() {
    for (bytes, is_read) in [(1000, true), (UNVERIFIED_BYTES_MAX, false)] {
        let respond = move |_| async move {
            let body = serde_json::to_vec(&"a".repeat(bytes));
            body.map(|it| http::Response::new(kube::client::Body::from(it)))
        };
        let client = with_limited_responses(Client::new(tower::service_fn(respond), "default"));
        assert_eq!(call::get(&client, CA_PATH).await.is_ok(), is_read);
    }
}
