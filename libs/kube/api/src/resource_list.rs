//! `ResourceList`: quantities by resource name, as in requests, limits, allocatable and quotas.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde_json::Value;

use crate::quantity::Quantity;
use crate::unstructured::map;

/// Quantities by resource name.
pub type ResourceList = BTreeMap<String, Quantity>;

/// Parses a JSON string or number as a quantity.
#[must_use]
pub fn quantity(value: &Value) -> Option<Quantity> {
    match value {
        Value::String(text) => Quantity::parse(text).ok(),
        Value::Number(number) => Quantity::parse(&number.to_string()).ok(),
        _ => None,
    }
}

/// Parses a JSON object of quantities. An invalid quantity counts as zero, anything but an object as empty.
#[must_use]
pub fn from_json(list: &Value) -> ResourceList {
    map(list)
        .map(|(name, value)| (name.clone(), quantity(value).unwrap_or_default()))
        .collect()
}

/// Formats a list as a JSON object.
#[must_use]
pub fn to_json(list: &ResourceList) -> Value {
    let entries = list.iter();
    Value::Object(
        entries
            .map(|(name, it)| (name.clone(), it.to_string().into()))
            .collect(),
    )
}

/// Whether two JSON objects hold the same quantities, in whatever notation.
#[must_use]
pub fn equal(a: &Value, b: &Value) -> bool {
    from_json(a) == from_json(b)
}

/// Adds `other` to `list`, resource by resource.
pub fn add(list: &mut ResourceList, other: &ResourceList) {
    for (name, quantity) in other {
        match list.get_mut(name) {
            Some(sum) => sum.add(quantity),
            None => drop(list.insert(name.clone(), quantity.clone())),
        }
    }
}

/// Subtracts `other` from `list`, and removes the resources of which nothing is left.
pub fn saturating_sub(list: &mut ResourceList, other: &ResourceList) {
    list.retain(|name, quantity| {
        if let Some(less) = other.get(name) {
            quantity.sub(less);
        }
        quantity.sign().is_gt()
    });
}

/// Sets each resource in `list` to the maximum of both lists.
pub fn max(list: &mut ResourceList, other: &ResourceList) {
    for (name, quantity) in other {
        if list.get(name).is_none_or(|current| quantity > current) {
            list.insert(name.clone(), quantity.clone());
        }
    }
}

/// The entries of `list` whose names `keep` accepts.
#[must_use]
pub fn mask(list: &ResourceList, keep: impl Fn(&str) -> bool) -> ResourceList {
    list.iter()
        .filter(|(name, _)| keep(name))
        .map(|(name, quantity)| (name.clone(), quantity.clone()))
        .collect()
}
