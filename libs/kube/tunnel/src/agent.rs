//! The node's agent, which offers a tunnel to every server.
//!
//! A round sends an offer to each URL, and retries until as many servers have responded as the cluster advertises. A
//! new round starts periodically, when the servers change, and when a tunnel closes.

use std::collections::HashSet;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use faults::Backoff;
use futures::future::{BoxFuture, join_all};
use http::header::{CONNECTION, HOST, UPGRADE};
use http::{HeaderValue, Request, StatusCode};
use http_body_util::Empty;
use hyper::upgrade::Upgraded;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::{CONNECTED_HEADER, Error, PATH, PROTOCOL, SERVER_HEADER, session};

/// Up to a quarter is added as jitter.
const ROUND_INTERVAL: Duration = Duration::from_secs(40);
const OFFER_TIMEOUT: Duration = Duration::from_secs(8);
const MIN_BACKOFF: Duration = Duration::from_millis(250);
const MAX_BACKOFF: Duration = Duration::from_secs(4);
/// The attempts for each server before the backoff grows. A load balancer may pick servers at random.
const QUICK_ATTEMPTS: usize = 4;

/// The API servers that a node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Servers {
    /// All URLs. Some may be unreachable, lead to the same server, or be a load balancer's.
    pub urls: Vec<String>,
    /// One URL for each running server; empty while that is unknown.
    pub advertised: Vec<String>,
}

/// Keeps tunnels to `kubelet` open for the servers that need one, for as long as it is polled. `connect` returns an
/// authenticated HTTP/1.1 connection to a URL.
pub async fn run<T>(
    mut servers: watch::Receiver<Servers>,
    kubelet: Vec<SocketAddr>,
    connect: impl Fn(String) -> BoxFuture<'static, io::Result<T>> + Send + Sync + 'static,
) where
    T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let agent = Arc::new(Agent {
        connect: Box::new(connect),
        kubelet: kubelet.into(),
        connected: Mutex::default(),
        responded: Mutex::default(),
        lost: Notify::new(),
        stop: CancellationToken::new(),
    });
    let _guard = agent.stop.clone().drop_guard();
    loop {
        let known = servers.borrow_and_update().clone();
        let interval = ROUND_INTERVAL.mul_f64(1.0 + rand::random::<f64>() / 4.0);
        let due = async {
            tokio::select! {
                () = sleep(interval) => {}
                () = agent.lost.notified() => {}
                Ok(()) = servers.changed() => {}
            }
            sleep(MIN_BACKOFF).await;
        };
        tokio::select! {
            () = due => {}
            () = agent.round(&known) => {}
        }
    }
}

type Connect<T> = Box<dyn Fn(String) -> BoxFuture<'static, io::Result<T>> + Send + Sync>;

struct Agent<T> {
    connect: Connect<T>,
    kubelet: Arc<[SocketAddr]>,
    /// The server's ID for each open tunnel.
    connected: Mutex<Vec<HeaderValue>>,
    /// The IDs of the servers that need no further offer in this round.
    responded: Mutex<HashSet<Vec<u8>>>,
    lost: Notify,
    stop: CancellationToken,
}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + 'static> Agent<T> {
    /// Never completes.
    async fn round(self: &Arc<Self>, servers: &Servers) {
        let connected = self.connected.lock().clone();
        *self.responded.lock() = connected.iter().map(|id| id.as_bytes().to_vec()).collect();
        let mut offers = Vec::new();
        for url in &servers.urls {
            offers.push(self.offer_with_retries(url, servers));
        }
        join_all(offers).await;
        std::future::pending().await
    }

    async fn offer_with_retries(self: &Arc<Self>, url: &str, servers: &Servers) {
        let count = servers.advertised.len().max(1);
        let is_one_server = servers.advertised.iter().any(|it| it == url);
        let mut backoff = Backoff::new(MIN_BACKOFF, MAX_BACKOFF);
        for attempt in 1_usize.. {
            let outcome = timeout(OFFER_TIMEOUT, self.offer(url)).await;
            match outcome.unwrap_or_else(|late| Err(late.into())) {
                Ok(()) if is_one_server => return,
                Ok(()) => {}
                // A server of an earlier release, or Kubernetes'.
                Err(Error::Rejected(StatusCode::FORBIDDEN | StatusCode::NOT_FOUND)) => {
                    self.responded.lock().insert(url.as_bytes().to_vec());
                    return;
                }
                Err(error) => tracing::debug!(%url, %error, "failed to offer a tunnel"),
            }
            if attempt > QUICK_ATTEMPTS * count {
                backoff.increase();
            }
            sleep(backoff.delay()).await;
            if self.responded.lock().len() >= count {
                return;
            }
        }
    }

    async fn offer(self: &Arc<Self>, url: &str) -> Result<(), Error> {
        let io = (self.connect)(url.to_owned()).await?;
        let request = self.request(url)?;
        let response = dial::http::send(io, request).await?;
        let (status, id) = (
            response.status(),
            response.headers().get(SERVER_HEADER).cloned(),
        );
        let id = id.ok_or(Error::Rejected(status))?;
        match status {
            StatusCode::NO_CONTENT => {}
            StatusCode::SWITCHING_PROTOCOLS => {
                let io = hyper::upgrade::on(response).await?;
                self.connected.lock().push(id.clone());
                let serving = self.clone().serve(io, id.clone(), url.to_owned());
                tokio::spawn(self.stop.clone().run_until_cancelled_owned(serving));
            }
            _ => return Err(Error::Rejected(status)),
        }
        self.responded.lock().insert(id.as_bytes().to_vec());
        Ok(())
    }

    fn request(&self, url: &str) -> http::Result<Request<Empty<Bytes>>> {
        let mut request = Request::get(PATH)
            .header(HOST, url.trim_start_matches("https://"))
            .header(CONNECTION, "Upgrade")
            .header(UPGRADE, PROTOCOL);
        for id in self.connected.lock().iter() {
            request = request.header(CONNECTED_HEADER, id);
        }
        request.body(Empty::new())
    }

    async fn serve(self: Arc<Self>, io: Upgraded, id: HeaderValue, url: String) {
        tracing::info!(%url, "opened a tunnel, since the server does not reach the kubelet's port");
        match session::serve(io, self.kubelet.clone()).await {
            Ok(()) => tracing::info!(%url, "tunnel closed"),
            Err(error) => tracing::info!(%url, %error, "tunnel closed"),
        }
        let mut connected = self.connected.lock();
        if let Some(index) = connected.iter().position(|it| *it == id) {
            connected.swap_remove(index);
        }
        self.lost.notify_one();
    }
}
