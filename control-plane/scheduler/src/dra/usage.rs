//! The devices and shares of devices that are in use. They are reference-counted, because an allocation is both assumed
//! and cached while its pod is being bound.

use std::collections::HashMap;

use api::unstructured::text;
use serde_json::Value;

use super::claim::results;
use super::slice::{Device, amounts};
use crate::view::resources::Amounts;

/// By device ID, and by share ID, which is empty for exclusive use.
#[derive(Debug, Default)]
pub(super) struct Usage(HashMap<String, HashMap<String, Share>>);

#[derive(Debug, Default)]
struct Share {
    references: usize,
    capacity: Amounts,
}

impl Usage {
    pub(super) fn add(&mut self, allocation: &Value) {
        for (id, result) in uses(allocation) {
            let shares = self.0.entry(id).or_default();
            let share = shares
                .entry(text(&result["shareID"]).to_owned())
                .or_default();
            share.references += 1;
            share.capacity = amounts(&result["consumedCapacity"]);
        }
    }

    /// Returns whether a device or a share became free.
    pub(super) fn remove(&mut self, allocation: &Value) -> bool {
        let mut has_freed = false;
        for (id, result) in uses(allocation) {
            let Some(shares) = self.0.get_mut(&id) else {
                continue;
            };
            let share_id = text(&result["shareID"]);
            match shares.get_mut(share_id) {
                Some(share) if share.references > 1 => share.references -= 1,
                _ => has_freed |= shares.remove(share_id).is_some(),
            }
            if shares.is_empty() {
                self.0.remove(&id);
            }
        }
        has_freed
    }

    pub(super) fn is_used(&self, device: &Device) -> bool {
        self.0.contains_key(&device.id)
    }

    /// Whether the device is used in a way that excludes others.
    pub(super) fn is_taken(&self, device: &Device) -> bool {
        self.0
            .get(&device.id)
            .is_some_and(|shares| !device.is_shared() || shares.contains_key(""))
    }

    /// The capacity that each user of the device consumes.
    pub(super) fn shares(&self, device: &Device) -> Vec<&Amounts> {
        let shares = self.0.get(&device.id).into_iter().flat_map(HashMap::values);
        shares.map(|share| &share.capacity).collect()
    }
}

/// The results that occupy a device, with its ID. Admin access does not.
fn uses(allocation: &Value) -> impl Iterator<Item = (String, &Value)> {
    let ordinary = results(allocation)
        .iter()
        .filter(|it| it["adminAccess"] != true);
    ordinary.map(|it| {
        (
            ["driver", "pool", "device"]
                .map(|field| text(&it[field]))
                .join("/"),
            it,
        )
    })
}
