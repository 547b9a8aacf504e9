//! A node's API clients, which move to another server when theirs fails, and take up renewed certificates.
//!
//! ```text
//! request ─▶ current server ── failure ──▶ monitor: /readyz fails here and passes there ─▶ switch
//!                                             ▲ also periodically, while the cluster has several servers
//! ```
//! - All of a node's clients use the same server. A switch ends its requests and watches, so informers list again.
//! - A request is resent only if it is a GET, or if its connection was refused.
//! - If no other server is ready, nothing is interrupted.
//! - A server of another [epoch] is followed only while none of the node's own is ready. A node does not move to a
//!   restored copy until that has taken over.

#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use apiserver::health::NODE_COUNT_HEADER;
use futures::StreamExt as _;
use futures::future::select_ok;
use futures::stream::poll_fn;
use http::{Method, Request, Response};
use http_body_util::{BodyStream, StreamBody};
use kube::Client;
use kube::client::Body;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::epoch;
use super::servers::Known;

/// These three add up to the longest time on a server that hangs, in a small cluster.
const PROBE_INTERVAL: Duration = Duration::from_millis(700);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// An election stalls all servers alike. The current one gets this much longer, since a switch costs a relist.
const HEAD_START: Duration = Duration::from_millis(200);
/// In a large cluster, all nodes together send one probe in this time.
const PROBE_SPACING: Duration = Duration::from_millis(5);
/// Well below the time after which a silent node counts as unreachable.
const MAX_PROBE_INTERVAL: Duration = Duration::from_secs(10);
/// How long one search for a ready server lasts, and a failed request waits for its outcome.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a current server that never fails is asked for its epoch.
const EPOCH_INTERVAL: Duration = Duration::from_secs(60);
/// The least time between two checks.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Opens a client of the server at a URL.
pub(super) type Open = Box<dyn Fn(&str) -> anyhow::Result<Client> + Send + Sync>;

/// The choice of a server.
pub(crate) struct Failover {
    /// The first URL is the current server.
    known: watch::Sender<Known>,
    /// Cancelled and replaced at each switch.
    tenure: Mutex<CancellationToken>,
    /// How many servers the cluster advertises, or how many URLs are known until it has said so.
    count: Mutex<usize>,
    /// For the tunnel agent, which a switch does not concern.
    servers: watch::Sender<tunnel::Servers>,
    check_now: Notify,
}

/// The connections of one identity.
pub(crate) struct Connector {
    state: Mutex<Connections>,
}

struct Connections {
    open: Open,
    /// The client of the current server, with its URL.
    kept: Option<(String, Client)>,
}

impl Connector {
    pub(crate) fn new(open: Open) -> Arc<Self> {
        let state = Mutex::new(Connections { open, kept: None });
        Arc::new(Self { state })
    }

    /// Changes the credentials. Idle connections are dropped, since the server checks a certificate's expiry at each
    /// request; open watches go on.
    pub(crate) fn replace(&self, open: Open) {
        *self.state.lock() = Connections { open, kept: None };
    }

    /// The shared client of the current server.
    fn current(&self, url: &str) -> anyhow::Result<Client> {
        let Connections { open, kept } = &mut *self.state.lock();
        match kept {
            Some((kept_url, client)) if kept_url == url => Ok(client.clone()),
            _ => Ok(kept.insert((url.to_owned(), open(url)?)).1.clone()),
        }
    }

    /// A client without any connection yet.
    fn fresh(&self, url: &str) -> anyhow::Result<Client> {
        (self.state.lock().open)(url)
    }
}

impl Failover {
    pub(crate) fn new(known: Known) -> Arc<Self> {
        Arc::new(Self {
            count: Mutex::new(known.urls.len()),
            servers: watch::Sender::new(tunnel::Servers {
                urls: known.urls.clone(),
                advertised: Vec::new(),
            }),
            known: watch::Sender::new(known),
            tenure: Mutex::default(),
            check_now: Notify::new(),
        })
    }

