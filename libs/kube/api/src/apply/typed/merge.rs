//! The merge step of server-side apply: overlays the applied configuration on the live object.
//!
//! Both objects have been validated against the schema, so merging cannot fail.
//!
//! # Values
//!
//! A granular map is merged field by field, and an associative list (`x-kubernetes-list-type` `map` or `set`) item by
//! item, by key. `null` leaves such a container alone unless it is empty: fields are removed by pruning, not here.
//! In every other case the applied value replaces the live one. If the live list holds a key several times, the
//! applied item with that key replaces all of them.
//!
//! # Order of an associative list
//!
//! Each item of the result gets a *slot*, which is an index of the live list or the end. The result is ordered by
//! slot, and within a slot as in the applied list.
//!
//! 1. An item that is only in the live list keeps its index.
//! 2. The items that are in both lists are taken in applied order. Each gets the first index of its key after the
//!    slot of the one before. If there is none, it and all later ones go to the end.
//! 3. An item that is only in the applied list shares the slot of the next item of rule 2.
//! 4. The applied items that follow the last item of rule 2 go to the end. But if the live list repeats applied keys
//!    after the last slot of rule 2, they first fill those indexes, one each.
//!
//! So the applied items keep their relative order, and so do the others.
//!
//! | live | applied | result |
//! |---|---|---|
//! | `a b c` | `x b` | `a x b c` |
//! | `a b c` | `c a` | `b c a` |
//! | `a b c d` | `d x b` | `a c d x b` |
//! | `a a b` | `a x y` | `a x b y` |

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use serde_json::{Map, Value};

use super::atom::{ListAtom, MapAtom, SchemaNode};
use super::item;

/// Returns `live` with everything that `applied` sets.
pub(super) fn merge(node: SchemaNode<'_>, live: &Value, applied: &Value) -> Value {
    let merged = match (live, applied) {
        (Value::Object(live), Value::Object(applied)) => node
            .granular_map()
            .map(|map| Value::Object(overlay_fields(map, live, applied))),
        (Value::Array(live), Value::Array(applied)) => node
            .associative_list()
            .map(|list| Value::Array(overlay_items(list, live, applied))),
        (_, Value::Null) if node.has_children(live) => Some(live.clone()),
        _ => None,
    };
    merged.unwrap_or_else(|| applied.clone())
}

fn overlay_fields(
    map: MapAtom<'_>,
    live: &Map<String, Value>,
    applied: &Map<String, Value>,
) -> Map<String, Value> {
    let untouched = live
        .iter()
        .filter(|(name, _)| !applied.contains_key(*name))
        .map(|(name, value)| (name.clone(), value.clone()));
    let set = applied.iter().map(|(name, value)| {
        let current = live.get(name).unwrap_or(&Value::Null);
        (name.clone(), merge(map.value(name), current, value))
    });
    untouched.chain(set).collect()
}

fn overlay_items(list: ListAtom<'_>, live: &[Value], applied: &[Value]) -> Vec<Value> {
    let key = |value| item::element(list, value).ok();
    let by_key: BTreeMap<_, usize> = applied
        .iter()
        .enumerate()
        .filter_map(|(at, value)| Some((key(value)?, at)))
        .collect();
    // For each applied item, the indexes of its key in the live list.
    let mut matches = vec![Vec::new(); applied.len()];
    let mut slotted = Vec::with_capacity(live.len() + applied.len());
    for (index, value) in live.iter().enumerate() {
        match key(value).and_then(|key| by_key.get(&key)) {
            Some(&at) => matches[at].push(index),
            None => slotted.push((index, value.clone())),
        }
    }
    for ((slot, value), indexes) in slots(&matches, live.len()).zip(applied).zip(&matches) {
        let merged = match indexes[..] {
            [index] => merge(list.item, &live[index], value),
            _ => value.clone(),
        };
        slotted.push((slot, merged));
    }
    // The sort is stable, which keeps the applied order within a slot.
    slotted.sort_by_key(|(slot, _)| *slot);
    slotted.into_iter().map(|(_, value)| value).collect()
}

/// Returns the slots of the applied items (rules 2 to 4), followed by `end` forever.
fn slots(matches: &[Vec<usize>], end: usize) -> impl Iterator<Item = usize> + use<> {
    let mut slots = Vec::with_capacity(matches.len());
    let mut first_free = 0;
    for (at, indexes) in matches.iter().enumerate() {
        if !indexes.is_empty() {
            let next = indexes.iter().find(|index| **index >= first_free);
            let slot = next.copied().unwrap_or(end);
            slots.resize(at + 1, slot);
            first_free = slot + 1;
        }
    }
    let all = matches.iter().flatten().copied();
    let repeats: BTreeSet<usize> = all.filter(|index| *index >= first_free).collect();
    slots.into_iter().chain(repeats).chain(iter::repeat(end))
}
