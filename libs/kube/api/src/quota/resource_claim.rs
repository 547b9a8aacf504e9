//! Quota usage of ResourceClaims: their count, and their devices by DeviceClass.
//!
//! Extended resources that are backed by a DeviceClass are counted in [`super::extended`].

use std::collections::BTreeMap;

use serde_json::Value;

use super::evaluator::count;
use crate::resource_list::ResourceList;
use crate::unstructured::{items, text};

const COUNT: &str = "count/resourceclaims.resource.k8s.io";
/// Follows the name of a DeviceClass.
pub(super) const DEVICES: &str = ".deviceclass.resource.k8s.io/devices";
/// The maximum number of devices that a claim can be allocated, which is what the mode `All` is charged.
const MAX_DEVICES: i64 = 32;

/// Whether ResourceClaims consume the quota resource `name`.
pub(super) fn tracks(name: &str) -> bool {
    name == COUNT || name.ends_with(DEVICES)
}

fn devices(request: &Value) -> (String, i64) {
    let class = text(&request["deviceClassName"]);
    let number = match text(&request["allocationMode"]) {
        "ExactCount" => request["count"].as_i64().unwrap_or(0),
        "All" => MAX_DEVICES,
        _ => 0,
    };
    (format!("{class}{DEVICES}"), number)
}

/// The usage of a ResourceClaim. Of alternative subrequests, the largest of each class counts.
pub(super) fn usage(claim: &Value) -> ResourceList {
    let mut sums: BTreeMap<String, i64> = BTreeMap::new();
    for request in items(&claim["spec"]["devices"]["requests"]).iter() {
        let mut max: BTreeMap<String, i64> = BTreeMap::new();
        let alternatives = items(&request["firstAvailable"]).iter().map(devices);
        for (name, number) in alternatives {
            let found = max.entry(name).or_default();
            *found = number.max(*found);
        }
        max.retain(|_, number| *number > 0);
        if items(&request["firstAvailable"]).is_empty() && request["exactly"].is_object() {
            max.extend([devices(&request["exactly"])]);
        }
        for (name, number) in max {
            let sum = sums.entry(name).or_default();
            *sum = sum.saturating_add(number);
        }
    }
    let sums = sums.into_iter();
    let mut used: ResourceList = sums
        .map(|(name, sum)| (name, count(usize::try_from(sum).unwrap_or(0))))
        .collect();
    used.insert(COUNT.to_owned(), count(1));
    used
}
