//! The recent changes of one quota's usage.
//!
//! Admission charges a quota before the object is stored, and the informers see the object later still. A recount in
//! between would undo the charge, and let other requests exceed the quota. So usage falls at once only by what objects
//! have released. Beyond that, charges stay on top of the count until it catches up, or their requests have timed out.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use api::quota::Evaluator;
use api::resource_list::{self, ResourceList};
use jiff::Timestamp;
use reconcile::call::text;
use serde_json::Value;

/// How long after its charge an object may still be missing from the informers: more than the default request timeout.
const IN_FLIGHT: Duration = Duration::from_secs(65);
/// Under steady writes, the charge of a failed one looks like a recent charge. So after this time, which is Kubernetes'
/// resync period, one recount keeps only the charges of the last [`USUAL_DELAY`].
const MAX_SURPLUS_AGE: Duration = Duration::from_secs(300);
const USUAL_DELAY: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The resource version at which `used` was seen.
    version: u64,
    used: ResourceList,
    /// The increases of `used`, oldest first.
    charges: VecDeque<(Instant, ResourceList)>,
    /// Since when each recount has found less than `used`.
    surplus_since: Option<Instant>,
    /// The usage that deleted and changed objects have released since the last recount.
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

    /// Begins a recount: forgets the charges that are counted or lost, and returns what was freed since the last one.
    pub(super) fn begin_recount(&mut self, counted: &ResourceList, now: Instant) -> ResourceList {
        let mut surplus = self.used.clone();
        resource_list::saturating_sub(&mut surplus, &self.freed);
        resource_list::saturating_sub(&mut surplus, counted);
        let since = self.surplus_since.take().unwrap_or(now);
        let max_age = if surplus.is_empty() {
            Duration::ZERO
        } else if now.duration_since(since) >= MAX_SURPLUS_AGE {
            USUAL_DELAY
        } else {
            self.surplus_since = Some(since);
            IN_FLIGHT
        };
        self.charges
            .retain(|(at, _)| now.duration_since(*at) < max_age);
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

/// What an object releases of a quota when it changes to `new`, or is deleted.
pub(super) fn released(
    evaluator: &Evaluator,
    quota: &Value,
    old: &Value,
    new: Option<&Value>,
) -> ResourceList {
    if !evaluator.is_in_scope(quota, old) {
        return ResourceList::new();
    }
    // At that time no pod's grace period has ended.
    let time = Timestamp::UNIX_EPOCH;
    let mut usage = evaluator.usage(old, time);
    if let Some(new) = new
        && evaluator.is_in_scope(quota, new)
    {
        resource_list::saturating_sub(&mut usage, &evaluator.usage(new, time));
    }
    usage
}

fn version(quota: &Value) -> u64 {
    text(quota, "/metadata/resourceVersion")
        .parse()
        .unwrap_or(0)
}
