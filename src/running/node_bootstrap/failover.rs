//! A node's API clients, which move to another server when theirs fails, and take up renewed certificates.
//!
//! ```text
//! request ─▶ current server ── failure ──▶ monitor: /readyz fails here and passes there ─▶ switch
//!                                             ▲ also periodically, while the cluster has several servers
//! ```
//! - All of a node's clients use the same server. A switch ends its requests and watches, so informers list again.
//! - A request is resent only if it is a GET, or if its connection was refused.
//! - If no other server is ready, nothing is interrupted.

#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::select_ok;
use futures::stream::poll_fn;
use http::{Method, Request, Response};
use http_body_util::{BodyStream, StreamBody};
use kube::Client;
use kube::client::Body;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::servers::Known;

/// These three add up to the longest time on a server that hangs.
const PROBE_INTERVAL: Duration = Duration::from_millis(700);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// An election stalls all servers alike. The current one gets this much longer, since a switch costs a relist.
const HEAD_START: Duration = Duration::from_millis(200);
/// How long one search for a ready server lasts, and a failed request waits for its outcome.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);
/// The least time between two checks.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Opens a client of the server at a URL.
pub(super) type Open = Box<dyn Fn(&str) -> anyhow::Result<Client> + Send + Sync>;

/// The choice of a server.
pub(crate) struct Failover {
    /// The first URL is the current server.
    known: watch::Sender<Known>,
    /// Cancelled and replaced at each switch.
    epoch: Mutex<CancellationToken>,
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
            epoch: Mutex::default(),
            check_now: Notify::new(),
        })
    }

    /// A client that follows the choice of server.
    pub(crate) fn client(self: &Arc<Self>, connector: &Arc<Connector>) -> Client {
        let (this, connector) = (self.clone(), connector.clone());
        let service = tower::service_fn(move |request| {
            let (this, connector) = (this.clone(), connector.clone());
            async move {
                let (response, epoch) = this.send(&connector, request).await?;
                Ok::<_, kube::Error>(response.map(|body| {
                    // Only a watch is ever pending: other responses have been buffered.
                    let (mut frames, mut left) =
                        (BodyStream::new(body), Box::pin(epoch.cancelled_owned()));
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
        let epoch = self.epoch.lock();
        (self.known.borrow().urls[0].clone(), epoch.clone())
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
        loop {
            let is_probing = *self.count.lock() > 1;
            tokio::select! {
                () = self.check_now.notified() => {}
                () = sleep(PROBE_INTERVAL - MIN_CHECK_INTERVAL), if is_probing => {}
            }
            if let Some(url) = self.better_server(connector).await {
                self.switch(&url);
            }
            sleep(MIN_CHECK_INTERVAL).await;
        }
    }

    /// A ready server, if the current one is not.
    async fn better_server(&self, connector: &Connector) -> Option<String> {
        let urls = self.known.borrow().urls.clone();
        let (current, others) = urls.split_first().filter(|(_, rest)| !rest.is_empty())?;
        if timeout(PROBE_TIMEOUT, is_ready(connector.current(current))).await == Ok(true) {
            return None;
        }
        let ready = |url: &String| {
            let (url, client) = (url.clone(), connector.fresh(url));
            Box::pin(async move { is_ready(client).await.then_some(url).ok_or(()) })
        };
        let other = async {
            let (url, _) = select_ok(others.iter().map(ready)).await.ok()?;
            sleep(HEAD_START).await;
            Some(url)
        };
        tokio::select! {
            biased;
            Ok(_) = ready(current) => None,
            url = timeout(SEARCH_TIMEOUT, other) => url.ok().flatten(),
        }
    }

    fn switch(&self, url: &str) {
        let mut epoch = self.epoch.lock();
        let from = self.known.borrow().urls[0].clone();
        tracing::warn!(%from, to = %url, "API server is not ready, switching to another");
        self.known.send_modify(|known| known.prefer(url));
        std::mem::take(&mut *epoch).cancel();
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
            let (url, epoch) = self.current();
            let client = connector.current(&url);
            let client = client.map_err(|error| kube::Error::Service(error.into()))?;
            let request = Request::from_parts(parts.clone(), body.clone().into());
            let outcome = epoch.run_until_cancelled(client.send(request)).await;
            let error = match outcome.unwrap_or_else(|| Err(abandoned(&url))) {
                Ok(response) => {
                    if response.status().is_server_error() {
                        self.check_now.notify_one();
                    }
                    return Ok((response, epoch));
                }
                Err(error) => error,
            };
            self.check_now.notify_one();
            let is_safe = parts.method == Method::GET || is_refused(&error);
            let has_others = self.known.borrow().urls.len() > 1;
            if !(std::mem::take(&mut may_resend) && is_safe && has_others)
                || timeout(SEARCH_TIMEOUT, epoch.cancelled()).await.is_err()
            {
                return Err(error);
            }
        }
    }
}

/// `/readyz` includes a linearizable read, so a server without quorum fails it. A 4xx is about the client.
async fn is_ready(client: anyhow::Result<Client>) -> bool {
    let (Ok(client), Ok(request)) = (client, Request::get("/readyz").body(Body::empty())) else {
        return false;
    };
    let response = client.send(request).await;
    response.is_ok_and(|response| !response.status().is_server_error())
}

/// Whether no connection was established, so that the server cannot have seen the request.
fn is_refused(error: &kube::Error) -> bool {
    let error: &(dyn std::error::Error + 'static) = error;
    std::iter::successors(Some(error), |error| error.source())
        .filter_map(|error| error.downcast_ref::<io::Error>())
        .any(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

fn abandoned(url: &str) -> kube::Error {
    let text = format!("the API server at {url} is not ready");
    kube::Error::Service(io::Error::new(io::ErrorKind::ConnectionAborted, text).into())
}
