//! List responses, encoded in chunks as the client reads them. In every encoding and form a response holds one decoded
//! object at a time, so a client that requests a large list and reads nothing costs one chunk.
//!
//! Protobuf puts the length of a list before its items, so they are first encoded to be measured. Those chunks are
//! kept while the list memory budget allows; the rest is encoded a second time when it is sent.

use std::collections::VecDeque;
use std::sync::Arc;

use api::schema::{Gvk, TypeId, builtin};
use api::wire::envelope;
use bytes::Bytes;
use http::Response;
use serde_json::{Map, Value};

use super::Listed;
use super::items::Items;
use super::layout::{self, Around};
use super::{bytes, check, copy_metadata, is_cached_protobuf, with};
use crate::blocking;
use crate::cache::Entry;
use crate::cache::encodings::{Encodings, Framing};
use crate::chain::body;
use crate::chain::budget::Held;
use crate::chain::media::{Encoding, Form};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::serve::Body;
use crate::storage::encoding::protobuf_type;

/// Bytes of a list that are sent at once.
const PIECE: usize = 256 * 1024;

/// How an item is written.
#[derive(Clone, Copy)]
enum Format {
    /// JSON, copied from the cache.
    Cached,
    /// PartialObjectMetadata of this version in JSON, copied from the cache where possible.
    Metadata(&'static str),
    Json,
    Yaml,
    /// Within a list of this type.
    Protobuf(TypeId),
}

pub(super) fn respond(ctx: &RequestContext, listed: &Listed) -> Result<Response<Body>> {
    // Once the response has begun, its status cannot change.
    listed
        .items
        .iter()
        .try_for_each(|entry| check(ctx, entry))?;
    let items = Items::new(ctx, listed)?;
    let mut metadata = metadata(listed);
    if ctx.endpoint.custom.is_some() && ctx.accepted.form == Form::Plain {
        metadata.entry("continue").or_insert("".into());
    }
    let (mut empty, key) = items.empty_list(metadata);
    let is_null_if_empty = match ctx.accepted.form {
        Form::Plain => false,
        Form::Metadata(_) => true,
        Form::Table(_) => {
            ctx.endpoint.printer.is_default()
                || &*ctx.endpoint.plural == "customresourcedefinitions"
        }
    };
    if listed.items.is_empty() && is_null_if_empty {
        empty[key] = Value::Null;
        return Ok(super::encoded(200, ctx.accepted.encoding, &empty));
    }
    let mut pieces = Pieces {
        items,
        encodings: is_cached_protobuf(ctx).then(|| ctx.shared.encodings.clone()),
        format: Format::Json,
        entries: in_order(ctx, listed),
        next: 0,
        ready: VecDeque::new(),
        held: ctx.shared.lists.held(),
        after: Vec::new(),
    };
    let list_type = protobuf_type(&empty).ok();
    let (encoding, format, around) = match (ctx.accepted.encoding, ctx.accepted.form, list_type) {
        (Encoding::Json, Form::Plain, _) if ctx.endpoint.shows_bytes() => {
            (Encoding::Json, Format::Cached, cached_around(ctx, &empty))
        }
        (Encoding::Json, Form::Metadata(version), _) => (
            Encoding::Json,
            Format::Metadata(version),
            layout::json_around(&empty, key),
        ),
        (Encoding::Yaml, ..) => {
            let around = layout::yaml_around(&empty, key, !listed.items.is_empty());
            (Encoding::Yaml, Format::Yaml, around)
        }
        (Encoding::Protobuf, _, Some(id)) => {
            let length = blocking::for_objects(listed.items.len(), || pieces.measure(id))?;
            let around = envelope::around_items(builtin(), id, &empty, length);
            let (before, after) = around.map_err(Status::internal)?;
            (
                Encoding::Protobuf,
                Format::Protobuf(id),
                Around { before, after },
            )
        }
        _ => (
            Encoding::Json,
            Format::Json,
            layout::json_around(&empty, key),
        ),
    };
    (pieces.format, pieces.after) = (format, around.after);
    let mut first = around.before;
    pieces.append(&mut first)?;
    if pieces.is_done() {
        return Ok(bytes(200, encoding.media_type(), first));
    }
    let stream = futures::stream::iter(std::iter::once(first.into()).chain(pieces));
    Ok(with(200, encoding.media_type(), body::stream(stream)))
}

/// Lists are ordered by key, but a table shows FlowSchemas in the order in which they are matched.
fn in_order(ctx: &RequestContext, listed: &Listed) -> Vec<Arc<Entry>> {
    let mut entries = listed.items.clone();
    let resource = (&*ctx.endpoint.group, &*ctx.endpoint.plural);
    if matches!(ctx.accepted.form, Form::Table(_))
        && resource == ("flowcontrol.apiserver.k8s.io", "flowschemas")
    {
        entries
            .sort_by_cached_key(|entry| entry.tree().ok()?["spec"]["matchingPrecedence"].as_i64());
    }
    entries
}

fn metadata(listed: &Listed) -> Map<String, Value> {
    let mut metadata = Map::new();
    let revision = listed.revision.to_string();
    metadata.insert("resourceVersion".to_owned(), revision.into());
    if !listed.next.is_empty() {
        metadata.insert("continue".to_owned(), listed.next.clone().into());
    }
    if let Some(remaining) = listed.remaining {
        metadata.insert("remainingItemCount".to_owned(), remaining.into());
    }
    metadata
}

/// A list of cached bytes has its fields in the order of Kubernetes' types.
fn cached_around(ctx: &RequestContext, empty: &Value) -> Around {
    let endpoint = &ctx.endpoint;
    let kind = Gvk::new(&endpoint.group, &endpoint.version, &endpoint.list_kind());
    let mut before = crate::registry::head(&kind);
    before.extend(format!("\"metadata\":{},\"items\":[", empty["metadata"]).bytes());
    Around {
        before,
        after: b"]}\n".to_vec(),
    }
}

/// What has not been sent yet.
struct Pieces {
    items: Items,
    encodings: Option<Arc<Encodings>>,
    format: Format,
    entries: Vec<Arc<Entry>>,
    /// The first entry that is neither sent nor in `ready`.
    next: usize,
    /// Pieces that were kept when the list was measured, and their share of the budget.
    ready: VecDeque<Box<[u8]>>,
    held: Held,
    /// What ends the list; empty once it is sent.
    after: Vec<u8>,
}

impl Pieces {
    /// The length of all items in protobuf.
    fn measure(&mut self, list: TypeId) -> Result<usize> {
        self.format = Format::Protobuf(list);
        let (mut length, mut at, mut piece) = (0, 0, Vec::new());
        while at < self.entries.len() {
            let is_keeping = self.next == at;
            piece.clear();
            at = self.encode(at, &mut piece)?;
            length += piece.len();
            if is_keeping && self.held.grow_optional(length) {
                self.ready.push_back(piece.as_slice().into());
                self.next = at;
            }
        }
        Ok(length)
    }

