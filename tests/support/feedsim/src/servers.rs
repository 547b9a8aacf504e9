//! Two servers on one store, and the faults of a node's connection to them.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;

use bytes::Bytes;
use feed::Publisher;
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use http::{Request, Response, StatusCode};
use http_body::Frame;
use http_body_util::{Either, StreamBody};
use kube::Client;
use kube::client::Body;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    Disconnect,
    FailOver,
    Restart,
    /// The servers return to a release without the feed.
    RollBack,
    LoseChunk,
    RepeatChunk,
    FlipBit,
    /// The connection breaks in the middle of a chunk.
    Truncate,
}

impl Fault {
    pub(crate) const ALL: [Self; 8] = [
        Self::Disconnect,
        Self::FailOver,
        Self::Restart,
        Self::RollBack,
        Self::LoseChunk,
        Self::RepeatChunk,
        Self::FlipBit,
        Self::Truncate,
    ];
}

#[derive(Clone)]
pub(crate) struct Servers {
    store: Client,
    state: Arc<Mutex<State>>,
}

struct State {
    /// The node uses the first.
    servers: [Server; 2],
    connection: CancellationToken,
    is_old: bool,
    /// What happens to the next chunk.
    damage: Option<Fault>,
    /// Each of the node's open watches holds a reference.
    watches: Arc<()>,
}

struct Server {
    publisher: Arc<Publisher>,
    _task: JoinSet<()>,
}

impl Server {
    fn start(store: &Client) -> Self {
        let publisher = Arc::new(Publisher::default());
        Self {
            _task: JoinSet::from_iter([publisher.clone().run(store.clone())]),
            publisher,
        }
    }
}

impl Servers {
    pub(crate) fn start(store: Client) -> Self {
        let state = State {
            servers: [Server::start(&store), Server::start(&store)],
            connection: CancellationToken::new(),
            is_old: false,
            damage: None,
            watches: Arc::default(),
        };
        Self {
            store,
            state: Arc::new(Mutex::new(state)),
        }
    }

    /// The node's client.
    pub(crate) fn client(&self) -> Client {
        let servers = self.clone();
        let service = tower::service_fn(move |request: Request<Body>| {
            let servers = servers.clone();
            async move {
                if request.uri().path() == feed::PATH {
                    let body = |chunks: BoxStream<'static, Bytes>| {
                        StreamBody::new(chunks.map(Ok::<_, Infallible>).map_ok(Frame::data))
                    };
                    return Ok(servers.subscribe(&request).map(body).map(Either::Left));
                }
                let open = servers.state.lock().watches.clone();
                let hold = move |error: kube::Error| {
                    let _ = &open;
                    error
                };
                let response = servers.store.send(request).await?;
                Ok::<_, kube::Error>(
                    response
                        .map(|body| Either::Right(http_body_util::BodyExt::map_err(body, hold))),
                )
            }
        });
        Client::new(service, "default")
    }

    pub(crate) fn inject(&self, fault: Fault) {
        let mut state = self.state.lock();
        match fault {
            Fault::Disconnect => {}
            Fault::FailOver => state.servers.reverse(),
            Fault::Restart => state.servers[0] = Server::start(&self.store),
            Fault::RollBack => state.is_old = true,
            Fault::LoseChunk | Fault::RepeatChunk | Fault::FlipBit | Fault::Truncate => {
                state.damage = Some(fault);
                return;
            }
        }
        std::mem::take(&mut state.connection).cancel();
    }

    pub(crate) fn heal(&self) {
        self.state.lock().damage = None;
    }

    pub(crate) fn upgrade(&self) {
        self.state.lock().is_old = false;
    }

    /// Whether the node has watches exactly if there is no feed.
    pub(crate) fn is_node_on_best_source(&self) -> bool {
        let state = self.state.lock();
        state.is_old == (Arc::strong_count(&state.watches) > 1)
    }

    fn subscribe(&self, request: &Request<Body>) -> Response<BoxStream<'static, Bytes>> {
        let state = self.state.lock();
        if state.is_old {
            let mut response = Response::new(stream::empty().boxed());
            *response.status_mut() = StatusCode::FORBIDDEN;
            return response;
        }
        let servers = self.clone();
        let chunks = state.servers[0].publisher.subscribe(request.headers());
        let chunks = chunks
            .expect("a valid position")
            .take_until(state.connection.clone().cancelled_owned())
            .filter_map(move |chunk| ready(servers.deliver(chunk.into()).map(Bytes::from)));
        Response::new(chunks.boxed())
    }

    fn deliver(&self, mut chunk: Vec<u8>) -> Option<Vec<u8>> {
        let middle = chunk.len() / 2;
        let damage = self.state.lock().damage.take();
        match damage {
            Some(Fault::LoseChunk) => return None,
            Some(Fault::RepeatChunk) => chunk.extend_from_within(..),
            Some(Fault::FlipBit) => chunk[middle] ^= 1,
            Some(Fault::Truncate) => {
                chunk.truncate(middle);
                self.inject(Fault::Disconnect);
            }
            _ => {}
        }
        Some(chunk)
    }
}
