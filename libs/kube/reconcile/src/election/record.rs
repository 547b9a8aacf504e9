//! The leader election record in a Lease, and the decision to acquire, renew or wait, without I/O.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::integer;
use crate::call::text;

/// The last observed change of a Lease.
#[derive(Clone, Debug, Default)]
pub(super) struct Observed {
    spec: Value,
    at: Option<Instant>,
}

impl Observed {
    /// Records the time if the Lease has changed.
    pub(super) fn observe(&mut self, lease: &Value, now: Instant) {
        let spec = lease.get("spec").cloned().unwrap_or_default();
        if self.at.is_none() || self.spec != spec {
            self.spec = spec;
            self.at = Some(now);
        }
    }

    /// Whether `identity` is the last observed holder.
    pub(super) fn is_held_by(&self, identity: &str) -> bool {
        text(&self.spec, "/holderIdentity") == identity
    }

    /// Whether no renewal was observed within the Lease's duration.
    fn has_expired(&self, now: Instant) -> bool {
        let seconds = u64::try_from(integer(&self.spec, "/leaseDurationSeconds")).unwrap_or(0);
        self.at
            .is_none_or(|at| now.saturating_duration_since(at) >= Duration::from_secs(seconds))
    }
}

/// The candidate's identity and Lease parameters.
#[derive(Clone, Copy, Debug)]
pub(super) struct Terms<'a> {
    pub(super) name: &'a str,
    pub(super) namespace: &'a str,
    pub(super) identity: &'a str,
    pub(super) lease_duration: Duration,
}

/// The request that acquires or renews the Lease, if any.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Decision {
    /// None: another candidate holds the Lease.
    Wait,
    /// Create this Lease object.
    Create(Value),
    /// Update the Lease to this; it conflicts if another candidate was first.
    Update(Value),
}

/// Decides from the current Lease and the observed one. `time` is the current time in a Lease's format.
pub(super) fn decide(
    terms: &Terms<'_>,
    live: Option<Value>,
    observed: &Observed,
    now: Instant,
    time: &str,
) -> Decision {
    let seconds = terms.lease_duration.as_secs();
    let Some(mut lease) = live else {
        return Decision::Create(json!({
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {"name": terms.name, "namespace": terms.namespace},
            "spec": {
                "holderIdentity": terms.identity,
                "leaseDurationSeconds": seconds,
                "acquireTime": time,
                "renewTime": time,
                "leaseTransitions": 0,
            },
        }));
    };
    let holder = text(&lease, "/spec/holderIdentity");
    let is_own = holder == terms.identity;
    if !is_own && !holder.is_empty() && !observed.has_expired(now) {
        return Decision::Wait;
    }
    if !lease["spec"].is_object() {
        lease["spec"] = json!({});
    }
    if !is_own {
        let transitions = integer(&lease, "/spec/leaseTransitions");
        lease["spec"]["leaseTransitions"] = transitions.saturating_add(1).into();
        lease["spec"]["acquireTime"] = time.into();
    }
    lease["spec"]["holderIdentity"] = terms.identity.into();
    lease["spec"]["leaseDurationSeconds"] = seconds.into();
    lease["spec"]["renewTime"] = time.into();
    Decision::Update(lease)
}

/// Clears the holder and sets the duration to one second, as client-go does on release.
pub(super) fn give_up(lease: &mut Value, time: &str) {
    lease["spec"]["holderIdentity"] = "".into();
    lease["spec"]["leaseDurationSeconds"] = 1.into();
    lease["spec"]["renewTime"] = time.into();
    lease["spec"]["acquireTime"] = time.into();
}
