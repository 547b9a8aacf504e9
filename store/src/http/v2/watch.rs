//! The v2 watch (`/v2/keys/…?wait=true`): a long-polling or streaming response of events.

use std::convert::Infallible;
use std::sync::{Arc, Weak};

use axum::body::{Body, Bytes};
use axum::http::header::{CONTENT_TYPE, HeaderValue};
use axum::response::Response;
use futures::stream;
use parking_lot::Mutex;

use super::json::{EventText, text};
use super::{JSON, V2Api};
use crate::v2::{Event, Watching};

/// Sends the headers immediately, then one event or a stream of them.
pub(super) fn handle(api: &V2Api, watching: Watching) -> Response {
    let began = watching.began;
    let events = stream::unfold(Some(watching), |watching| async {
        let mut watching = watching?;
        let event = watching.next().await?;
        let is_open = watching.is_stream;
        let line = Ok::<_, Infallible>(line(&event));
        Some((line, is_open.then_some(watching)))
    });
    let body = Body::from_stream(events);
    let mut response = Response::new(body);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(JSON));
    api.add_index_headers(headers, began);
    response
}

/// An event wakes its watchers together, so they share the last encoding.
fn line(event: &Arc<Event>) -> Bytes {
    static LAST: Mutex<(Weak<Event>, Bytes)> = Mutex::new((Weak::new(), Bytes::new()));
    let mut last = LAST.lock();
    if last.0.as_ptr() != Arc::as_ptr(event) {
        let line = text(&EventText::of(event, false)) + "\n";
        *last = (Arc::downgrade(event), line.into());
    }
    last.1.clone()
}
