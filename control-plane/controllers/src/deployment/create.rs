//! Builds the new ReplicaSet for a Deployment's current pod template.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet, ReplicaSetSpec};
use kube::ResourceExt;
use kube::core::ObjectMeta;

use super::{bounds, revision, rolling};
use crate::owner;
use crate::template::{self, HASH};

/// The longest name of an object.
const MAX_NAME_LENGTH: usize = 253;

/// The ReplicaSet for the current template. `others` is the sum of the old ReplicaSets' replicas.
pub(super) fn new_set(deployment: &Deployment, others: i32, revision: i64) -> ReplicaSet {
    let spec = deployment.spec.clone();
    let collisions = deployment.status.as_ref().and_then(|it| it.collision_count);
    let mut template = spec.template;
    let hash = template::hash(&template, collisions);
    let labels = template
        .metadata
        .get_or_insert_default()
        .labels
        .get_or_insert_default();
    labels.insert(HASH.to_owned(), hash.clone());
    let mut selector = spec.selector;
    let selected: &mut BTreeMap<_, _> = selector.match_labels.get_or_insert_default();
    selected.insert(HASH.to_owned(), hash.clone());
    let mut name = deployment.name_any();
    name.truncate(MAX_NAME_LENGTH - 1 - hash.len());
    let set = ReplicaSet {
        metadata: ObjectMeta {
            name: Some(format!("{name}-{hash}")),
            namespace: deployment.namespace(),
            labels: Some(labels.clone()),
            owner_references: Some(vec![owner::reference(deployment)]),
            ..ObjectMeta::default()
        },
        spec: ReplicaSetSpec {
            min_ready_seconds: spec.min_ready_seconds,
            replicas: Some(rolling::new_size(deployment, 0, others)),
            selector,
            template: Some(template),
        },
        status: None,
    };
    let mut set = revision::resized(deployment, &set, bounds::size(&set), true).unwrap_or(set);
    set.metadata.annotations = Some(revision::annotations(deployment, &set, revision));
    set
}
