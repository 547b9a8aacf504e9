//! Adoption and release: a controller keeps the objects it created, adopts orphans that
//! match its selector, and releases those that no longer match.
//!
//! Source of the rules: Kubernetes, `pkg/controller/controller_ref_manager.go`.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use kube::{Client, ResourceExt};
use reconcile::Error;
use serde_json::json;

use crate::object::{Metadata, Object};
use crate::owner::{controller, reference};
use crate::selector::Selector;
use crate::shared_informer::{Change, Kind, SharedInformer};

/// What an owner does with an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Claim {
    Keep,
    Adopt,
    Release,
    Ignore,
}

fn claim(owner: Metadata<'_>, object: Metadata<'_>, matches: bool) -> Claim {
    match controller(object) {
        Some(found) if found.uid != owner.uid => Claim::Ignore,
        Some(_) if matches => Claim::Keep,
        Some(_) if owner.is_deleting => Claim::Ignore,
        Some(_) => Claim::Release,
        None if owner.is_deleting || !matches || object.is_deleting => Claim::Ignore,
        None => Claim::Adopt,
    }
}

/// The object of a change, if it has become an orphan or is one with new labels. Only then is it worth comparing with all
/// selectors of its namespace.
pub(crate) fn new_orphan<K: Object>(change: &Change<K>) -> Option<&K> {
    let is_adoptable = |it: &&K| controller(it.metadata()).is_none() && !it.metadata().is_deleting;
    let new = change.new.as_deref().filter(is_adoptable)?;
    let old = change.old.as_deref().filter(is_adoptable);
    old.is_none_or(|old| old.metadata().labels != new.metadata().labels)
        .then_some(new)
}

/// Adopts and releases objects as the selector requires, and returns those that `owner` then controls.
///
/// # Errors
///
/// If an adoption or a release failed; all have been attempted.
pub(crate) async fn claim_all<O: Kind, K: Object>(
    client: &Client,
    owner: &O,
    informer: &SharedInformer<K>,
    objects: Vec<Arc<K>>,
    matches: impl Fn(&K) -> bool,
) -> Result<Vec<Arc<K>>, Error> {
    claim_with_finalizer(client, owner, informer, objects, None, matches).await
}

/// As [`claim_all`], for all cached objects that `owner` controls or `selector` matches.
pub(crate) async fn claim_selected<O: Kind, K: Object>(
    client: &Client,
    owner: &O,
    informer: &SharedInformer<K>,
    selector: &Selector,
) -> Result<Vec<Arc<K>>, Error> {
    let uid = owner.meta().uid.as_deref();
    let objects = informer.claimable_by(owner.metadata().namespace, uid, selector);
    let matches = |object: &K| selector.matches(object);
    claim_all(client, owner, informer, objects, matches).await
}

/// As [`claim_all`]; an adopted object gets `finalizer` in the same write.
pub(crate) async fn claim_with_finalizer<O: Kind, K: Object>(
    client: &Client,
    owner: &O,
    informer: &SharedInformer<K>,
    objects: Vec<Arc<K>>,
    finalizer: Option<&str>,
    matches: impl Fn(&K) -> bool,
) -> Result<Vec<Arc<K>>, Error> {
    let mut claimed = Vec::new();
    let mut failed = None;
    let mut may_adopt = None;
    for object in objects {
        match claim(owner.metadata(), object.metadata(), matches(&object)) {
            Claim::Ignore => {}
            Claim::Keep => claimed.push(object),
            Claim::Adopt => {
                if may_adopt.is_none() {
                    may_adopt = Some(can_adopt(client, owner).await?);
                }
                if may_adopt == Some(false) {
                    continue;
                }
                let mut patch = json!({"metadata": {
                    "uid": object.metadata().uid, "ownerReferences": [reference(owner)],
                }});
                if let Some(finalizer) = finalizer {
                    patch["metadata"]["finalizers"] = json!([finalizer]);
                }
                match informer.patch(client, &*object, &patch).await {
                    Ok(adopted) => claimed.push(Arc::new(adopted)),
                    Err(error) if error.is_not_found() => {}
                    Err(error) => failed = Some(error),
                }
            }
            Claim::Release => {
                let patch = json!({"metadata": {
                    "uid": object.metadata().uid,
                    "ownerReferences": [{"$patch": "delete", "uid": owner.uid()}],
                }});
                match informer.patch(client, &*object, &patch).await {
                    Ok(_) => {}
                    // It was deleted or recreated, so there is nothing to release.
                    Err(error) if error.is_not_found() || error.code() == Some(422) => {}
                    Err(error) => failed = Some(error),
                }
            }
        }
    }
    failed.map_or(Ok(claimed), Err)
}

/// Whether a live read, rather than the cache, shows that the owner exists and is not being deleted: an owner that is
/// being deleted would never release what it adopts.
async fn can_adopt<O: Kind>(client: &Client, owner: &O) -> Result<bool, Error> {
    let path = O::url_path(&(), owner.meta().namespace.as_deref());
    let path = format!("{path}/{}", owner.name_any());
    match reconcile::call::get(client, &path).await {
        Ok(live) => Ok(!reconcile::call::is_deleting(&live)
            && live["metadata"]["uid"].as_str() == owner.meta().uid.as_deref()),
        Err(error) if error.is_not_found() => Ok(false),
        Err(error) => Err(error),
    }
}
