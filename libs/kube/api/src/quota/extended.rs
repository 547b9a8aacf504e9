//! Quota usage of the extended resources that DeviceClasses back.
//!
//! A device counts under both resource names of its class, however it was requested, so that a claim cannot bypass a
//! quota on pods' requests. The claim that the scheduler creates for such requests adds only what its pod is not
//! charged for.

use std::borrow::Borrow;
use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::Value;

use super::pod::{self, DEVICE_CLASS};
use super::resource_claim::{self, DEVICES};
use crate::resource_list::{self, ResourceList};
use crate::unstructured::{items, text};

/// Whether the quota resource `name` is the request of an extended resource.
#[must_use]
pub fn tracks(name: &str) -> bool {
    name.strip_prefix("requests.")
        .is_some_and(|rest| pod::is_third_party(name) || rest.starts_with(DEVICE_CLASS))
}

/// The name of the pod for whose extended resources a ResourceClaim was created.
#[must_use]
pub fn pod_name(claim: &Value) -> Option<&str> {
    let metadata = &claim["metadata"];
    let owner = items(&metadata["ownerReferences"])
        .iter()
        .find(|it| it["controller"] == true)?;
    let is_marked =
        metadata["annotations"]["resource.kubernetes.io/extended-resource-claim"] == "true";
    (is_marked && owner["apiVersion"] == "v1" && owner["kind"] == "Pod")
        .then(|| text(&owner["name"]))
}

/// What ResourceClaims of one namespace use beyond their pods. DeviceClasses and pods are looked up by name.
pub fn usage<'a, O: Borrow<Value>>(
    claims: impl IntoIterator<Item = &'a Value>,
    find_class: impl Fn(&str) -> Option<O>,
    find_pod: impl Fn(&str) -> Option<O>,
    now: Timestamp,
) -> ResourceList {
    let mut by_pod: BTreeMap<Option<&str>, ResourceList> = BTreeMap::new();
    for claim in claims {
        resource_list::add(
            by_pod.entry(pod_name(claim)).or_default(),
            &resource_claim::usage(claim),
        );
    }
    let mut total = ResourceList::new();
    for (owner, devices) in by_pod {
        let mut used = ResourceList::new();
        for (name, count) in devices {
            let Some(class) = name.strip_suffix(DEVICES) else {
                continue;
            };
            if let Some(found) = find_class(class)
                && let Some(name) =
                    <O as Borrow<Value>>::borrow(&found)["spec"]["extendedResourceName"].as_str()
            {
                resource_list::add(
                    &mut used,
                    &ResourceList::from([(format!("requests.{name}"), count.clone())]),
                );
            }
            used.insert(format!("requests.{DEVICE_CLASS}{class}"), count);
        }
        if let Some(found) = owner.and_then(&find_pod) {
            resource_list::saturating_sub(&mut used, &pod::usage(found.borrow(), now));
        }
        resource_list::add(&mut total, &used);
    }
    total
}
