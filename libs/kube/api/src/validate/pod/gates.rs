//! Drops the pod fields of disabled feature gates, unless the old object used them (`DropDisabledPodFields`).

use std::collections::BTreeSet;
use std::sync::LazyLock;

use serde_json::Value;

/// The field paths of each disabled feature. `*` matches each list item, `C` each container list, and `P` each probe.
const DISABLED_FIELDS: [&[&str]; 8] = [
    &["schedulingGroup"],
    &["evictionResponders"],
    &["volumes/*/emptyDir/mode"],
    &["C/*/volumeMounts/*/bindMountOptions"],
    &["C/*/lifecycle/stopSignal"],
    &["C/*/P/grpc/mode"],
    &[
        "C/*/P/httpGet/protocol",
        "C/*/lifecycle/postStart/httpGet/protocol",
        "C/*/lifecycle/preStop/httpGet/protocol",
    ],
    &[
        "volumes/*/secret/defaultUser",
        "volumes/*/secret/items/*/user",
        "volumes/*/configMap/defaultUser",
        "volumes/*/configMap/items/*/user",
        "volumes/*/downwardAPI/defaultUser",
        "volumes/*/downwardAPI/items/*/user",
        "volumes/*/projected/defaultUser",
        "volumes/*/projected/sources/*/secret/items/*/user",
        "volumes/*/projected/sources/*/configMap/items/*/user",
        "volumes/*/projected/sources/*/downwardAPI/items/*/user",
        "volumes/*/projected/sources/*/serviceAccountToken/user",
        "volumes/*/projected/sources/*/clusterTrustBundle/user",
        "volumes/*/projected/sources/*/podCertificate/user",
    ],
];

/// Drops the fields of disabled features, unless the old spec uses them; `old` is null on create.
pub(super) fn drop_disabled(spec: &mut Value, old: &Value) {
    if spec == old || !mentions_gated_name(spec) {
        return;
    }
    for field_paths in DISABLED_FIELDS {
        if field_paths.iter().any(|field_path| has(old, field_path)) {
            continue;
        }
        for field_path in field_paths {
            take(spec, field_path);
        }
    }
}

/// Whether any field in a tree has the name of a gated one. This is cheaper than following each path.
fn mentions_gated_name(value: &Value) -> bool {
    static NAMES: LazyLock<Vec<&str>> = LazyLock::new(|| {
        let field_paths = DISABLED_FIELDS.into_iter().flatten();
        let names: BTreeSet<_> = field_paths.filter_map(|it| it.rsplit('/').next()).collect();
        names.into_iter().collect()
    });
    match value {
        Value::Array(items) => items.iter().any(mentions_gated_name),
        // Nearly every pod has ports, whose `protocol` is not the gated one. Variables are many, and have none.
        Value::Object(fields) => fields
            .iter()
            .filter(|(name, _)| !matches!(name.as_str(), "ports" | "env"))
            .any(|(name, value)| NAMES.contains(&name.as_str()) || mentions_gated_name(value)),
        _ => false,
    }
}

/// The field names that a path segment matches.
fn names<'a>(step: &'a &'a str) -> &'a [&'a str] {
    match *step {
        "C" => &["containers", "initContainers", "ephemeralContainers"],
        "P" => &super::probe::ALL,
        _ => std::slice::from_ref(step),
    }
}

fn has(of: &Value, field_path: &str) -> bool {
    let Some((step, rest)) = field_path.split_once('/') else {
        return !of[field_path].is_null();
    };
    match of {
        Value::Null => false,
        Value::Array(items) => items.iter().any(|item| has(item, rest)),
        of => names(&step).iter().any(|&name| has(&of[name], rest)),
    }
}

fn take(from: &mut Value, field_path: &str) {
    match (from, field_path.split_once('/')) {
        (Value::Array(items), Some((_, rest))) => {
            items.iter_mut().for_each(|item| take(item, rest))
        }
        (Value::Object(fields), None) => {
            fields.remove(field_path);
        }
        (Value::Object(fields), Some((step, rest))) => {
            for &name in names(&step) {
                let Some(inner) = fields.get_mut(name) else {
                    continue;
                };
                let had_signal = rest == "stopSignal" && has(inner, rest);
                take(inner, rest);
                // Kubernetes also drops a parent that is now empty.
                if had_signal && inner.as_object().is_some_and(serde_json::Map::is_empty) {
                    fields.remove(name);
                }
            }
        }
        _ => {}
    }
}
