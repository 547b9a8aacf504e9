//! Validation of the status of Deployments, ReplicaSets, StatefulSets, DaemonSets and ReplicationControllers.

use super::field::Field;
use crate::unstructured::int;

/// The counters of a kind's status, in the order of their errors.
struct Counters {
    not_negative: &'static [&'static str],
    /// Those that cannot exceed `replicas`.
    of_replicas: &'static [&'static str],
    /// How errors name `readyReplicas`, which limits `availableReplicas`.
    ready: &'static str,
}

const REPLICA_SET: Counters = Counters {
    not_negative: &[
        "replicas",
        "fullyLabeledReplicas",
        "readyReplicas",
        "availableReplicas",
        "observedGeneration",
        "terminatingReplicas",
    ],
    of_replicas: &["fullyLabeledReplicas", "readyReplicas", "availableReplicas"],
    ready: "readyReplicas",
};

const DEPLOYMENT: Counters = Counters {
    not_negative: &[
        "observedGeneration",
        "replicas",
        "updatedReplicas",
        "readyReplicas",
        "availableReplicas",
        "unavailableReplicas",
        "terminatingReplicas",
        "collisionCount",
    ],
    of_replicas: &["updatedReplicas", "readyReplicas", "availableReplicas"],
    ready: "readyReplicas",
};

const STATEFUL_SET: Counters = Counters {
    not_negative: &[
        "replicas",
        "readyReplicas",
        "currentReplicas",
        "updatedReplicas",
        "availableReplicas",
        "observedGeneration",
        "collisionCount",
    ],
    of_replicas: &[
        "readyReplicas",
        "currentReplicas",
        "updatedReplicas",
        "availableReplicas",
    ],
    ready: "status.readyReplicas",
};

const DAEMON_SET: Counters = Counters {
    not_negative: &[
        "currentNumberScheduled",
        "numberMisscheduled",
        "desiredNumberScheduled",
        "numberReady",
        "observedGeneration",
        "updatedNumberScheduled",
        "numberAvailable",
        "numberUnavailable",
        "collisionCount",
    ],
    of_replicas: &[],
    ready: "",
};

pub(super) fn check(kind: &str, workload: &Field<'_>) {
    let counters = match kind {
        "Deployment" => DEPLOYMENT,
        "StatefulSet" => STATEFUL_SET,
        "DaemonSet" => DAEMON_SET,
        _ => REPLICA_SET,
    };
    let status = workload.get("status");
    for name in counters.not_negative {
        status.get(name).not_negative();
    }
    let at_most = |name: &str, limit: &str, label: &str| {
        if status.get(name).int() > status.get(limit).int() {
            status
                .get(name)
                .invalid_int(format!("cannot be greater than {label}"));
        }
    };
    for name in counters.of_replicas {
        at_most(name, "replicas", "status.replicas");
    }
    at_most("availableReplicas", "readyReplicas", counters.ready);
    let collisions = status.get("collisionCount");
    if !collisions.old.is_null() && (!collisions.is_set() || collisions.int() < int(collisions.old))
    {
        collisions.invalid_int("cannot be decremented");
    }
}
