//! The connection to one member, which reconnects with backoff.

use std::sync::Arc;
use std::time::Duration;

use dial::{Connection, Pings, Target};
use faults::Backoff;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;
use tonic::transport::Channel;

/// Bounds of the reconnect backoff.
const INITIAL_BACKOFF: Duration = Duration::from_millis(50);
const MAX_BACKOFF: Duration = Duration::from_secs(3);

/// Options for dialling members.
#[derive(Debug, Clone)]
pub(crate) struct DialOptions {
    /// The TLS client, if any endpoint may need one.
    pub(crate) tls: Option<tls::Client>,
    /// Whether TLS is used for an endpoint whose scheme leaves it open.
    pub(crate) defaults_to_tls: bool,
    /// Keepalive pings, which detect a dead connection.
    pub(crate) pings: Pings,
}

impl DialOptions {
    /// Where an endpoint is dialled, and with which TLS client. An empty host means this machine.
    pub(crate) fn resolve(&self, endpoint: &str) -> (Target, Option<tls::Client>) {
        let target = match Target::parse(endpoint) {
            Target::Tcp(address) if address.rfind(':') == Some(0) => {
                Target::Tcp(format!("localhost{address}"))
            }
            target => target,
        };
        let uses_tls = scheme_uses_tls(endpoint).unwrap_or(self.defaults_to_tls);
        (target, self.tls.clone().filter(|_| uses_tls))
    }
}

/// Whether an endpoint's scheme requires TLS; `None` if it does not decide.
pub(crate) fn scheme_uses_tls(endpoint: &str) -> Option<bool> {
    match endpoint.split_once(':')? {
        ("https" | "unixs", _) => Some(true),
        ("http", rest) if rest.starts_with("//") => Some(false),
        _ => None,
    }
}

/// An endpoint, and the task that keeps it connected.
pub(super) struct Member {
    pub(super) endpoint: String,
    state: Arc<State>,
    task: AbortHandle,
}

#[derive(Default)]
struct State {
    /// The connection and its generation.
    live: Mutex<(u64, Option<Channel>)>,
    /// The last dial error.
    why: Mutex<Option<String>>,
    lost: Notify,
}

/// A connection to be used for one call.
pub(crate) struct MemberConnection {
    pub(crate) channel: Channel,
    number: u64,
    state: Arc<State>,
}

impl MemberConnection {
    /// Reports the connection as lost.
    pub(crate) fn lost(&self) {
        let mut live = self.state.live.lock();
        if live.0 == self.number && live.1.take().is_some() {
            self.state.lost.notify_one();
        }
    }
}

impl Member {
    /// Connects to `endpoint` and keeps it so; `changed` is notified of each connection and each failure.
    pub(super) fn new(endpoint: &str, options: &DialOptions, changed: watch::Sender<u64>) -> Self {
        let state = Arc::new(State::default());
        let (target, tls) = options.resolve(endpoint);
        let kept = keep(Arc::clone(&state), target, tls, options.pings, changed);
        Self {
            endpoint: endpoint.to_owned(),
            state,
            task: tokio::spawn(kept).abort_handle(),
        }
    }

    pub(super) fn connection(&self) -> Option<MemberConnection> {
        let live = self.state.live.lock();
        Some(MemberConnection {
            channel: live.1.clone()?,
            number: live.0,
            state: Arc::clone(&self.state),
        })
    }

    /// Returns the last dial error, if any.
    pub(super) fn why(&self) -> Option<String> {
        self.state.why.lock().clone()
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn keep(
    state: Arc<State>,
    target: Target,
    tls: Option<tls::Client>,
    pings: Pings,
    changed: watch::Sender<u64>,
) {
    let mut backoff = Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF);
    loop {
        match Connection::open(&target, tls.as_ref(), pings).await {
            Ok(connection) => {
                backoff.reset();
                *state.why.lock() = None;
                {
                    let mut live = state.live.lock();
                    *live = (live.0 + 1, Some(connection.channel));
                }
                changed.send_modify(|count| *count += 1);
                state.lost.notified().await;
            }
            Err(why) => {
                let why = why.to_string();
                let last = state.why.lock().replace(why.clone());
                if last.is_none() {
                    tracing::warn!(address = target.shown(), error = why, "failed to connect");
                }
                changed.send_modify(|count| *count += 1);
            }
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}
