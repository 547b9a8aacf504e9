//! The scheduler's projections of API objects: only the fields that scheduling needs, parsed once when an object
//! arrives.

pub(crate) mod affinity;
pub(crate) mod budget;
pub(crate) mod compact;
pub(crate) mod csi;
pub(crate) mod namespaces;
pub(crate) mod node;
pub(crate) mod node_affinity;
pub(crate) mod partial;
pub(crate) mod pod;
pub(crate) mod requests;
pub(crate) mod resources;
pub(crate) mod spread;
pub mod storage;
pub(crate) mod volumes;
pub(crate) mod workload;

use std::collections::BTreeMap;

use api::selector::LabelSelector;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{
    LabelSelector as ApiSelector, LabelSelectorRequirement,
};

pub use node::Node;
pub use pod::Pod;
pub use resources::Resources;

/// The labels of an object.
pub type Labels = BTreeMap<String, String>;

/// Parses a label selector: `None` selects nothing, an empty one everything. An invalid one, which the API server
/// rejects, selects nothing too.
#[must_use]
pub(crate) fn selector(written: Option<&ApiSelector>) -> LabelSelector {
    let object = serde_json::to_value(written).unwrap_or_default();
    LabelSelector::from_object(&object).unwrap_or_else(|_| LabelSelector::nothing())
}

/// Whether labels are selected.
#[must_use]
pub(crate) fn selects(selector: &LabelSelector, labels: &Labels) -> bool {
    selector.matches(|key| labels.get(key).map(String::as_str))
}

/// Adds `matchLabelKeys` (`operator` `In`) or `mismatchLabelKeys` (`NotIn`) to a selector. Keys that `labels` lacks are
/// skipped.
fn with_keys(
    written: Option<&ApiSelector>,
    keys: &[String],
    operator: &str,
    labels: &Labels,
) -> Option<ApiSelector> {
    let mut written = written.cloned()?;
    let found = keys.iter().filter_map(|key| Some((key, labels.get(key)?)));
    let wanted = found.map(|(key, value)| LabelSelectorRequirement {
        key: key.clone(),
        operator: operator.to_owned(),
        values: Some(vec![value.clone()]),
    });
    let expressions = written.match_expressions.get_or_insert_default();
    expressions.extend(wanted);
    Some(written)
}
