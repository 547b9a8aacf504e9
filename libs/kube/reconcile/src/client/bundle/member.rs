//! One informer's watch within a bundle.

use api::validate::name::subdomain;
use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use http::Request;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, watch};

use crate::client::watch::RESUME_HEADER;

/// The lines of the informer's watch.
pub(super) type Events = BoxStream<'static, Bytes>;

/// A ConfigMap or Secret, as `<resource>/<namespace>/<name>`.
pub(super) struct Object(String);

impl Object {
    /// The object of an informer's watch, if a bundle can carry that.
    pub(super) fn watched_by<B>(request: &Request<B>) -> Option<Self> {
        // Any further header could ask for another user or another form of the object.
        if !request.headers().keys().eq([RESUME_HEADER].iter()) {
            return None;
        }
        let path = request.uri().path().strip_prefix("/api/v1/namespaces/")?;
        let (namespace, resource) = path.split_once('/')?;
        let query = request.uri().query()?;
        let name = query
            .split('&')
            .find_map(|pair| pair.strip_prefix("fieldSelector=metadata.name%3D"))?;
        let is_suitable = matches!(resource, "configmaps" | "secrets")
            && subdomain(namespace).is_empty()
            && subdomain(name).is_empty()
            && !query.contains("labelSelector=");
        is_suitable.then(|| Self(format!("{resource}/{namespace}/{name}")))
    }

    /// The greatest length of its [parameter](Member::parameter).
    pub(super) fn query_bytes(&self) -> usize {
        self.0.len() + "&object=/ffffffffffffffff".len()
    }
}

pub(super) struct Member {
    object: Object,
    /// Identifies the state that the informer was last given.
    fingerprint: Option<u64>,
    /// The event that the informer has yet to take. It is not kept beyond that, since objects can be large.
    latest: Option<watch::Sender<Mutex<Bytes>>>,
    _room: OwnedSemaphorePermit,
}

impl Member {
    pub(super) fn new(object: Object, room: OwnedSemaphorePermit) -> (Self, Events) {
        let (sender, receiver) = watch::channel(Mutex::new(Bytes::new()));
        let events = stream::unfold(receiver, |mut receiver| async {
            receiver.changed().await.ok()?;
            let event = std::mem::take(&mut *receiver.borrow_and_update().lock());
            Some((event, receiver))
        });
        let member = Self {
            object,
            fingerprint: None,
            latest: Some(sender),
            _room: room,
        };
        (member, events.boxed())
    }

    /// Whether neither the informer nor the server has ended the watch.
    pub(super) fn is_open(&self) -> bool {
        self.latest.as_ref().is_some_and(|it| !it.is_closed())
    }

    /// Its part of the bundle's query.
    pub(super) fn parameter(&self) -> String {
        match self.fingerprint {
            Some(fingerprint) => format!("&object={}/{fingerprint:x}", self.object.0),
            None => format!("&object={}", self.object.0),
        }
    }

    /// Passes an event to the informer. One without a fingerprint is an error, and the last.
    pub(super) fn deliver(&mut self, fingerprint: Option<u64>, event: &str) {
        if let Some(latest) = &self.latest {
            // This fails only if the informer has left.
            let _ = latest.send(Mutex::new(Bytes::copy_from_slice(event.as_bytes())));
        }
        self.fingerprint = fingerprint;
        if fingerprint.is_none() {
            self.latest = None;
        }
    }
}
