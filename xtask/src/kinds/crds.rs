//! Reduces CRD manifests to their names, versions, schemas and validation rules.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::Context as _;
use serde_json::{Value, json};

/// One JSON object with a line for each CRD in `directory`.
pub(super) fn distill(directory: &Path) -> anyhow::Result<String> {
    let mut crds = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let parsed = serde_norway::from_str(&fs::read_to_string(&path)?);
        let mut crd: Value =
            parsed.with_context(|| format!("failed to parse {}", path.display()))?;
        remove_descriptions(&mut crd);
        let (metadata, name) = (&crd["metadata"], &crd["metadata"]["name"]);
        let distilled = json!({
            "apiVersion": crd["apiVersion"], "kind": crd["kind"], "spec": crd["spec"],
            "metadata": {"name": name, "annotations": metadata["annotations"]},
        });
        crds.insert(name.to_string(), distilled);
    }
    let lines: Vec<String> = crds
        .iter()
        .map(|(name, crd)| format!("{name}: {crd}"))
        .collect();
    Ok(format!("{{\n{}\n}}\n", lines.join(",\n")))
}

/// A property that is named `description` holds a schema, not a string, and stays.
fn remove_descriptions(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, value| name != "description" || !value.is_string());
            fields.values_mut().for_each(remove_descriptions);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_descriptions),
        _ => {}
    }
}
