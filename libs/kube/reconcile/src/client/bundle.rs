//! Bundles: one stream for a node's watches of single ConfigMaps and Secrets (`docs/contribute/watches.md`).
//!
//! ```text
//! informers ── a watch each ──▶ members of a bundle ── one request ──▶ API server
//! ```
//! A member's watch outlasts the bundle's renewals and reconnects. It ends if the server refuses the object or has no
//! bundles, and its informer then lists again. A slow informer skips to the latest state, and delays no other.

mod member;
mod stream;
#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::sync::Arc;

use futures::StreamExt as _;
use http::{Request, Response};
use http_body::Frame;
use http_body_util::{Either, StreamBody};
use kube::Client;
use kube::client::Body;
use tokio::sync::{Semaphore, mpsc};

use super::watch::Bundled;
use member::{Events, Member, Object};
use stream::Support;

/// The size of a bundle's query, which is enough for about 100 objects. It keeps the request within the usual limits on
/// headers, and bounds the work of adding an object.
const MAX_QUERY_BYTES: usize = 7000;

/// A node's client that carries its informers of single ConfigMaps and Secrets in bundles. All requests go through
/// `inner`.
#[must_use]
pub fn bundle_watches(inner: Client) -> Client {
    let namespace = inner.default_namespace().to_owned();
    let mut bundles = Bundles {
        client: inner.clone(),
        support: Arc::default(),
        all: Vec::new(),
    };
    let service = tower::service_fn(move |request: Request<Body>| {
        let events = Object::watched_by(&request).and_then(|object| bundles.add(object));
        let inner = inner.clone();
        async move {
            let Some(events) = events else {
                return Ok(inner.send(request).await?.map(Either::Left));
            };
            let frames = events.map(|line| Ok::<_, Infallible>(Frame::data(line)));
            let mut response = Response::new(Either::Right(StreamBody::new(frames)));
            response.extensions_mut().insert(Bundled);
            Ok::<_, kube::Error>(response)
        }
    });
    Client::new(service, namespace)
}

struct Bundles {
    client: Client,
    support: Arc<Support>,
    all: Vec<Bundle>,
}

/// The handle of a bundle's task, which ends with it.
struct Bundle {
    arrivals: mpsc::Sender<Member>,
    /// The unused bytes of the query. They run out before the channel is full.
    room: Arc<Semaphore>,
}

impl Bundles {
    /// Returns `None` if the object needs a watch of its own.
    fn add(&mut self, object: Object) -> Option<Events> {
        let bytes = object.query_bytes();
        if self.support.is_missing() || bytes > MAX_QUERY_BYTES {
            return None;
        }
        let has_room = |bundle: &Bundle| bundle.room.available_permits() >= bytes;
        if !self.all.iter().any(has_room) {
            self.all.push(self.start());
        }
        let bundle = self.all.iter().find(|bundle| has_room(bundle))?;
        let room = bundle
            .room
            .clone()
            .try_acquire_many_owned(bytes.try_into().ok()?);
        let (member, events) = Member::new(object, room.ok()?);
        bundle.arrivals.try_send(member).ok()?;
        Some(events)
    }

    fn start(&self) -> Bundle {
        let (arrivals, receiver) = mpsc::channel(MAX_QUERY_BYTES);
        tokio::spawn(stream::run(
            self.client.clone(),
            receiver,
            self.support.clone(),
        ));
        Bundle {
            arrivals,
            room: Arc::new(Semaphore::new(MAX_QUERY_BYTES)),
        }
    }
}
