//! Defaults of CustomResourceDefinitions.

use serde_json::{Map, Value, json};

use crate::unstructured::{empty, items, text};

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
