//! The recent changes of one quota's usage.
//!
//! Admission charges a quota before the object is stored, and the informers see the object later still. A recount in
//! between would undo the charge, and let other requests exceed the quota. So usage falls at once only by what objects
//! have given up. Beyond that, a charge stays on top of the count until an object accounts for it, or it expires.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use api::resource_list::{self, ResourceList};
use reconcile::call::text;
use serde_json::Value;

/// How long after its charge an object may still be missing from the informers. A write that has failed blocks its
/// share for as long.
const IN_FLIGHT: Duration = Duration::from_secs(30);

/// How the objects in a quota's scope have changed since the last recount.
#[derive(Debug, Default)]
pub(super) struct Changes {
    pub(super) gained: ResourceList,
    pub(super) freed: ResourceList,
}

impl Changes {
    /// Adds the change of one object's usage.
    pub(super) fn add(&mut self, before: &ResourceList, after: &ResourceList) {
        resource_list::add(&mut self.gained, &excess(after, before));
        resource_list::add(&mut self.freed, &excess(before, after));
    }
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The resource version at which `used` was seen.
    version: u64,
    used: ResourceList,
    /// The increases of `used` that no object accounts for yet, oldest first.
    charges: VecDeque<(Instant, ResourceList)>,
    pub(super) changes: Changes,
}

impl Ledger {
    /// Records a quota unless a later version is known.
    pub(super) fn observe_event(&mut self, quota: &Value, now: Instant) {
        if version(quota) > self.version {
            self.observe(quota, now);
        }
    }

    /// Records a quota that was just read. Its version may be lower, after a restore.
    pub(super) fn observe(&mut self, quota: &Value, now: Instant) {
        let used = resource_list::from_json(&quota["status"]["used"]);
        let mut added = resource_list::mask(&used, |name| self.used.contains_key(name));
        resource_list::saturating_sub(&mut added, &self.used);
        if !added.is_empty() {
            self.charges.push_back((now, added));
        }
        self.version = version(quota);
        self.used = used;
    }

    /// Records the controller's own write, which charges nothing.
    pub(super) fn observe_written(&mut self, quota: &Value) {
        if version(quota) > self.version {
            self.version = version(quota);
            self.used = resource_list::from_json(&quota["status"]["used"]);
        }
    }

    /// Begins a recount: forgets the expired charges, and returns the changes that the count will include.
    pub(super) fn begin_recount(&mut self, now: Instant) -> Changes {
        self.charges
            .retain(|(at, _)| now.duration_since(*at) < IN_FLIGHT);
        std::mem::take(&mut self.changes)
    }

    /// Cancels the oldest charges against what objects have gained. The quota must have been observed after them.
    pub(super) fn settle(&mut self, mut gained: ResourceList) {
        self.charges.retain_mut(|(_, charge)| {
            (*charge, gained) = (excess(charge, &gained), excess(&gained, charge));
            !charge.is_empty()
        });
    }

    /// The usage to write after a recount.
    pub(super) fn usage(&self, counted: &ResourceList, freed: &ResourceList) -> ResourceList {
        let mut possible = counted.clone();
        for (_, charge) in &self.charges {
            resource_list::add(&mut possible, charge);
        }
        let mut held = resource_list::mask(&self.used, |name| counted.contains_key(name));
        resource_list::saturating_sub(&mut held, freed);
        for (name, amount) in &mut held {
            if *amount > possible[name] {
                *amount = possible[name].clone();
            }
        }
        let mut usage = counted.clone();
        resource_list::max(&mut usage, &held);
        usage
    }
}

fn version(quota: &Value) -> u64 {
    text(quota, "/metadata/resourceVersion")
        .parse()
        .unwrap_or(0)
}

fn excess(list: &ResourceList, over: &ResourceList) -> ResourceList {
    let mut excess = list.clone();
    resource_list::saturating_sub(&mut excess, over);
    excess
}
