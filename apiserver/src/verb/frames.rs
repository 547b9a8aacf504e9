//! Encodes watch events as frames in the negotiated encoding and form.

use std::sync::Arc;

use api::columns::Options;
use api::wire::envelope;
use bytes::Bytes;
use jiff::Timestamp;
use prometheus::IntCounter;
use serde_json::{Value, json};

use super::watch::{Content, Framer, Kind};
use crate::cache::encodings::{Encodings, Framing};
use crate::cache::{Bucket, Decompressor, Entry, Event, Object, Run};
use crate::chain::media::{Accepted, Encoding, Form};
use crate::fault::Result;
use crate::registry::{BuiltIn, ServedResource};
use crate::request_context::RequestContext;
use crate::response;
use crate::storage::encoding::seal;

/// Encodes watch frames in the form that a request accepts. It does not keep the request, whose headers would pin the
/// connection's read buffer for as long as the watch is open.
#[derive(Debug)]
pub(crate) struct Frames {
    endpoint: Arc<ServedResource>,
    accepted: Accepted,
    encodings: Arc<Encodings>,
    /// The options of the next `Table`, if the client accepts tables.
    table: Option<Box<Result<Options>>>,
    /// The counter of events sent by all watches of the resource.
    count: IntCounter,
    /// Equal for the watches of a resource that get the same bytes. It is empty until a frame is shared.
    variant: String,
    /// Whether objects are sent with `null` for their managed fields.
    is_brief: bool,
}

impl Frames {
    /// Creates the encoder for a request.
    #[must_use]
    pub(crate) fn new(ctx: Arc<RequestContext>) -> Self {
        Self {
            count: ctx.shared.metrics.requests.events(&ctx.info),
            endpoint: ctx.endpoint.clone(),
            accepted: ctx.accepted,
            variant: String::new(),
            is_brief: ctx.skips_managed_fields()
                && ctx.accepted.encoding == Encoding::Json
                && ctx.accepted.form == Form::Plain
                && ctx.endpoint.custom.is_none()
                && ctx.endpoint.shows_bytes(),
            encodings: ctx.shared.encodings.clone(),
            table: match ctx.accepted.form {
                Form::Table(version) => {
                    Some(Box::new(response::table_options(&ctx, version, true)))
                }
                _ => None,
            },
        }
    }

    /// Returns a frame's object as a JSON value.
    fn tree(&mut self, content: &Content<'_>) -> Value {
        let endpoint = &self.endpoint;
        let object = match content {
            Content::Object(entry) => match response::tree(endpoint, entry) {
                Ok(object) => object,
                Err(status) => return status.to_value(),
            },
            Content::Bookmark {
                revision,
                is_initial_end,
            } => self.bookmark(*revision, *is_initial_end),
            Content::Fault(status) => return status.to_value(),
        };
        match (self.accepted.form, self.table.as_deref_mut()) {
            (Form::Metadata(version), _) => response::partial(&object, version),
            (_, None) => object,
            (_, Some(Err(status))) => status.to_value(),
            (_, Some(Ok(options))) => {
                options.now = Timestamp::now();
                let rows = std::slice::from_ref(&object);
                let table = endpoint.printer.table(rows, &object["metadata"], *options);
                // Only the printer of APIServices describes its columns in every event.
                options.headers = &*endpoint.group == "apiregistration.k8s.io";
                table
            }
        }
    }

    /// Builds a bookmark object, which holds only a resource version.
    fn bookmark(&self, revision: i64, is_initial_end: bool) -> Value {
        let endpoint = &self.endpoint;
        let mut object = json!({"metadata": {"resourceVersion": revision.to_string()}});
        if is_initial_end {
            object["metadata"]["annotations"] = json!({"k8s.io/initial-events-end": "true"});
        }
        // Kubernetes converts an empty internal object, in which these fields are not optional.
        match (&*endpoint.group, &*endpoint.kind) {
            ("apps", "Deployment" | "ReplicaSet" | "StatefulSet") => {
                object["spec"]["replicas"] = 0.into()
            }
            ("apps", "DaemonSet") => {
                object["metadata"]["annotations"]["deprecated.daemonset.template.generation"] =
                    "0".into()
            }
            _ => {}
        }
        if endpoint.custom.is_none()
            && let Some((schema, id)) = endpoint.schema()
        {
            // This object is always valid.
            let _ = api::wire::normalize(schema, id, &mut object);
        }
        if let Some(object) = object.as_object_mut() {
            object.insert("apiVersion".to_owned(), endpoint.api_version().into());
            object.insert("kind".to_owned(), (*endpoint.kind).into());
        }
        object
    }

    /// Builds a frame from cached bytes, if there are any in the accepted encoding and form.
    fn copy(&self, kind: Kind, entry: &Entry) -> Option<Vec<u8>> {
        let endpoint = &self.endpoint;
        if self.accepted.encoding != Encoding::Json {
            let sealed =
                response::cached_protobuf(endpoint, self.accepted, &self.encodings, entry)?;
            return Some(envelope::watch_frame(kind.name(), &sealed));
        }
        let mut out = Vec::with_capacity(entry.size() + 128);
        for text in ["{\"type\":\"", kind.name(), "\",\"object\":"] {
            out.extend_from_slice(text.as_bytes());
        }
        match self.accepted.form {
            Form::Plain if endpoint.shows_bytes() => {
                entry.write_json(&endpoint.head, &mut out).ok()?
            }
            Form::Metadata(version) if response::can_copy_metadata(endpoint) => {
                response::write_partial(version, &mut out, |out| entry.write_metadata(out));
            }
            _ => return None,
        }
        out.extend_from_slice(b"}\n");
        Some(out)
    }

