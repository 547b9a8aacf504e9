//! A binary's software bill of materials, as CycloneDX 1.5 in JSON.
//!
//! It is made from the same list of crates as the licences, so that the two agree. It has neither a time nor a serial
//! number, so the same sources give the same file.

use anyhow::Context as _;
use serde_json::{Value, json};

use super::crates::Crate;

/// The document for the binary of the crate `name`, which is one of `crates`.
pub(super) fn document(name: &str, crates: &[Crate]) -> anyhow::Result<String> {
    let product = crates
        .iter()
        .find(|it| it.name == name)
        .with_context(|| format!("failed to find the crate {name}"))?;
    let components: Vec<Value> = crates
        .iter()
        .filter(|it| it.name != name)
        .map(|it| component(it, "library"))
        .collect();
    let dependencies: Vec<Value> = crates
        .iter()
        .map(|it| json!({"ref": it.id(), "dependsOn": it.uses}))
        .collect();
    let document = json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": component(product, "application")},
        "components": components,
        "dependencies": dependencies,
    });
    Ok(format!("{document:#}\n"))
}

fn component(linked: &Crate, kind: &str) -> Value {
    let mut component = json!({
        "type": kind,
        "bom-ref": linked.id(),
        "name": linked.name,
        "version": linked.version,
    });
    // With a package URL, scanners would take a crate of the workspace for its namesake on crates.io.
    if linked.source.is_some() {
        let encoded = linked.id().replace('+', "%2B");
        component["purl"] = Value::String(format!("pkg:cargo/{encoded}"));
    }
    if let Some(license) = &linked.license {
        // Older crates write `MIT/Apache-2.0`, which is no SPDX expression.
        let choices: Vec<&str> = license.split('/').map(str::trim).collect();
        component["licenses"] = json!([{"expression": choices.join(" OR ")}]);
    }
    component
}
