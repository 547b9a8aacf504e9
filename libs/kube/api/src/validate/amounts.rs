//! Validation of resource names and quantities in containers, quotas and volumes (`core/helper`).

use serde_json::Value;

use super::meta::invalid_each;
use super::name;
use crate::quantity::Quantity;
use crate::status::field::{Error, Path};
use crate::unstructured::text;

const HUGE: &str = "hugepages-";
/// The unprefixed quota resources that are object counts.
const COUNTED: [&str; 9] = [
    "pods",
    "resourcequotas",
    "services",
    "replicationcontrollers",
    "secrets",
    "configmaps",
    "persistentvolumeclaims",
    "services.nodeports",
    "services.loadbalancers",
];
/// The other unprefixed resources, besides [`COUNTED`].
const STANDARD: [&str; 11] = [
    "cpu",
    "memory",
    "ephemeral-storage",
    "requests.cpu",
    "requests.memory",
    "requests.ephemeral-storage",
    "limits.cpu",
    "limits.memory",
    "limits.ephemeral-storage",
    "storage",
    "requests.storage",
];

/// Thousandths saturate above about 9P, where they say nothing about a fraction.
pub(super) fn is_fractional(amount: &Quantity) -> bool {
    let thousandths = amount.milli_value();
    thousandths % 1000 != 0 && thousandths != i64::MAX
}

/// Parses a quantity.
pub(super) fn amount(value: &Value) -> Quantity {
    let parsed = value.as_str().and_then(|text| Quantity::parse(text).ok());
    parsed.unwrap_or_default()
}

/// Whether this is a `hugepages-<size>` resource.
pub(super) fn is_huge(name: &str) -> bool {
    name.starts_with(HUGE)
}

/// Kubernetes' own resources.
pub(super) fn is_native(name: &str) -> bool {
    !name.contains('/') || name.contains("kubernetes.io/")
}

/// Whether containers may request less than their limit.
pub(super) fn may_overcommit(name: &str) -> bool {
    is_native(name) && !is_huge(name)
}

fn is_extended(resource: &str) -> bool {
    !is_native(resource)
        && !resource.starts_with("requests.")
        && name::qualified(&format!("requests.{resource}")).is_empty()
}

/// Whether this is a standard quota resource.
pub(super) fn is_quota(name: &str) -> bool {
    let is_known = COUNTED.contains(&name) || STANDARD.contains(&name) && name != "storage";
    is_known || is_huge(name) || name.starts_with("requests.hugepages-")
}

/// Validates a resource name: a standard one, or one with a domain prefix.
pub(super) fn resource(value: &str, path: &Path<'_>) -> Vec<Error> {
    let mut problems = invalid_each(name::qualified(value), path, value);
    if problems.is_empty() && !value.contains('/') && value != "storage" && !is_quota(value) {
        let detail = "must be a standard resource type or fully qualified";
        problems.push(Error::invalid(path, value, detail));
    }
    problems
}

/// The name of a resource that containers request.
pub(super) fn of_container(value: &str, path: &Path<'_>) -> Vec<Error> {
    let mut problems = resource(value, path);
    if !value.contains('/') {
        if !matches!(value, "cpu" | "memory" | "ephemeral-storage") && !is_huge(value) {
            let detail = "must be a standard resource for containers";
            problems.push(Error::invalid(path, value, detail));
        }
    } else if !is_native(value) && !is_extended(value) {
        let detail = "doesn't follow extended resource name standard";
        problems.push(Error::invalid(path, value, detail));
    }
    problems
}

/// Validates a resource quantity: non-negative, and an integer for counted resources.
pub(super) fn resource_quantity(
    resource: &str,
    value: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let amount = amount(value);
    if amount.sign().is_lt() {
        let detail = "must be greater than or equal to 0";
        errors.push(Error::invalid(path, text(value), detail));
    }
    let is_counted = COUNTED.contains(&resource) || is_extended(resource);
    if is_counted && is_fractional(&amount) {
        errors.push(Error::invalid(path, text(value), "must be an integer"));
    }
}

/// Requires a quantity above zero.
pub(super) fn positive(value: &Value, path: &Path<'_>) -> Option<Error> {
    let detail = "must be greater than zero";
    (!amount(value).sign().is_gt()).then(|| Error::invalid(path, text(value), detail))
}

/// Whether a quantity of huge pages is a multiple of the page size.
pub(super) fn is_divisible(resource: &str, value: &Value) -> bool {
    let size = resource.strip_prefix(HUGE).unwrap_or_default();
    let Ok(size) = Quantity::parse(size) else {
        return false;
    };
    size.sign().is_gt()
        && size.milli_value() % 1000 == 0
        && amount(value).value() % size.value() == 0
}
