//! Builds `NodeMetrics` and `PodMetrics` objects, without `kind` and `apiVersion`.

use api::quantity::{Format, Quantity};
use api::wire::print_duration;
use jiff::Timestamp;
use serde_json::{Map, Value, json};

use crate::usage::storage::{Storage, Used};

/// The usage of the node with this metadata, if it is known.
pub(crate) fn node(metrics: &Storage, metadata: &Value, now: Timestamp) -> Option<Value> {
    let used = metrics.node(metadata["name"].as_str()?)?;
    let mut object = common_fields(metadata, &used, now);
    object.insert("usage".to_owned(), usage(&used));
    Some(object.into())
}

/// The usage of the pod with this metadata, if it is known. The window is that of the container with the oldest sample.
pub(crate) fn pod(metrics: &Storage, metadata: &Value, now: Timestamp) -> Option<Value> {
    let name = metadata["name"].as_str()?;
    let namespace = metadata["namespace"].as_str().unwrap_or_default();
    let containers = metrics.pod(namespace, name)?;
    let oldest = containers
        .iter()
        .map(|(_, used)| used)
        .min_by_key(|used| used.at)?;
    let mut object = common_fields(metadata, oldest, now);
    let containers = containers.iter();
    let containers = containers.map(|(name, used)| json!({"name": name, "usage": usage(used)}));
    object.insert("containers".to_owned(), containers.collect());
    Some(object.into())
}

fn common_fields(of: &Value, used: &Used, now: Timestamp) -> Map<String, Value> {
    let mut metadata = Map::new();
    for key in ["name", "namespace", "labels"] {
        if let Some(value) = of.get(key) {
            metadata.insert(key.to_owned(), value.clone());
        }
    }
    metadata.insert("creationTimestamp".to_owned(), time(now).into());
    let at = Timestamp::from_millisecond(used.at).unwrap_or(now);
    let mut object = Map::new();
    object.insert("metadata".to_owned(), metadata.into());
    object.insert("timestamp".to_owned(), time(at).into());
    let window = print_duration(used.window.saturating_mul(1_000_000));
    object.insert("window".to_owned(), window.into());
    object
}

fn usage(used: &Used) -> Value {
    json!({
        "cpu": Quantity::nano(used.cpu, Format::DecimalSi).to_string(),
        "memory": Quantity::new(used.memory, Format::BinarySi).to_string(),
    })
}

/// Formats a time as RFC 3339.
fn time(at: Timestamp) -> String {
    at.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}
