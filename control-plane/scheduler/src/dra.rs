//! Dynamic resource allocation (DRA): the cache of `resource.k8s.io` objects, and the choice of devices. No I/O.
//!
//! ```text
//! demand (of a pod) ─▶ attempt (one scheduling cycle) ─▶ allocator (one node) ─▶ Reservation ─▶ act::claims
//! ```
//!
//! Invariant: a device counts as in use from the cycle that chooses it. Its [`Reservation`] is released only once the
//! cache shows what the binding cycle has written.
//!
//! Source of the rules: Kubernetes, `pkg/scheduler/framework/plugins/dynamicresources`.

mod allocator;
mod attempt;
mod budget;
mod claim;
mod demand;
mod pools;
mod slice;
mod usage;

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use api::unstructured::text;
use parking_lot::Mutex;
use reconcile::informer::Key;
use serde_json::Value;

pub(crate) use attempt::{Attempt, Reservation};
pub(crate) use budget::Throttle;
pub(crate) use claim::{Claim, EXTENDED_ANNOTATION, results};
pub(crate) use demand::Demand;
pub(crate) use slice::Slice;

/// The name of the scheduling plugin.
pub(crate) const PLUGIN: &str = "DynamicResources";
/// The path of the API group.
pub(crate) const API: &str = "/apis/resource.k8s.io/v1";
/// With this prefix, the name of every DeviceClass is an extended resource.
const IMPLICIT_PREFIX: &str = "deviceclass.resource.kubernetes.io/";

/// Whether the cache is complete. Nothing is allocated until it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Status {
    #[default]
    Starting,
    Unavailable(String),
    Synced,
}

/// The cached DRA objects, and the allocations that are being written.
#[derive(Debug, Default)]
pub(crate) struct Devices {
    pub(crate) status: Status,
    /// DeviceClasses, by name.
    pub(crate) classes: HashMap<String, Arc<Value>>,
    /// DeviceTaintRules, by name.
    pub(crate) taint_rules: HashMap<String, Arc<Value>>,
    pub(crate) pools: pools::Pools,
    /// Of pending pods, by UID.
    pub(crate) demands: HashMap<Arc<str>, Arc<Demand>>,
    /// The state of the running cycle, whose plugins have only a shared reference.
    pub(crate) attempt: Mutex<Attempt>,
    /// The claim to deallocate so that a pod can be scheduled, by the pod's UID.
    pub(crate) obstacles: HashMap<Arc<str>, Arc<Claim>>,
    claims: HashMap<Key, Arc<Claim>>,
    /// The claims for extended resources, after the UID of their pod.
    extended: BTreeSet<(String, Key)>,
    /// By pod UID.
    reservations: HashMap<Arc<str>, Arc<Reservation>>,
    /// How many reservations have each claim.
    in_flight: HashMap<Key, usize>,
    usage: usage::Usage,
}

impl Devices {
    pub(crate) fn claim(&self, key: &Key) -> Option<&Arc<Claim>> {
        self.claims.get(key)
    }

    /// Adds, updates or removes a claim. Returns whether that frees a device.
    pub(crate) fn set_claim(&mut self, key: &Key, claim: Option<Arc<Claim>>) -> bool {
        let old = self.claims.remove(key);
        if let Some(old) = &old {
            self.extended.remove(&(old.owner.clone(), key.clone()));
        }
        if let Some(claim) = claim {
            self.usage.add(claim.allocation());
            if claim.is_extended {
                self.extended.insert((claim.owner.clone(), key.clone()));
            }
            self.claims.insert(key.clone(), claim);
        }
        old.is_some_and(|old| self.usage.remove(old.allocation()))
    }

    pub(crate) fn reservation(&self, pod: &str) -> Option<Arc<Reservation>> {
        self.reservations.get(pod).cloned()
    }

    /// Reserve: assumes a pod's allocations.
    pub(crate) fn reserve(&mut self, pod: &Arc<str>, reservation: Arc<Reservation>) {
        self.release(pod);
        for reserved in &reservation.claims {
            self.usage.add(reserved.allocation());
            *self
                .in_flight
                .entry(reserved.claim.key.clone())
                .or_default() += 1;
        }
        self.reservations.insert(pod.clone(), reservation);
    }

    /// Undoes [`Devices::reserve`]. Returns whether that frees a device.
    pub(crate) fn release(&mut self, pod: &str) -> bool {
        let Some(reservation) = self.reservations.remove(pod) else {
            return false;
        };
        let mut has_freed = false;
        for reserved in &reservation.claims {
            has_freed |= self.usage.remove(reserved.allocation());
            if let Some((key, count @ 2..)) = self.in_flight.remove_entry(&reserved.claim.key) {
                self.in_flight.insert(key, count - 1);
            }
        }
        has_freed
    }

    /// Whether the pod gets an extended resource from a DeviceClass on nodes that do not advertise it.
    pub(crate) fn provides(&self, pod: &str, resource: &str) -> bool {
        self.demands.contains_key(pod) && self.class_for(resource).is_some()
    }

    /// Whether a DeviceClass provides any of the pod's extended resources.
    pub(crate) fn provides_any(&self, pod: &str) -> bool {
        let demand = self.demands.get(pod);
        demand.is_some_and(|it| it.extended.keys().any(|it| self.class_for(it).is_some()))
    }

    /// The name of the class behind an extended resource: the newest, and of those the first by name.
    fn class_for(&self, resource: &str) -> Option<&str> {
        if self.status != Status::Synced {
            return None;
        }
        let found = match resource.strip_prefix(IMPLICIT_PREFIX) {
            Some(name) => self.classes.get_key_value(name),
            None => self
                .classes
                .iter()
                .filter(|(_, class)| class["spec"]["extendedResourceName"] == resource)
                .max_by_key(|&(name, class)| {
                    (text(&class["metadata"]["creationTimestamp"]), Reverse(name))
                }),
        };
        found.map(|(name, _)| name.as_str())
    }
}
