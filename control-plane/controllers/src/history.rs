//! ControllerRevision history: the past pod templates of DaemonSets and StatefulSets, for rollbacks.
//!
//! A revision holds the template as a patch that `kubectl rollout undo` applies. Revisions are matched by template
//! rather than by bytes, so that those written by another controller manager are recognized.
//!
//! Source of the rules: Kubernetes, `pkg/controller/history` and `pkg/controller/daemon/update.go`.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use k8s_openapi::api::apps::v1::ControllerRevision;
use k8s_openapi::api::core::v1::PodTemplateSpec;
use k8s_openapi::apimachinery::pkg::runtime::RawExtension;
use kube::core::ObjectMeta;
use kube::{Client, ResourceExt};
use reconcile::Error;
use serde_json::{Value, json};

use crate::shared_informer::{Grace, Kind, SharedInformer};
use crate::{owner, template};

/// The pod label with the revision: its hash for DaemonSets, its name for StatefulSets.
pub(crate) const HASH: &str = "controller-revision-hash";
/// The hash label of a StatefulSet's revisions. Those of a DaemonSet use [`HASH`].
pub(crate) const OWN_HASH: &str = "controller.kubernetes.io/hash";

/// The current revision of a template, and the older ones, oldest first.
pub(crate) struct History {
    pub(crate) current: Arc<ControllerRevision>,
    pub(crate) old: Vec<Arc<ControllerRevision>>,
}

/// Finds or creates the revision of a template. If its name is taken by another template, the error is `AlreadyExists`
/// and the retry needs a higher `collisions`. `label` is the key of the hash label.
pub(crate) async fn find<O: Kind>(
    client: &Client,
    informer: &SharedInformer<ControllerRevision>,
    owner: &O,
    mut all: Vec<Arc<ControllerRevision>>,
    wanted: &PodTemplateSpec,
    collisions: Option<i32>,
    label: &str,
) -> Result<History, Error> {
    all.sort_by_key(|revision| {
        (
            number(revision),
            revision.creation_timestamp(),
            revision.name_any(),
        )
    });
    let is_current = |revision: &Arc<ControllerRevision>| {
        stored(revision).is_some_and(|stored| template::is_same(&stored, wanted))
    };
    let newest = all.iter().rposition(is_current).map(|at| all.remove(at));
    let next = all
        .last()
        .map_or(0, |revision| number(revision))
        .saturating_add(1);
    let current = match newest {
        None => {
            let new = revision(owner, wanted, collisions, next, label);
            Arc::new(informer.create(client, &new).await?)
        }
        Some(found) if number(&found) < next && !all.is_empty() => {
            let mut changed = ControllerRevision::clone(&found);
            changed.revision = Some(next);
            Arc::new(informer.replace(client, &changed).await?)
        }
        Some(found) => found,
    };
    Ok(History { current, old: all })
}

/// Deletes the oldest revisions beyond `limit`, except those in use.
pub(crate) async fn trim(
    client: &Client,
    informer: &SharedInformer<ControllerRevision>,
    old: Vec<Arc<ControllerRevision>>,
    limit: Option<i32>,
    is_used: impl Fn(&ControllerRevision) -> bool,
) -> Result<(), Error> {
    let limit = usize::try_from(limit.unwrap_or(10)).unwrap_or_default();
    let unused: Vec<_> = old
        .into_iter()
        .filter(|revision| !is_used(revision))
        .collect();
    let surplus = unused.len().saturating_sub(limit);
    for revision in unused.into_iter().take(surplus) {
        match informer.delete(client, &*revision, Grace::Own).await {
            Err(error) if !error.is_not_found() => return Err(error),
            Ok(()) | Err(_) => {}
        }
    }
    Ok(())
}

/// The hash that a revision was made with.
pub(crate) fn hash(revision: &ControllerRevision) -> &str {
    let labels = revision.labels();
    let label = labels.get(HASH).or_else(|| labels.get(OWN_HASH));
    label.map_or("", String::as_str)
}

fn number(revision: &ControllerRevision) -> i64 {
    revision.revision.unwrap_or_default()
}

/// The template that a revision holds.
pub(crate) fn stored(revision: &ControllerRevision) -> Option<PodTemplateSpec> {
    let template = revision.data.0.pointer("/spec/template")?;
    reconcile::decode::from_value(template.clone()).ok()
}

fn revision<O: Kind>(
    owner: &O,
    wanted: &PodTemplateSpec,
    collisions: Option<i32>,
    number: i64,
    label: &str,
) -> ControllerRevision {
    let mut data = json!({"spec": {"template": wanted}});
    data["spec"]["template"]["$patch"] = Value::from("replace");
    let hash = template::hash(wanted, collisions);
    let labels = wanted
        .metadata
        .as_ref()
        .and_then(|metadata| metadata.labels.clone());
    let mut labels = labels.unwrap_or_default();
    labels.insert(label.to_owned(), hash.clone());
    ControllerRevision {
        data: RawExtension(data),
        metadata: ObjectMeta {
            name: Some(format!("{}-{hash}", owner.name_any())),
            namespace: owner.namespace(),
            labels: Some(labels),
            annotations: owner.meta().annotations.clone(),
            owner_references: Some(vec![owner::reference(owner)]),
            ..ObjectMeta::default()
        },
        revision: Some(number),
    }
}
