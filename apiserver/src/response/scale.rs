//! The table of a `scale` subresource.

use std::sync::LazyLock;

use api::columns::{Options, Printer};
use serde_json::{Value, json};

static PRINTER: LazyLock<Printer> = LazyLock::new(|| {
    let columns = json!([
        {"name": "Desired", "type": "integer", "jsonPath": ".spec.replicas", "description": "The requested number of replicas."},
        {"name": "Available", "type": "integer", "jsonPath": ".status.replicas", "description": "The observed number of replicas."},
        {"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp", "description": "The time since creation."},
    ]);
    Printer::custom(&columns).0
});

pub(super) fn table(scale: &Value, is_custom: bool, options: Options) -> Value {
    let mut table = PRINTER.table(std::slice::from_ref(scale), &scale["metadata"], options);
    // A Scale omits zero replicas.
    if scale["spec"]["replicas"].is_null() {
        table["rows"][0]["cells"][1] = 0.into();
    }
    if !is_custom {
        table["columnDefinitions"][0]["format"] = "".into();
        table["columnDefinitions"][3]["type"] = "string".into();
    }
    table
}
