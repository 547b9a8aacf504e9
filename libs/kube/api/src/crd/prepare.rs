//! CRD preparation before validation (`PrepareForCreate`, `PrepareForUpdate`).

#[cfg(test)]
mod tests;

use serde_json::{Map, Value};

use crate::defaults::crd::default_definition;
use crate::unstructured::items;

/// Defaults a CRD on create (`old` is `None`) or update, and sets the server's fields: the generation, and the status
/// with its stored versions. A new CRD has no other status.
pub fn prepare(new: &mut Value, old: Option<&Value>) {
    default_definition(new);
    let generation = match old {
        None => 1,
        Some(old) => {
            let before = old["metadata"]["generation"].as_i64().unwrap_or(0);
            before + i64::from(old["spec"] != new["spec"])
        }
    };
    let mut status = match old {
        Some(old) => old["status"].as_object().cloned().unwrap_or_default(),
        None => Map::new(),
    };
    let stored = items(&new["spec"]["versions"])
        .iter()
        .find(|it| it["storage"] == true);
    if let Some(name) = stored.map(|it| it["name"].clone()) {
        let versions = status.entry("storedVersions").or_insert(Value::Null);
        match versions {
            Value::Array(all) if all.contains(&name) => {}
            Value::Array(all) => all.push(name),
            other => *other = Value::Array(vec![name]),
        }
    }
    if let Value::Object(map) = new {
        map.insert("status".into(), Value::Object(status));
        let meta = map
            .entry("metadata")
            .or_insert_with(|| Value::Object(Map::new()));
        if let Value::Object(meta) = meta {
            meta.insert("generation".into(), generation.into());
        }
    }
}