    /// A client that follows the choice of server.
    pub(crate) fn client(self: &Arc<Self>, connector: &Arc<Connector>) -> Client {
        let (this, connector) = (self.clone(), connector.clone());
        let service = tower::service_fn(move |request| {
            let (this, connector) = (this.clone(), connector.clone());
            async move {
                let (response, tenure) = this.send(&connector, request).await?;
                Ok::<_, kube::Error>(response.map(|body| {
                    // Only a watch is ever pending: other responses have been buffered.
                    let (mut frames, mut left) =
                        (BodyStream::new(body), Box::pin(tenure.cancelled_owned()));
                    StreamBody::new(poll_fn(move |context| {
                        match frames.poll_next_unpin(context) {
                            Poll::Pending => left.as_mut().poll(context).map(|()| None),
                            frame => frame,
                        }
                    }))
                }))
            }
        });
        Client::new(service, "default")
    }

    /// The known servers, as they change.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Known> {
        self.known.subscribe()
    }

    /// The servers to offer a tunnel to, as they change.
    pub(crate) fn servers(&self) -> watch::Receiver<tunnel::Servers> {
        self.servers.subscribe()
    }

    /// The current server, and the token that is cancelled when it is left.
    pub(super) fn current(&self) -> (String, CancellationToken) {
        let tenure = self.tenure.lock();
        (self.known.borrow().urls[0].clone(), tenure.clone())
    }

    /// Takes in the servers that the cluster advertises, and `all` their URLs, which include the external ones.
    pub(crate) fn learn(&self, advertised: &[String], all: &[String]) {
        self.known.send_if_modified(|known| {
            let before = known.clone();
            known.learn(all);
            *known != before
        });
        let new = tunnel::Servers {
            urls: self.known.borrow().urls.clone(),
            advertised: advertised.to_vec(),
        };
        self.servers
            .send_if_modified(|servers| std::mem::replace(servers, new) != *servers);
        *self.count.lock() = advertised.len();
        if advertised.len() > 1 {
            self.check_now.notify_one();
        }
    }

    /// Checks the current server and switches if needed, for as long as it is polled.
    pub(crate) async fn monitor(&self, connector: &Connector) {
        let mut failing_since = None;
        let mut epoch_due = Instant::now();
        let mut interval = PROBE_INTERVAL;
        loop {
            if Instant::now() >= epoch_due && self.check_epoch(connector).await {
                epoch_due = Instant::now() + EPOCH_INTERVAL;
            }
            let is_probing = *self.count.lock() > 1;
            tokio::select! {
                () = self.check_now.notified() => {}
                () = sleep(interval.saturating_sub(MIN_CHECK_INTERVAL)), if is_probing => {}
            }
            if let Some(next) = self.probe_current(connector).await {
                interval = next;
                failing_since = None;
            } else {
                // It may come back restored or recovered.
                epoch_due = Instant::now();
                let failing_for = failing_since.get_or_insert_with(Instant::now).elapsed();
                if let Some((url, epoch)) = self.better_server(connector, failing_for).await {
                    self.follow_epoch(epoch);
                    self.switch(&url);
                    failing_since = None;
                }
            }
            sleep(MIN_CHECK_INTERVAL).await;
        }
    }

    /// The only known server counts as ready, since there is no other choice.
    async fn probe_current(&self, connector: &Connector) -> Option<Duration> {
        let urls = self.known.borrow().urls.clone();
        if urls.len() == 1 {
            return Some(PROBE_INTERVAL);
        }
        let probing = probe(connector.current(&urls[0]));
        timeout(PROBE_TIMEOUT, probing).await.ok()?
    }

    /// A ready server and its epoch, unless the current one has become ready.
    async fn better_server(
        &self,
        connector: &Connector,
        failing_for: Duration,
    ) -> Option<(String, u64)> {
        let current = self.known.borrow().urls[0].clone();
        let other = async {
            let found = self.other_server(connector, failing_for).await?;
            sleep(HEAD_START).await;
            Some(found)
        };
        tokio::select! {
            biased;
            Some(_) = probe(connector.fresh(&current)) => None,
            found = timeout(SEARCH_TIMEOUT, other) => found.ok().flatten(),
        }
    }

    /// The first of the other servers that is ready, and whose epoch may be followed after `failing_for`.
    async fn other_server(
        &self,
        connector: &Connector,
        failing_for: Duration,
    ) -> Option<(String, u64)> {
        let known = self.known.borrow().clone();
        let check = |url: &String| {
            let url = url.clone();
            let client = connector.fresh(&url);
            Box::pin(async move {
                let client = client.map_err(drop)?;
                if probe(Ok(client.clone())).await.is_none() {
                    return Err(());
                }
                let found = epoch::read(&client).await.map_err(drop)?;
                let patience = epoch::patience(known.epoch, found);
                if failing_for < patience {
                    return Err(());
                }
                if !patience.is_zero() {
                    // One of the node's own epoch comes first, if it has just returned.
                    sleep(PROBE_TIMEOUT).await;
                }
                Ok((url, found.number))
            })
        };
        let others = known.urls.get(1..).filter(|it| !it.is_empty())?;
        Some(select_ok(others.iter().map(check)).await.ok()?.0)
    }

    /// Leaves a current server that has begun another epoch, if the node's own has a ready server, and otherwise
    /// follows it. Returns whether the server responded.
    async fn check_epoch(&self, connector: &Connector) -> bool {
        let Ok(client) = connector.current(&self.current().0) else {
            return false;
        };
        let Ok(Ok(found)) = timeout(PROBE_TIMEOUT, epoch::read(&client)).await else {
            return false;
        };
        if found.number == self.known.borrow().epoch {
            return true;
        }
        match timeout(SEARCH_TIMEOUT, self.other_server(connector, Duration::ZERO)).await {
            Ok(Some((url, _))) => self.switch(&url),
            _ => self.follow_epoch(found.number),
        }
        true
    }

    fn follow_epoch(&self, epoch: u64) {
        if self
            .known
            .send_if_modified(|known| std::mem::replace(&mut known.epoch, epoch) != epoch)
        {
            tracing::info!(epoch, "following the cluster's restore or recovery");
        }
    }

    fn switch(&self, url: &str) {
        let mut tenure = self.tenure.lock();
        let from = self.known.borrow().urls[0].clone();
        tracing::warn!(%from, to = %url, "API server is not ready, switching to another");
        self.known.send_modify(|known| known.prefer(url));
        std::mem::take(&mut *tenure).cancel();
    }

    /// Sends a request, and once more after a switch if that is safe. The token ends the response's body.
    async fn send(
        &self,
        connector: &Connector,
        request: Request<Body>,
    ) -> Result<(Response<Body>, CancellationToken), kube::Error> {
        let (parts, body) = request.into_parts();
        let body = body.collect_bytes().await?;
        let mut may_resend = true;
        loop {
            let (url, tenure) = self.current();
            let client = connector.current(&url);
            let client = client.map_err(|error| kube::Error::Service(error.into()))?;
            let request = Request::from_parts(parts.clone(), body.clone().into());
            let outcome = tenure.run_until_cancelled(client.send(request)).await;
            let error = match outcome.unwrap_or_else(|| Err(abandoned(&url))) {
                Ok(response) => {
                    if response.status().is_server_error() {
                        self.check_now.notify_one();
                    }
                    return Ok((response, tenure));
                }
                Err(error) => error,
            };
            self.check_now.notify_one();
            let is_safe = parts.method == Method::GET || is_refused(&error);
            let has_others = self.known.borrow().urls.len() > 1;
            if !(std::mem::take(&mut may_resend) && is_safe && has_others)
                || timeout(SEARCH_TIMEOUT, tenure.cancelled()).await.is_err()
            {
                return Err(error);
            }
        }
    }
}

