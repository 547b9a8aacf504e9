//! Controller ownerReferences, adoption and release: a controller keeps the objects it created, adopts orphans that
//! match its selector, and releases those that no longer match.
//!
//! Source of the rules: Kubernetes, `pkg/controller/controller_ref_manager.go`.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use kube::{Client, Resource, ResourceExt};
use reconcile::Error;
use reconcile::informer::Key;
use serde_json::json;

use crate::shared_informer::{Kind, SharedInformer};

/// The reference to who controls an object.
pub(crate) fn controller(metadata: &ObjectMeta) -> Option<&OwnerReference> {
    let mut owners = metadata.owner_references.iter().flatten();
    owners.find(|owner| owner.controller == Some(true))
}

/// Whether `owner` controls an object.
pub(crate) fn controls<O: Resource, K: Resource>(owner: &O, object: &K) -> bool {
    controller(object.meta()).is_some_and(|found| Some(&found.uid) == owner.meta().uid.as_ref())
}

/// Where the controller of an object is, if it is of the kind `O`.
pub(crate) fn controller_key<O: Resource<DynamicType = ()>>(metadata: &ObjectMeta) -> Option<Key> {
    let owner = controller(metadata)?;
    let is_kind = owner.kind == O::kind(&()) && group(&owner.api_version) == O::group(&());
    is_kind.then(|| Key {
        namespace: metadata.namespace.clone().unwrap_or_default(),
        name: owner.name.clone(),
    })
}

fn group(api_version: &str) -> &str {
    api_version.split_once('/').map_or("", |(group, _)| group)
}

/// The reference by which `owner` controls what it makes.
pub(crate) fn reference<O: Resource<DynamicType = ()>>(owner: &O) -> OwnerReference {
    OwnerReference {
        api_version: O::api_version(&()).into_owned(),
        block_owner_deletion: Some(true),
        controller: Some(true),
        kind: O::kind(&()).into_owned(),
        name: owner.name_any(),
        uid: owner.uid().unwrap_or_default(),
    }
}

/// What becomes of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Claim {
    Keep,
    Adopt,
    Release,
    Ignore,
}

fn claim(owner: &ObjectMeta, object: &ObjectMeta, matches: bool) -> Claim {
    let is_ending = owner.deletion_timestamp.is_some();
    match controller(object) {
        Some(found) if Some(&found.uid) != owner.uid.as_ref() => Claim::Ignore,
        Some(_) if matches => Claim::Keep,
        Some(_) if is_ending => Claim::Ignore,
        Some(_) => Claim::Release,
        None if is_ending || !matches || object.deletion_timestamp.is_some() => Claim::Ignore,
        None => Claim::Adopt,
    }
}

/// Adopts and releases objects as the selector requires, and returns those that `owner` then controls.
///
/// # Errors
///
/// If an adoption or a release failed; all have been attempted.
pub(crate) async fn claim_all<O: Kind, K: Kind>(
    client: &Client,
    owner: &O,
    informer: &SharedInformer<K>,
    objects: Vec<Arc<K>>,
    matches: impl Fn(&K) -> bool,
) -> Result<Vec<Arc<K>>, Error> {
    claim_with_finalizer(client, owner, informer, objects, None, matches).await
}

/// As [`claim_all`]; an adopted object gets `finalizer` in the same write.
pub(crate) async fn claim_with_finalizer<O: Kind, K: Kind>(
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
        match claim(owner.meta(), object.meta(), matches(&object)) {
            Claim::Ignore => {}
            Claim::Keep => claimed.push(object),
            Claim::Adopt => {
                if may_adopt.is_none() {
                    may_adopt = Some(is_there(client, owner).await?);
                }
                if may_adopt == Some(false) {
                    continue;
                }
                let mut patch = json!({"metadata": {
                    "uid": object.uid(), "ownerReferences": [reference(owner)],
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
                    "uid": object.uid(),
                    "ownerReferences": [{"$patch": "delete", "uid": owner.uid()}],
                }});
                match informer.patch(client, &*object, &patch).await {
                    Ok(_) => {}
                    // It is gone, or another one has its name: nothing is left to let go of.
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
async fn is_there<O: Kind>(client: &Client, owner: &O) -> Result<bool, Error> {
    let path = O::url_path(&(), owner.meta().namespace.as_deref());
    let path = format!("{path}/{}", owner.name_any());
    match reconcile::call::get(client, &path).await {
        Ok(live) => Ok(!reconcile::call::is_deleting(&live)
            && live["metadata"]["uid"].as_str() == owner.meta().uid.as_deref()),
        Err(error) if error.is_not_found() => Ok(false),
        Err(error) => Err(error),
    }
}
