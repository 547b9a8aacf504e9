//! One list-watch of a collection for all the roles of a process.
//!
//! ```text
//! API server ── list, watch ──▶ mirror ── lists and watches, each with its own selectors ──▶ the roles' informers
//! ```
//! The roles only get another [`Client`], so they still run alone. It serves watches and paged lists, as informers send
//! them, from memory; all other requests reach the server. A mirror starts with its first request.
//!
//! A watch is a cursor, not a queue: a slow one skips to an object's latest state, and delays no other.

mod mirror;
mod query;
#[cfg(test)]
mod tests;
mod writer;

use std::convert::Infallible;
use std::sync::{Arc, Once};

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use http::{Method, Request, Response};
use http_body::Frame;
use http_body_util::{Either, StreamBody};
use kube::api::ApiResource;
use kube::client::Body;
use kube::{Api, Client, Resource};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::client::DetectsDeadPeer;
use crate::informer;
use crate::list_watch::ManagedFields;
use mirror::{Mirror, Object};
use query::{Filter, Query, Scope, Verb};
pub use writer::Writer;

const EXPIRED: &str = concat!(
    r#"{"type":"ERROR","object":{"kind":"Status","apiVersion":"v1","status":"Failure","#,
    r#""message":"too old resource version","reason":"Expired","code":410}}"#,
    "\n"
);

/// The objects of one kind that are watched once.
pub struct Collection {
    client: Client,
    scope: Scope,
    managed_fields: ManagedFields,
    mirror: watch::Sender<Mirror>,
    start: Once,
    stop: CancellationToken,
}

impl Collection {
    /// All objects of a kind, without their managed fields, as `client` reads them.
    #[must_use]
    pub fn of<K: Resource<DynamicType = ()>>(client: &Client) -> Self {
        Self {
            client: client.clone(),
            scope: Scope {
                resource: ApiResource::erase::<K>(&()),
                namespace: None,
                field: None,
            },
            managed_fields: ManagedFields::Drop,
            mirror: watch::Sender::default(),
            start: Once::new(),
            stop: CancellationToken::new(),
        }
    }

    /// Only the objects of a namespace.
    #[must_use]
    pub fn in_namespace(mut self, namespace: &str) -> Self {
        self.scope.namespace = Some(namespace.to_owned());
        self
    }

    /// Only the objects that match a field selector. It serves the requests that have the same one.
    #[must_use]
    pub fn with_field(mut self, selector: String) -> Self {
        self.scope.field = Some(selector);
        self
    }

    /// Keeps `metadata.managedFields`.
    #[must_use]
    pub fn with_managed_fields(mut self) -> Self {
        self.managed_fields = ManagedFields::Keep;
        self
    }

    /// Leaves it to the caller to fill the collection. Lists wait until that has happened.
    #[must_use]
    pub fn take_writer(&self) -> Writer {
        self.start.call_once(|| {});
        self.writer()
    }

    fn subscribe(&self) -> watch::Receiver<Mirror> {
        self.start.call_once(|| {
            let writer = self.writer();
            let mirroring = async move { writer.list_and_watch().await };
            tokio::spawn(self.stop.clone().run_until_cancelled_owned(mirroring));
        });
        self.mirror.subscribe()
    }

    fn writer(&self) -> Writer {
        let client = self.client.clone();
        let resource = &self.scope.resource;
        let api: Api<Object> = match &self.scope.namespace {
            Some(namespace) => Api::namespaced_with(client, namespace, resource),
            None => Api::all_with(client, resource),
        };
        let mut config = informer::config();
        config.field_selector.clone_from(&self.scope.field);
        Writer {
            api,
            config,
            managed_fields: self.managed_fields,
            mirror: self.mirror.clone(),
        }
    }
}

impl Drop for Collection {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// A client that serves its informers from `collections` where it can, and sends other requests through `inner`.
#[must_use]
pub fn client(collections: &Arc<[Collection]>, inner: Client) -> Client {
    let (collections, namespace) = (collections.clone(), inner.default_namespace().to_owned());
    let service = tower::service_fn(move |request: Request<Body>| {
        let mut candidates = collections
            .iter()
            .filter(|_| request.method() == Method::GET);
        let shared =
            candidates.find_map(|it| Some((it.scope.query(request.uri())?, it.subscribe())));
        let inner = inner.clone();
        async move {
            let Some((query, mirror)) = shared else {
                return Ok(inner.send(request).await?.map(Either::Left));
            };
            let frames = respond(query, mirror)
                .map(|text| Ok::<_, Infallible>(Frame::data(Bytes::from(text))));
            let mut response = Response::new(Either::Right(StreamBody::new(frames)));
            response.extensions_mut().insert(DetectsDeadPeer);
            Ok::<_, kube::Error>(response)
        }
    });
    Client::new(service, namespace)
}

fn respond(query: Query, mut mirror: watch::Receiver<Mirror>) -> BoxStream<'static, String> {
    let Query { filter, verb } = query;
    let (cursor, timeout) = match verb {
        Verb::Watch { cursor, timeout } => (cursor, timeout),
        Verb::List(page) => {
            let list = async move {
                let mirror = mirror.wait_for(Mirror::is_synced).await;
                mirror.map(|it| it.list(&filter, &page)).unwrap_or_default()
            };
            return stream::once(list).boxed();
        }
    };
    let end = Instant::now() + timeout;
    let next = move |state: Option<(Filter, watch::Receiver<Mirror>, u64)>| async move {
        let (filter, mut mirror, mut cursor) = state?;
        while Instant::now() < end {
            let event = mirror.borrow_and_update().next_event(&mut cursor, &filter);
            match event {
                Ok(Some(line)) => return Some((line, Some((filter, mirror, cursor)))),
                Ok(None) => timeout_at(end, mirror.changed())
                    .await
                    .unwrap_or(Ok(()))
                    .ok()?,
                Err(mirror::Expired) => return Some((EXPIRED.to_owned(), None)),
            }
        }
        Some((mirror::bookmark(cursor), None))
    };
    stream::unfold(Some((filter, mirror, cursor)), next).boxed()
}
