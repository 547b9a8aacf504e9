//! The versions of `cluster.json`.
//!
//! A release that knows only version 1 skips unknown keys. It would start a node without its limits or private files,
//! and then drop them from the record. So a record with any further key has version 2, in which `isComplete` is a text
//! that such a release fails on and prints. Every other record keeps version 1.

#[cfg(test)]
mod tests;

use serde_json::{Map, Value};

use super::Spec;

const VERSION: u64 = 2;
const REFUSAL: &str = "this cluster is intact, but needs a later release of Pintle";

/// The keys of version 1, and `owner`, which an earlier release may skip.
const SPEC_KEYS: &str = "isComplete subnet ipFamily hasWireguard apiPort published nodes arguments workingDir \
     environment images hasContext owner";
/// The same for the items of its lists.
const ITEM_KEYS: [(&str, &str); 3] = [
    ("images", "number name references"),
    (
        "nodes",
        "name isServer address isStopped isDisconnected imported",
    ),
    ("published", "listen port"),
];

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("it has version {0}, which needs a later release of Pintle")]
    Newer(u64),
    #[error(transparent)]
    Damaged(#[from] serde_json::Error),
}

pub(super) fn encode(spec: &Spec) -> serde_json::Result<Vec<u8>> {
    let mut record = serde_json::to_value(spec)?;
    if is_version_1(&record) {
        return serde_json::to_vec_pretty(spec);
    }
    record["version"] = VERSION.into();
    record["isComplete"] = REFUSAL.into();
    record["isCreated"] = spec.is_complete.into();
    serde_json::to_vec_pretty(&record)
}

pub(super) fn decode(bytes: &[u8]) -> Result<Spec, Error> {
    let mut record: Map<String, Value> = serde_json::from_slice(bytes)?;
    let version = record.get("version").and_then(Value::as_u64).unwrap_or(1);
    if version > VERSION {
        return Err(Error::Newer(version));
    }
    if let Some(is_complete) = record.remove("isCreated") {
        record.insert("isComplete".to_owned(), is_complete);
    }
    Ok(serde_json::from_value(Value::Object(record))?)
}

pub(super) fn is_version_1(record: &Value) -> bool {
    let are_items_known = |(list, keys): (&str, &str)| {
        let mut items = record[list].as_array().into_iter().flatten();
        items.all(|item| has_only(item, keys))
    };
    has_only(record, SPEC_KEYS) && ITEM_KEYS.into_iter().all(are_items_known)
}

fn has_only(object: &Value, known: &str) -> bool {
    let mut keys = object.as_object().into_iter().flat_map(Map::keys);
    keys.all(|key| known.split(' ').any(|it| it == key))
}
