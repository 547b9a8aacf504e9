//! Excerpts of objects: a tree of the fields that a write needs, and the text of all others.
//!
//! ```text
//!                      ┌─ tree ──▶ (the write) ──▶ new tree ─┬─▶ JSON
//! JSON ──▶ [Outline] ──┤                                     │
//!                      └─ Omitted ───────────────────────────┴─▶ protobuf ◀── the former protobuf
//! ```
//!
//! Joining gives the bytes that encoding the whole object would. It fails if the new tree sets an omitted field, or has
//! lost the place of one.

mod json;
mod protobuf;
mod split;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

pub(crate) use api::outline::Outline;

pub(crate) use self::json::join as join_json;
pub(crate) use self::protobuf::join as join_protobuf;
pub(crate) use self::split::split;

/// What an excerpt lacks of a value.
#[derive(Debug, Default)]
pub(crate) enum Omitted<'a> {
    #[default]
    Nothing,
    /// Its JSON.
    All(&'a str),
    Members(BTreeMap<&'a str, Omitted<'a>>),
    /// All items of the joined list. Those that are not wholly omitted are the excerpt's, in their order.
    Items(Vec<Item<'a>>),
}

/// An item of a list of which something is omitted.
#[derive(Debug, Default)]
pub(crate) struct Item<'a> {
    /// Its position in the former list. It matters only if something is omitted.
    pub(crate) position: usize,
    pub(crate) omitted: Omitted<'a>,
}

impl<'a> Omitted<'a> {
    /// Returns what is omitted at a JSON pointer without escapes.
    pub(crate) fn at(&mut self, pointer: &str) -> Option<&mut Self> {
        let mut steps = pointer.split('/').skip(1);
        steps.try_fold(self, |parent, step| match parent {
            Self::Members(members) => members.get_mut(step),
            Self::Items(items) => Some(&mut items.get_mut(step.parse::<usize>().ok()?)?.omitted),
            Self::Nothing | Self::All(_) => None,
        })
    }

    /// Returns the text of a value that is wholly omitted.
    pub(crate) fn text(&self) -> Option<&'a str> {
        match self {
            Self::All(text) => Some(text),
            _ => None,
        }
    }

    /// Returns what an object lacks if this is omitted from one of its members.
    pub(crate) fn within(self, name: &'a str) -> Self {
        Self::Members(BTreeMap::from([(name, self)]))
    }

    fn is_nothing(&self) -> bool {
        matches!(self, Self::Nothing)
    }
}
