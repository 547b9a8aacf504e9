//! One object of a bundle.

use std::sync::Arc;

use api::validate::name::subdomain;
use bytes::Bytes;
use futures::{Stream, stream};
use http::Uri;
use serde_json::{Value, json};

use crate::cache::{Cache, Decompressor, Object};
use crate::fault::{Result, Status};
use crate::registry::ServedResource;

/// The value of an `object` parameter.
pub(super) struct Wanted<'a> {
    pub(super) index: usize,
    resource: &'a str,
    namespace: &'a str,
    name: &'a str,
    fingerprint: Option<u64>,
}

impl<'a> Wanted<'a> {
    pub(super) fn parse(index: usize, text: &'a str) -> Result<Self> {
        let invalid = || Status::bad_request(format!("invalid object {text:?} in a bundle"));
        let mut parts = text.splitn(4, '/');
        let resource = parts
            .next()
            .filter(|it| matches!(*it, "configmaps" | "secrets"));
        // A valid name means the same in a path, a selector and a key, so the object that is authorized is the one read.
        let namespace = parts.next().filter(|it| subdomain(it).is_empty());
        let name = parts.next().filter(|it| subdomain(it).is_empty());
        let fingerprint = parts.next().map(|it| u64::from_str_radix(it, 16));
        Ok(Self {
            index,
            resource: resource.ok_or_else(invalid)?,
            namespace: namespace.ok_or_else(invalid)?,
            name: name.ok_or_else(invalid)?,
            fingerprint: fingerprint.transpose().map_err(|_| invalid())?,
        })
    }

    /// The ordinary watch of the object.
    pub(super) fn watch_uri(&self) -> Result<Uri> {
        let Self {
            resource,
            namespace,
            name,
            ..
        } = self;
        let uri = format!(
            "/api/v1/namespaces/{namespace}/{resource}?watch=true&fieldSelector=metadata.name%3D{name}"
        );
        Uri::try_from(uri).map_err(|error| Status::bad_request(error.to_string()))
    }
}

/// Follows an object. It holds no event, so a node that does not read costs no more memory than one that does.
pub(super) struct Member {
    cache: Arc<Cache>,
    resource: Arc<ServedResource>,
    index: usize,
    key: String,
    /// Of the state that the node has.
    fingerprint: Option<u64>,
}

impl Member {
    pub(super) fn new(
        cache: Arc<Cache>,
        resource: Arc<ServedResource>,
        wanted: &Wanted<'_>,
    ) -> Self {
        Self {
            cache,
            resource,
            index: wanted.index,
            key: format!("{}/{}", wanted.namespace, wanted.name),
            fingerprint: wanted.fingerprint,
        }
    }

    /// Reads nothing until it is polled.
    pub(super) fn into_lines(self) -> impl Stream<Item = Bytes> {
        stream::unfold(Some(Box::new(self)), |member| async {
            let mut member = member?;
            Some(match member.next_line().await {
                Ok(line) => (line, Some(member)),
                Err(status) => (error_line(member.index, &status), None),
            })
        })
    }

    async fn next_line(&mut self) -> Result<Bytes> {
        loop {
            let (object, watch) = self
                .cache
                .bucket(&self.resource.folder)
                .watch_key(&self.key);
            let fingerprint = object.as_ref().map_or(0, Object::fingerprint);
            if self.fingerprint.replace(fingerprint) != Some(fingerprint) {
                return self.line(object.as_ref(), fingerprint);
            }
            watch.changed().await;
        }
    }

    fn line(&self, object: Option<&Object>, fingerprint: u64) -> Result<Bytes> {
        let Some(object) = object else {
            let (namespace, name) = self.key.split_once('/').unwrap_or_default();
            let identity = json!({"metadata": {"namespace": namespace, "name": name}});
            return Ok(line_of(self.index, "0", "DELETED", &identity));
        };
        let mut line = format!(
            r#"{} {fingerprint:x} {{"type":"MODIFIED","object":"#,
            self.index
        )
        .into_bytes();
        let entry = object.entry(&mut Decompressor::default());
        line.reserve(self.resource.head.len() + entry.size() + 1);
        entry
            .write_json(&self.resource.head, &mut line)
            .map_err(Status::internal)?;
        line.extend_from_slice(b"}\n");
        Ok(line.into())
    }
}

/// The last line of an object.
pub(super) fn error_line(index: usize, status: &Status) -> Bytes {
    line_of(index, "-", "ERROR", &status.to_value())
}

fn line_of(index: usize, fingerprint: &str, kind: &str, object: &Value) -> Bytes {
    let event = json!({"type": kind, "object": object});
    format!("{index} {fingerprint} {event}\n").into()
}
