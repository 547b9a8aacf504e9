//! Updates of EndpointSlices and Endpoints, without the addresses that the body repeats byte for byte.
//!
//! The lists are atomic for field management, and their items are defaulted and validated one by one. So a decision on
//! the differing items is one on the whole list, provided that the stored items are valid and cause no warning.

use std::ops::Range;

use api::unstructured::items;
use api::wire::{json, protobuf};
use bytes::Bytes;
use foldhash::HashMap;
use serde_json::Value;

use crate::excerpt::{self, Item, Omitted, Outline};
use crate::kind;
use crate::verb::sections::{Attempt, Excerpt, outlines};

/// Validation rejects a longer slice, and must see all of it to do so.
const MAX_ITEMS: usize = 1000;

/// Where a kind has its addresses.
pub(super) struct List {
    outline: Outline,
    pointer: &'static str,
    /// The addresses of an object that has this label with the value `controller` get no warnings.
    label: &'static str,
    controller: &'static str,
}

pub(super) const OF_SLICE: List = List {
    outline: outlines::ENDPOINT_SLICE,
    pointer: "/endpoints",
    label: "endpointslice.kubernetes.io/managed-by",
    controller: "endpointslice-controller.k8s.io",
};

pub(super) const OF_ENDPOINTS: List = List {
    outline: outlines::ENDPOINTS,
    pointer: "/subsets/0/addresses",
    label: "endpoints.kubernetes.io/managed-by",
    controller: "endpoint-controller",
};

/// The stored object and the body, both without their common items.
pub(super) struct Difference<'a> {
    pub(super) excerpt: Excerpt<'a>,
    pub(super) body: Bytes,
    list: &'static List,
    /// Whether a hidden item changes its position.
    has_moves: bool,
}

impl<'a> Difference<'a> {
    pub(super) fn find(attempt: &'a Attempt<'_>, list: &'static List, body: &[u8]) -> Option<Self> {
        // The strategy drops this field from unchanged items, too.
        if attempt.mentions("deprecatedTopology") {
            return None;
        }
        let mut sent = excerpt::split(body, list.outline)?;
        let sent_texts = texts(list.hidden_items(&sent.shown, &mut sent.omitted)?)?;
        let mut excerpt = attempt.excerpt(list.outline)?;
        let items = list.hidden_items(&excerpt.found.object, &mut excerpt.omitted)?;
        let mut stored = std::mem::take(items);
        let mut positions: HashMap<&str, usize> = texts(&stored)?.into_iter().zip(0..).collect();
        if positions.len() != stored.len() {
            return None;
        }
        // Neither list may become empty, so the first item of each is shown.
        positions.retain(|_, position| *position > 0);
        let mut shown = Vec::new();
        let mut has_moves = false;
        for (index, text) in sent_texts.iter().enumerate() {
            if let Some(position) = positions.remove(text).filter(|_| index > 0) {
                has_moves |= position != index;
                items.push(std::mem::take(&mut stored[position]));
            } else {
                shown.push(*text);
                items.push(Item::default());
            }
        }

        let unmatched = stored.iter().filter_map(|it| it.omitted.text());
        let unmatched = unmatched.map(|text| json::parse(text.as_bytes()).ok());
        *excerpt.found.object.pointer_mut(list.pointer)? = unmatched.collect::<Option<Value>>()?;
        if excerpt.message.is_none() {
            excerpt.message = Some(message_if_valid(attempt)?);
        }
        let before = &body[..span_in(body, sent_texts.first()?).start];
        let after = &body[span_in(body, sent_texts.last()?).end..];
        let body = [before, shown.join(",").as_bytes(), after].concat().into();
        Some(Self {
            excerpt,
            body,
            list,
            has_moves,
        })
    }

    /// Whether the decision has seen a change of the list if there is one. The generation and the owner depend on it.
    pub(super) fn is_visible_in(&self, new: &Value) -> bool {
        let pointer = self.list.pointer;
        !self.has_moves || new.pointer(pointer) != self.excerpt.found.object.pointer(pointer)
    }
}

impl List {
    /// Returns the items, if the controller manages the object and they are all that is hidden.
    fn hidden_items<'o, 'a>(
        &self,
        shown: &Value,
        omitted: &'o mut Omitted<'a>,
    ) -> Option<&'o mut Vec<Item<'a>>> {
        if shown["metadata"]["labels"][self.label] != self.controller
            || items(&shown["subsets"]).len() > 1
        {
            return None;
        }
        match omitted.at(self.pointer)? {
            Omitted::Items(items) if items.len() <= MAX_ITEMS => Some(items),
            _ => None,
        }
    }
}

fn texts<'a>(items: &[Item<'a>]) -> Option<Vec<&'a str>> {
    items.iter().map(|it| it.omitted.text()).collect()
}

/// Encodes the stored object, if it could be created today. A version whose message is remembered has come from such an
/// object by valid updates.
fn message_if_valid(attempt: &Attempt<'_>) -> Option<Bytes> {
    let ctx = attempt.ctx;
    let object = attempt.whole()?.object;
    if !(kind::of(&ctx.endpoint).validate)(ctx, &object, None).is_empty() {
        return None;
    }
    let (schema, id) = ctx.endpoint.schema()?;
    protobuf::write(schema, id, &object).ok().map(Bytes::from)
}

/// Returns the position of a part that is borrowed from `whole`.
fn span_in(whole: &[u8], part: &str) -> Range<usize> {
    let start = part.as_ptr().addr() - whole.as_ptr().addr();
    start..start + part.len()
}
