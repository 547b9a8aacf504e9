//! The adapter that lets one controller reconcile both ReplicaSets and ReplicationControllers.

use k8s_openapi::api::apps::v1::{
    ReplicaSet, ReplicaSetCondition, ReplicaSetSpec, ReplicaSetStatus,
};
use k8s_openapi::api::core::v1::{
    ReplicationController, ReplicationControllerCondition, ReplicationControllerStatus,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;

use crate::shared_informer::Kind;

/// A kind that runs a number of identical pods. It is reconciled as a `ReplicaSet`.
pub(crate) trait Replicated: Kind {
    /// The controller's name.
    const LOOP: &'static str;
    /// The name of the work queue in metrics.
    const QUEUE: &'static str = Self::LOOP;
    /// The source component of its Events.
    const SOURCE: &'static str;
    /// Whether the status has `terminatingReplicas`.
    const TELLS_TERMINATING: bool;

    /// The object as a `ReplicaSet`.
    fn as_set(&self) -> ReplicaSet;
    /// The selector of its pods.
    fn label_selector(&self) -> LabelSelector {
        self.as_set().spec.selector
    }
    /// The object with another status.
    #[must_use]
    fn with_status(&self, status: ReplicaSetStatus) -> Self;
}

impl Replicated for ReplicaSet {
    const LOOP: &'static str = "replicaset-controller";
    const QUEUE: &'static str = "replicaset";
    const SOURCE: &'static str = "replicaset-controller";
    const TELLS_TERMINATING: bool = true;

    fn as_set(&self) -> ReplicaSet {
        self.clone()
    }

    fn label_selector(&self) -> LabelSelector {
        self.spec.selector.clone()
    }

    fn with_status(&self, status: ReplicaSetStatus) -> Self {
        let status = Some(status);
        Self {
            status,
            ..self.clone()
        }
    }
}

impl Replicated for ReplicationController {
    const LOOP: &'static str = "replicationcontroller-controller";
    const QUEUE: &'static str = "replicationmanager";
    const SOURCE: &'static str = "replication-controller";
    const TELLS_TERMINATING: bool = false;

    fn as_set(&self) -> ReplicaSet {
        let spec = self.spec.clone().unwrap_or_default();
        let status = self.status.clone().map(|status| ReplicaSetStatus {
            available_replicas: status.available_replicas,
            conditions: status
                .conditions
                .map(|all| all.into_iter().map(to_set).collect()),
            fully_labeled_replicas: status.fully_labeled_replicas,
            observed_generation: status.observed_generation,
            ready_replicas: status.ready_replicas,
            replicas: status.replicas,
            terminating_replicas: None,
        });
        ReplicaSet {
            metadata: self.metadata.clone(),
            spec: ReplicaSetSpec {
                min_ready_seconds: spec.min_ready_seconds,
                replicas: spec.replicas,
                selector: LabelSelector {
                    match_labels: spec.selector,
                    match_expressions: None,
                },
                template: spec.template,
            },
            status,
        }
    }

    fn with_status(&self, status: ReplicaSetStatus) -> Self {
        let conditions = status.conditions;
        Self {
            status: Some(ReplicationControllerStatus {
                available_replicas: status.available_replicas,
                conditions: conditions.map(|all| all.into_iter().map(from_set).collect()),
                fully_labeled_replicas: status.fully_labeled_replicas,
                observed_generation: status.observed_generation,
                ready_replicas: status.ready_replicas,
                replicas: status.replicas,
            }),
            ..self.clone()
        }
    }
}

fn to_set(condition: ReplicationControllerCondition) -> ReplicaSetCondition {
    ReplicaSetCondition {
        last_transition_time: condition.last_transition_time,
        message: condition.message,
        reason: condition.reason,
        status: Some(condition.status),
        type_: Some(condition.type_),
    }
}

fn from_set(condition: ReplicaSetCondition) -> ReplicationControllerCondition {
    ReplicationControllerCondition {
        last_transition_time: condition.last_transition_time,
        message: condition.message,
        reason: condition.reason,
        status: condition.status.unwrap_or_default(),
        type_: condition.type_.unwrap_or_default(),
    }
}
