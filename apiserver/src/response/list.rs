//! List responses, encoded in chunks as the client reads them. In every encoding and form a response holds one decoded
//! object at a time, so a client that requests a large list and reads nothing costs one chunk.
//!
//! Protobuf puts the length of a list before its items. The cache knows the lengths of pods. Other objects are first
//! encoded to be measured; those chunks are kept while the list memory budget allows, and the rest is encoded again.

use std::collections::VecDeque;
use std::sync::Arc;

use api::schema::{Gvk, TypeId, builtin};
use api::wire::envelope;
use bytes::Bytes;
use futures::stream::{self, StreamExt as _};
use http::Response;
use serde_json::{Map, Value};

use super::items::Items;
use super::layout::{self, Around};
use super::{Page, Pages, bytes, check, is_cached_protobuf, with};
use crate::blocking;
use crate::cache::encodings::{Encodings, Framing};
use crate::cache::{Decompressor, Object, protobuf};
use crate::chain::body;
use crate::chain::budget::Held;
use crate::chain::media::{Encoding, Form};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::serve::{Body, Truncation};
use crate::storage::encoding::protobuf_type;

/// The approximate size of a chunk of the response.
const CHUNK_BYTES: usize = 64 * 1024;
/// The number of the field `items` in the protobuf of a list.
const ITEMS_FIELD: u8 = 2;

/// How an item is written.
#[derive(Clone, Copy)]
enum Format {
    Json,
    Yaml,
    /// Within a list of this type.
    Protobuf(TypeId),
}

/// The pages of a list after the first.
pub(crate) struct Remainder {
    pages: Pages,
    /// The length of their items, if the list is in protobuf.
    length: usize,
}

impl Remainder {
    /// A copy of each page must be [inspected](Self::inspect) before the response begins.
    pub(crate) fn new(pages: Pages) -> Self {
        Self { pages, length: 0 }
    }

    /// Checks that a page can be sent, and measures it.
    pub(crate) fn inspect(&mut self, ctx: &RequestContext, page: Page) -> Result<()> {
        let count = page.items.len();
        let mut chunks = Chunks::new(ctx, page)?;
        let (empty, _) = chunks.items.empty_list(Map::new());
        if ctx.accepted.encoding == Encoding::Protobuf
            && let Ok(id) = protobuf_type(&empty)
        {
            self.length += blocking::for_objects(count, || chunks.measure(id))?;
        }
        Ok(())
    }
}

