//! Extended resources: those that others add to the node's capacity, and that the kubelet makes allocatable.

use k8s_openapi::api::core::v1::Node;
use serde_json::{Map, Value, json};

use crate::base::resources::is_extended;

/// The status patch that makes `allocatable` follow `capacity` for extended resources, if it does not yet.
pub(super) fn patch(node: &Node) -> Option<Value> {
    let status = node.status.as_ref()?;
    let (capacity, allocatable) = (status.capacity.as_ref()?, status.allocatable.as_ref()?);
    let changes: Map<String, Value> = (capacity.keys().chain(allocatable.keys()))
        .filter(|name| is_extended(name) && capacity.get(*name) != allocatable.get(*name))
        .map(|name| (name.clone(), json!(capacity.get(name))))
        .collect();
    // The precondition keeps a stale copy from undoing a newer change.
    let metadata = json!({"resourceVersion": node.metadata.resource_version});
    (!changes.is_empty()).then(|| json!({"metadata": metadata, "status": {"allocatable": changes}}))
}