    /// Appends the next piece.
    fn append(&mut self, out: &mut Vec<u8>) -> Result<()> {
        match self.ready.pop_front() {
            Some(piece) => out.extend_from_slice(&piece),
            None => self.next = self.encode(self.next, out)?,
        }
        if self.ready.is_empty() && self.next == self.entries.len() {
            out.append(&mut self.after);
        }
        Ok(())
    }

    fn is_done(&self) -> bool {
        self.ready.is_empty() && self.next == self.entries.len()
    }

    /// Appends the items from `from` on until they fill a piece; returns where the next piece begins.
    fn encode(&self, from: usize, out: &mut Vec<u8>) -> Result<usize> {
        let endpoint = &self.items.endpoint;
        for (at, entry) in self.entries.iter().enumerate().skip(from) {
            if at > 0 && !matches!(self.format, Format::Yaml | Format::Protobuf(_)) {
                out.push(b',');
            }
            let item = || self.items.item(entry);
            match self.format {
                Format::Cached => {
                    // Built-in objects do not repeat their kind within a list, custom ones do.
                    let head: &[u8] = match endpoint.custom {
                        Some(_) => &endpoint.head,
                        None => b"{",
                    };
                    entry.shown(head, out).map_err(Status::internal)?;
                }
                Format::Metadata(version)
                    if copy_metadata(endpoint, entry, version, out).is_some() => {}
                Format::Json | Format::Metadata(_) => {
                    serde_json::to_writer(&mut *out, &item()?).map_err(Status::internal)?
                }
                Format::Yaml => out.extend_from_slice(layout::yaml_item(item()?).as_bytes()),
                Format::Protobuf(list) => {
                    let encode = || {
                        let mut encoded = Vec::new();
                        let written = envelope::list_item(builtin(), list, &item()?, &mut encoded);
                        written.map(|()| encoded).map_err(Status::internal)
                    };
                    out.extend_from_slice(&match &self.encodings {
                        Some(cached) => cached.get_or_encode(entry, Framing::Item, encode)?,
                        None => encode()?.into(),
                    });
                }
            }
            if out.len() >= PIECE {
                return Ok(at + 1);
            }
        }
        Ok(self.entries.len())
    }
}

impl Iterator for Pieces {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if self.is_done() {
            return None;
        }
        let mut piece = Vec::with_capacity(PIECE + PIECE / 4);
        if let Err(error) = self.append(&mut piece) {
            tracing::error!(resource = %self.items.endpoint.plural, %error, "failed to encode a list, ending the response early");
            self.next = self.entries.len();
            return None;
        }
        Some(piece.into())
    }
}