pub(super) fn respond(
    ctx: &RequestContext,
    page: Page,
    remainder: Option<Remainder>,
) -> Result<Response<Body>> {
    let mut metadata = metadata(&page);
    let count = page.items.len();
    let mut chunks = Chunks::new(ctx, page)?;
    let later_length = remainder.as_ref().map_or(0, |it| it.length);
    chunks.later = remainder.map(|it| it.pages);
    if ctx.endpoint.custom.is_some() && ctx.accepted.form == Form::Plain {
        metadata.entry("continue").or_insert("".into());
    }
    let (mut empty, key) = chunks.items.empty_list(metadata);
    let is_null_if_empty = match ctx.accepted.form {
        Form::Plain => false,
        Form::Metadata(_) => true,
        Form::Table(_) => {
            ctx.endpoint.printer.is_default()
                || &*ctx.endpoint.plural == "customresourcedefinitions"
        }
    };
    if count == 0 && is_null_if_empty {
        empty[key] = Value::Null;
        return Ok(super::encoded(200, ctx.accepted.encoding, &empty));
    }
    sort(ctx, &mut chunks.objects);
    let list_type = protobuf_type(&empty).ok();
    let (encoding, format, around) = match (ctx.accepted.encoding, ctx.accepted.form, list_type) {
        (Encoding::Json, Form::Plain, _) if ctx.endpoint.shows_bytes() => {
            (Encoding::Json, Format::Json, cached_around(ctx, &empty))
        }
        (Encoding::Yaml, ..) => {
            let around = layout::yaml_around(&empty, key, count > 0);
            (Encoding::Yaml, Format::Yaml, around)
        }
        (Encoding::Protobuf, _, Some(id)) => {
            let length = blocking::for_objects(count, || chunks.measure(id))?;
            let around = envelope::around_items(builtin(), id, &empty, length + later_length);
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
    (chunks.format, chunks.after) = (format, around.after);
    let mut first = around.before;
    chunks.append(&mut first)?;
    if chunks.is_done() {
        return Ok(bytes(200, encoding.media_type(), first));
    }
    let truncation = chunks.truncation.clone();
    let rest = stream::unfold(chunks, |mut chunks| async move {
        let chunk = chunks.next_chunk().await?;
        Some((chunk, chunks))
    });
    let stream = stream::iter([Bytes::from(first)]).chain(rest.fuse());
    let mut response = with(200, encoding.media_type(), body::stream(stream));
    response.extensions_mut().insert(truncation);
    Ok(response)
}

/// Lists are ordered by key, but a table shows FlowSchemas in the order in which they are matched.
fn sort(ctx: &RequestContext, objects: &mut [Object]) {
    let resource = (&*ctx.endpoint.group, &*ctx.endpoint.plural);
    if matches!(ctx.accepted.form, Form::Table(_))
        && resource == ("flowcontrol.apiserver.k8s.io", "flowschemas")
    {
        objects.sort_by_cached_key(|it| {
            it.as_plain()?.tree().ok()?["spec"]["matchingPrecedence"].as_i64()
        });
    }
}

fn metadata(page: &Page) -> Map<String, Value> {
    let mut metadata = Map::new();
    let revision = page.revision.to_string();
    metadata.insert("resourceVersion".to_owned(), revision.into());
    if !page.next.is_empty() {
        metadata.insert("continue".to_owned(), page.next.clone().into());
    }
    if let Some(remaining) = page.remaining {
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

/// The unsent remainder of a list.
struct Chunks {
    items: Items,
    /// Set if the items are whole objects in protobuf, in their cached version.
    encodings: Option<Arc<Encodings>>,
    format: Format,
    objects: Vec<Object>,
    objects_held: Option<Held>,
    /// The pages that follow `objects`.
    later: Option<Pages>,
    is_first_page: bool,
    /// The first entry that is neither sent nor in `ready`.
    next: usize,
    /// Chunks that were kept when the list was measured, and their share of the budget.
    ready: VecDeque<Box<[u8]>>,
    held: Held,
    /// The bytes after the items; empty once they are sent.
    after: Vec<u8>,
    truncation: Truncation,
}

impl Chunks {
    fn new(ctx: &RequestContext, page: Page) -> Result<Self> {
        // Once the response has begun, its status cannot change.
        for entry in page.items.iter().filter_map(Object::as_plain) {
            check(&ctx.endpoint, ctx.accepted.form, entry)?;
        }
        Ok(Self {
            items: Items::new(ctx, &page)?,
            encodings: is_cached_protobuf(&ctx.endpoint, ctx.accepted)
                .then(|| ctx.shared.encodings.clone()),
            format: Format::Json,
            objects: page.items,
            objects_held: page.held,
            later: None,
            is_first_page: true,
            next: 0,
            ready: VecDeque::new(),
            held: ctx.shared.lists.held(),
            after: Vec::new(),
            truncation: Truncation::default(),
        })
    }

    /// After a failure, the response ends in a way that no client takes for a shorter list.
    async fn next_chunk(&mut self) -> Option<Bytes> {
        if self.is_done() {
            return None;
        }
        let turned = self.turn_page().await;
        let mut chunk = Vec::with_capacity(CHUNK_BYTES + CHUNK_BYTES / 4);
        if let Err(error) = turned.and_then(|()| self.append(&mut chunk)) {
            tracing::error!(resource = %self.items.endpoint.plural, %error, "failed to send a list, ending the response early");
            self.next = self.objects.len();
            self.later = None;
            self.truncation.mark();
            // Clients in this process see no abort, and YAML is well-formed without its end.
            return matches!(self.format, Format::Yaml).then(|| Bytes::from_static(b"- ["));
        }
        Some(chunk.into())
    }

    /// Replaces a page that has been sent with the next one that has items.
    async fn turn_page(&mut self) -> Result<()> {
        while self.is_page_sent() {
            let Some(mut later) = self.later.take() else {
                break;
            };
            self.objects.clear();
            drop(self.objects_held.take());
            self.next = 0;
            self.is_first_page = false;
            if let Some(page) = later.next().await.transpose()? {
                // An encryption key may have been removed since the page was inspected.
                for entry in page.items.iter().filter_map(Object::as_plain) {
                    entry.bare.as_ref().map_err(Status::internal)?;
                }
                self.objects = page.items;
                self.objects_held = page.held;
                self.later = Some(later);
            }
        }
        Ok(())
    }

    /// The length of all items in protobuf.
    fn measure(&mut self, list: TypeId) -> Result<usize> {
        self.format = Format::Protobuf(list);
        if self.objects.iter().any(|it| self.cached_len(it).is_some()) {
            let length = |object| match self.cached_len(object) {
                Some(length) => Ok(protobuf::field_len(length)),
                None => Ok(self
                    .encode_protobuf(list, object, &mut Decompressor::default())?
                    .len()),
            };
            return self.objects.iter().map(length).sum();
        }
        let (mut length, mut at, mut chunk) = (0, 0, Vec::new());
        while at < self.objects.len() {
            let is_keeping = self.next == at;
            chunk.clear();
            at = self.encode(at, &mut chunk)?;
            length += chunk.len();
            if is_keeping && self.held.grow_optional(length) {
                self.ready.push_back(chunk.as_slice().into());
                self.next = at;
            }
        }
        Ok(length)
    }

    /// Appends the next chunk.
    fn append(&mut self, out: &mut Vec<u8>) -> Result<()> {
        match self.ready.pop_front() {
            Some(chunk) => out.extend_from_slice(&chunk),
            None => self.next = self.encode(self.next, out)?,
        }
        if self.is_done() {
            out.append(&mut self.after);
        }
        Ok(())
    }

    fn is_done(&self) -> bool {
        self.is_page_sent() && self.later.is_none()
    }

    fn is_page_sent(&self) -> bool {
        self.ready.is_empty() && self.next == self.objects.len()
    }

    /// Appends the items from `from` on until they fill a chunk; returns where the next chunk begins.
    fn encode(&self, from: usize, out: &mut Vec<u8>) -> Result<usize> {
        let decompressor = &mut Decompressor::default();
        for (at, object) in self.objects.iter().enumerate().skip(from) {
            match self.format {
                Format::Json => {
                    if at > 0 || !self.is_first_page {
                        out.extend_from_slice(self.items.separator());
                    }
                    if self.items.copy_json(object, decompressor, out).is_none() {
                        let item = self.items.item(&object.entry(decompressor))?;
                        serde_json::to_writer(&mut *out, &item).map_err(Status::internal)?;
                    }
                }
                Format::Yaml => {
                    let item = self.items.item(&object.entry(decompressor))?;
                    out.extend_from_slice(layout::yaml_item(item).as_bytes());
                }
                Format::Protobuf(list) => match self.cached_len(object) {
                    Some(length) => {
                        protobuf::begin_field(ITEMS_FIELD, length, out);
                        object.write_protobuf(decompressor, out);
                    }
                    None => {
                        out.extend_from_slice(&self.encode_protobuf(list, object, decompressor)?)
                    }
                },
            }
            if out.len() >= CHUNK_BYTES {
                return Ok(at + 1);
            }
        }
        Ok(self.objects.len())
    }

    /// The length of an object's cached protobuf message, if this list can use it.
    fn cached_len(&self, object: &Object) -> Option<usize> {
        self.encodings.as_ref().and(object.protobuf_len())
    }

    fn encode_protobuf(
        &self,
        list: TypeId,
        object: &Object,
        decompressor: &mut Decompressor,
    ) -> Result<Bytes> {
        let mut encode = || {
            let (item, mut encoded) = (self.items.item(&object.entry(decompressor))?, Vec::new());
            let written = envelope::list_item(builtin(), list, &item, &mut encoded);
            written.map(|()| encoded).map_err(Status::internal)
        };
        match &self.encodings {
            Some(cached) => cached.get_or_encode(
                &self.items.endpoint.folder,
                object.identity().as_slice(),
                Framing::Item,
                encode,
            ),
            None => encode().map(Bytes::from),
        }
    }
}
