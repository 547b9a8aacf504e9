//! The recent changes of one quota's usage.
//!
//! Admission charges a quota before the object is stored, and the informers see the object later still. A recount in
//! between would undo the charge, and let other requests exceed the quota. So usage falls at once only by what deleted
//! objects have used. Beyond that, recent charges stay on top of the count.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use api::resource_list::{self, ResourceList};
use reconcile::call::text;
use serde_json::Value;

/// How long after its charge an object may still be missing from the informers.
const IN_FLIGHT: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The resource version at which `used` was seen.
    version: u64,
    used: ResourceList,
    /// The increases of `used`, oldest first.
    charges: VecDeque<(Instant, ResourceList)>,
    /// The usage of the objects that were deleted since the last recount.
    pub(super) freed: ResourceList,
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

    /// Begins a recount: forgets the charges that it will include, and returns what was freed since the last one.
    pub(super) fn begin_recount(&mut self, now: Instant) -> ResourceList {
        self.charges
            .retain(|(at, _)| now.duration_since(*at) < IN_FLIGHT);
        std::mem::take(&mut self.freed)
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
