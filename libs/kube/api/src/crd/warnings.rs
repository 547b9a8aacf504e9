//! Warnings about CRDs. An update is warned only of what it introduces.

use std::collections::BTreeSet;

use serde_json::Value;

use super::values::is_recognized_format;
use crate::status::text::quote;
use crate::unstructured::map;
use crate::unstructured::{items, text};

/// The warnings about a CRD's schemas. `old` is null on create.
#[must_use]
pub fn definition_warnings(new: &Value, old: &Value) -> Vec<String> {
    let mut warnings = Vec::new();
    for check in [unrecognized_format, non_scalar_set] {
        let of = |definition: &Value| {
            let mut found = BTreeSet::new();
            for version in items(&definition["spec"]["versions"]) {
                collect(&version["schema"]["openAPIV3Schema"], check, &mut found);
            }
            found
        };
        warnings.extend(of(new).difference(&of(old)).cloned());
    }
    warnings
}

fn collect(schema: &Value, check: fn(&Value) -> Option<String>, found: &mut BTreeSet<String>) {
    found.extend(check(schema));
    let single = ["items", "additionalProperties", "not"].map(|key| &schema[key]);
    let lists = ["allOf", "anyOf", "oneOf"].map(|key| items(&schema[key]));
    let properties = map(&schema["properties"]).map(|(_, property)| property);
    let children = properties.chain(single).chain(lists.into_iter().flatten());
    for child in children.filter(|child| child.is_object()) {
        collect(child, check, found);
    }
}

fn unrecognized_format(schema: &Value) -> Option<String> {
    let format = text(&schema["format"]);
    let is_valid = format.is_empty() || is_recognized_format(text(&schema["type"]), format);
    (!is_valid).then(|| format!("unrecognized format {}", quote(format)))
}

fn non_scalar_set(schema: &Value) -> Option<String> {
    let item = text(&schema["items"]["type"]);
    (schema["x-kubernetes-list-type"] == "set" && matches!(item, "object" | "array")).then(|| {
        format!(
            "x-kubernetes-list-type: set for items of type \"{item}\" is not supported by server-side apply or CEL \
             validation rules"
        )
    })
}