/// Returns the time until the next probe if the server is ready.
///
/// `/readyz` includes a linearizable read, so a server without quorum fails it. A 4xx is about the client.
async fn probe(client: anyhow::Result<Client>) -> Option<Duration> {
    let request = Request::get("/readyz").body(Body::empty()).ok()?;
    let client = client.ok()?;
    let response = client.send(request).await.ok()?;
    if response.status().is_server_error() {
        return None;
    }
    let header = response.headers().get(NODE_COUNT_HEADER);
    let nodes: Option<u32> = header.and_then(|it| it.to_str().ok()?.parse().ok());
    let interval = PROBE_SPACING * nodes.unwrap_or(0);
    Some(interval.clamp(PROBE_INTERVAL, MAX_PROBE_INTERVAL))
}

/// Whether no connection was established, so that the server cannot have seen the request.
pub(super) fn is_refused(error: &kube::Error) -> bool {
    let error: &(dyn std::error::Error + 'static) = error;
    std::iter::successors(Some(error), |error| error.source())
        .filter_map(|error| error.downcast_ref::<io::Error>())
        .any(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

fn abandoned(url: &str) -> kube::Error {
    let text = format!("the API server at {url} is not ready");
    kube::Error::Service(io::Error::new(io::ErrorKind::ConnectionAborted, text).into())
}