    /// Builds a frame without managed fields, if the client ignores them. They are almost half of a pod.
    fn brief(&self, kind: Kind, event: &Event) -> Option<Vec<u8>> {
        if !self.is_brief {
            return None;
        }
        let (before, after) = event.around_managed_fields()?;
        let name = kind.name().as_bytes();
        let (head, members) = (&self.endpoint.head[..], &before[1..]);
        let parts: [&[u8]; 8] = [
            b"{\"type\":\"",
            name,
            b"\",\"object\":",
            head,
            members,
            b"null",
            after,
            b"}\n",
        ];
        Some(parts.concat())
    }

    /// Returns an object in its protobuf envelope.
    fn sealed(&self, object: &Object, decompressor: &mut Decompressor) -> Option<Vec<u8>> {
        let endpoint = &self.endpoint;
        let mut message = Vec::new();
        if object.write_protobuf(decompressor, &mut message).is_some() {
            let version = endpoint.api_version();
            return Some(envelope::join(&version, &endpoint.kind, &message));
        }
        seal(&response::tree(endpoint, &object.entry(decompressor)).ok()?).ok()
    }

    /// Encodes the initial events of a run, unless another watcher has.
    fn protobuf_frames(&self, run: &Run) -> Option<Bytes> {
        let objects = &run.objects;
        let encode = || {
            let (mut frames, mut decompressor) = (Vec::new(), Decompressor::default());
            for object in objects {
                let sealed = self.sealed(object, &mut decompressor).ok_or(())?;
                frames.extend_from_slice(&envelope::watch_frame(Kind::Added.name(), &sealed));
            }
            Ok::<_, ()>(frames)
        };
        // Pods keep their protobuf, and are so many that they would push everything else out.
        let sources = match objects.iter().any(|it| it.protobuf_len().is_some()) {
            true => Vec::new(),
            false => objects
                .iter()
                .map(Object::identity)
                .collect::<Option<_>>()?,
        };
        let (folder, framing) = (&self.endpoint.folder, Framing::InitialEvents);
        self.encodings
            .get_or_encode_for(Some(&run.frames), folder, &sources, framing, encode)
            .ok()
    }

    fn encode(&mut self, kind: Kind, content: &Content<'_>) -> Bytes {
        let accepted = self.accepted;
        if let Content::Object(entry) = content
            && let Some(frame) = self.copy(kind, entry)
        {
            return frame.into();
        }
        let object = self.tree(content);
        match accepted.encoding {
            Encoding::Protobuf => match seal(&object) {
                Ok(sealed) => envelope::watch_frame(kind.name(), &sealed).into(),
                Err(error) => {
                    tracing::error!(%error, "failed to encode watch event");
                    Bytes::new()
                }
            },
            Encoding::Yaml => {
                let event = json!({"type": kind.name(), "object": object});
                format!("---\n{}", api::wire::yaml::write(&event)).into()
            }
            Encoding::Json => {
                let event = format!("{{\"type\":\"{}\",\"object\":{object}}}\n", kind.name());
                event.into()
            }
        }
    }
}

impl Framer for Frames {
    fn frame(&mut self, kind: Kind, content: &Content<'_>) -> Bytes {
        self.count.inc();
        if let Content::Object(entry) = content
            && let Err(status) = response::check(&self.endpoint, self.accepted.form, entry)
        {
            return self.encode(Kind::Error, &Content::Fault(&status));
        }
        self.encode(kind, content)
    }

    fn shared_frame(&mut self, kind: Kind, event: &Event) -> Option<Bytes> {
        response::check(&self.endpoint, self.accepted.form, &event.object).ok()?;
        if self.variant.is_empty() {
            self.variant = format!(
                "{} {} {:?} {}",
                self.endpoint.api_version(),
                self.endpoint.kind,
                self.accepted,
                self.is_brief
            );
        }
        let encode = || {
            self.brief(kind, event)
                .or_else(|| self.copy(kind, &event.object))
        };
        let frame = event
            .frames
            .get_or_encode(&self.variant, kind.name(), encode)?;
        self.count.inc();
        Some(frame)
    }

    fn initial_frames(&mut self, run: &Run) -> Option<Bytes> {
        if !response::is_cached_protobuf(&self.endpoint, self.accepted) {
            return None;
        }
        let frames = run.frames.get().or_else(|| self.protobuf_frames(run))?;
        self.count.inc_by(run.objects.len() as u64);
        Some(frames)
    }

    fn current_frame(&mut self, kind: Kind, event: &Event, bucket: &Bucket) -> Option<Bytes> {
        if let Some(frame) = self.brief(kind, event) {
            self.count.inc();
            return Some(frame.into());
        }
        let endpoint = &self.endpoint;
        // No other kind keeps its protobuf, so their watchers need not take the bucket's lock.
        if !endpoint.is(BuiltIn::Pod) || !response::is_cached_protobuf(endpoint, self.accepted) {
            return None;
        }
        let current = bucket.object(&event.object.key);
        let current = current.filter(|it| it.revision() == event.revision)?;
        let mut message = Vec::new();
        current.write_protobuf(&mut Decompressor::default(), &mut message)?;
        let sealed = envelope::join(&endpoint.api_version(), &endpoint.kind, &message);
        let frame = envelope::watch_frame(kind.name(), &sealed);
        self.count.inc();
        Some(frame.into())
    }
}
