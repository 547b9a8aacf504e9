//! A server's tunnels. A node has at most one tunnel and one offer in progress.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use http::header::{CONNECTION, UPGRADE};
use http::request::Parts;
use http::{HeaderValue, Response, StatusCode};
use hyper::upgrade::OnUpgrade;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::session::{Session, Stream};
use crate::{CONNECTED_HEADER, Error, PROTOCOL, SERVER_HEADER};

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Long enough for a node to replace a dead tunnel.
const OPEN_TIMEOUT: Duration = Duration::from_secs(30);
const VALIDITY_INTERVAL: Duration = Duration::from_secs(1);

/// Returns whether the credentials of an offer still entitle its node to a tunnel.
pub type IsValid = Box<dyn Fn() -> bool + Send + Sync>;

/// The tunnels of one server, by node name.
pub struct Registry {
    id: HeaderValue,
    tunnels: Mutex<HashMap<String, Arc<Tunnel>>>,
    offering: Mutex<HashSet<String>>,
    added: Notify,
}

struct Tunnel {
    session: Session,
    /// That of the latest offer, so that streams outlast the renewal of a certificate.
    is_valid: Mutex<IsValid>,
}

impl Default for Registry {
    fn default() -> Self {
        Self {
            id: rand::random::<u64>().into(),
            tunnels: Mutex::default(),
            offering: Mutex::default(),
            added: Notify::new(),
        }
    }
}

impl std::fmt::Debug for Registry {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Registry").finish_non_exhaustive()
    }
}

impl Registry {
    /// Responds to the offer of an authenticated node. `probe` returns whether its kubelet is reachable directly.
    pub async fn respond(
        self: &Arc<Self>,
        node: &str,
        mut request: Parts,
        is_valid: IsValid,
        probe: impl Future<Output = bool>,
    ) -> Response<()> {
        let is_offer = request
            .headers
            .get(UPGRADE)
            .is_some_and(|it| it == PROTOCOL);
        let Some(upgrade) = request
            .extensions
            .remove::<OnUpgrade>()
            .filter(|_| is_offer)
        else {
            return self.response(StatusCode::BAD_REQUEST);
        };
        let Some(offer) = Offer::begin(self, node) else {
            return self.response(StatusCode::TOO_MANY_REQUESTS);
        };
        let is_connected = request
            .headers
            .get_all(CONNECTED_HEADER)
            .iter()
            .any(|id| *id == self.id);
        // A tunnel that the node has given up is replaced without the delay of a probe.
        let is_replacement = !is_connected && self.has(node);
        let is_direct = !is_replacement && timeout(PROBE_TIMEOUT, probe).await == Ok(true);
        match self.get(node).filter(|_| is_connected) {
            Some(tunnel) if is_direct && tunnel.session.is_idle() => tunnel.session.closed.cancel(),
            Some(tunnel) => *tunnel.is_valid.lock() = is_valid,
            None if is_direct => {}
            None => {
                tokio::spawn(self.clone().keep(offer, upgrade, is_valid));
                let mut response = self.response(StatusCode::SWITCHING_PROTOCOLS);
                let headers = response.headers_mut();
                headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
                headers.insert(UPGRADE, HeaderValue::from_static(PROTOCOL));
                return response;
            }
        }
        self.response(StatusCode::NO_CONTENT)
    }

    /// Completes when a node has a tunnel.
    pub async fn connected(&self, node: &str) {
        self.wait_for(node).await;
    }

    /// Connects to a node's kubelet, waiting for a tunnel if there is none or if it is being replaced.
    ///
    /// # Errors
    /// The node does not respond, or its kubelet does not listen.
    pub async fn open(&self, node: &str) -> Result<Stream, Error> {
        let opening = async {
            loop {
                let tunnel = self.wait_for(node).await;
                match tunnel.session.open().await {
                    Err(_) if tunnel.session.closed.is_cancelled() => {}
                    // A stream may learn of the connection's end first.
                    Err(Error::Http(_))
                        if timeout(VALIDITY_INTERVAL, tunnel.session.closed.cancelled())
                            .await
                            .is_ok() => {}
                    opened => return opened,
                }
            }
        };
        timeout(OPEN_TIMEOUT, opening).await?
    }

    pub(crate) fn has(&self, node: &str) -> bool {
        self.get(node).is_some()
    }

    fn get(&self, node: &str) -> Option<Arc<Tunnel>> {
        let tunnel = self.tunnels.lock().get(node).cloned();
        tunnel.filter(|it| !it.session.closed.is_cancelled())
    }

    async fn wait_for(&self, node: &str) -> Arc<Tunnel> {
        loop {
            let added = self.added.notified();
            if let Some(tunnel) = self.get(node) {
                return tunnel;
            }
            added.await;
        }
    }

    /// Registers a tunnel for as long as it is open and valid.
    async fn keep(self: Arc<Self>, offer: Offer, upgrade: OnUpgrade, is_valid: IsValid) {
        let node = offer.node.clone();
        let starting = timeout(HANDSHAKE_TIMEOUT, async {
            Session::start(upgrade.await?).await
        });
        let session = match starting.await.unwrap_or_else(|late| Err(late.into())) {
            Ok(session) => session,
            Err(error) => return tracing::debug!(%node, %error, "failed to accept a tunnel"),
        };
        let (closed, is_valid) = (session.closed.clone(), Mutex::new(is_valid));
        let tunnel = Arc::new(Tunnel { session, is_valid });
        let replaced = self.tunnels.lock().insert(node.clone(), tunnel.clone());
        if let Some(replaced) = replaced {
            replaced.session.closed.cancel();
        }
        drop(offer);
        self.added.notify_waiters();
        while !closed.is_cancelled() && tunnel.is_valid() {
            closed.run_until_cancelled(sleep(VALIDITY_INTERVAL)).await;
        }
        closed.cancel();
        let mut tunnels = self.tunnels.lock();
        if tunnels
            .get(&node)
            .is_some_and(|it| Arc::ptr_eq(it, &tunnel))
        {
            tunnels.remove(&node);
        }
    }

    fn response(&self, status: StatusCode) -> Response<()> {
        let mut response = Response::new(());
        *response.status_mut() = status;
        response
            .headers_mut()
            .insert(SERVER_HEADER, self.id.clone());
        response
    }
}

impl Tunnel {
    fn is_valid(&self) -> bool {
        (*self.is_valid.lock())()
    }
}

/// Marks a node's offer as in progress until it is dropped.
struct Offer {
    registry: Arc<Registry>,
    node: String,
}

impl Offer {
    fn begin(registry: &Arc<Registry>, node: &str) -> Option<Self> {
        let is_first = registry.offering.lock().insert(node.to_owned());
        is_first.then(|| Self {
            registry: registry.clone(),
            node: node.to_owned(),
        })
    }
}

impl Drop for Offer {
    fn drop(&mut self) {
        self.registry.offering.lock().remove(&self.node);
    }
}
