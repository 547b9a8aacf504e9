//! CRD defaulting and preparation before validation (`PrepareForCreate`, `PrepareForUpdate`).

#[cfg(test)]
mod tests;

use serde_json::{Map, Value, json};

use super::get::{empty, items, text};

/// Fills defaults of a definition: the singular name, the kind of lists, the conversion strategy, the stored versions.
pub fn default_definition(definition: &mut Value) {
    let mut versions = items(&definition["spec"]["versions"]).iter();
    let stored = versions
        .find(|it| it["storage"] == true)
        .map(|it| json!([it["name"]]));
    if let Some(stored) = stored
        && let Some(versions) = definition.pointer_mut("/status/storedVersions")
        && empty(versions)
    {
        *versions = stored;
    }
    let kind = text(&definition["spec"]["names"]["kind"]).to_owned();
    let Some(spec) = definition.get_mut("spec").and_then(Value::as_object_mut) else {
        return;
    };
    if let Some(names) = spec.get_mut("names").and_then(Value::as_object_mut) {
        let absent = |names: &Map<String, Value>, key: &str| names.get(key).is_none_or(empty);
        if absent(names, "singular") && !kind.is_empty() {
            names.insert("singular".into(), kind.to_lowercase().into());
        }
        if absent(names, "listKind") && !kind.is_empty() {
            names.insert("listKind".into(), format!("{kind}List").into());
        }
    }
    if spec.get("conversion").is_none_or(Value::is_null) {
        spec.insert("conversion".into(), json!({"strategy": "None"}));
    }
    if let Some(service) = spec
        .get_mut("conversion")
        .and_then(|it| it.pointer_mut("/webhook/clientConfig/service"))
        .and_then(Value::as_object_mut)
    {
        service.entry("port").or_insert_with(|| 443.into());
    }
}

/// Defaults a definition that is created (`old` is `None`) or that replaces another one, and sets what is
/// the server's: the status, with the version that is stored, and the generation. A new one has no status
/// but that.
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
