//! Controller ownerReferences: finding and building them.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::Resource;
use reconcile::informer::Key;

use crate::object::{Kind, Metadata, Object};

/// The ownerReference of an object's controller.
pub(crate) fn controller<'a>(metadata: impl Into<Metadata<'a>>) -> Option<&'a OwnerReference> {
    let mut owners = metadata.into().owners.iter();
    owners.find(|owner| owner.controller == Some(true))
}

/// Whether `owner` controls an object.
pub(crate) fn controls(owner: &impl Object, object: &impl Object) -> bool {
    controller(object.metadata()).is_some_and(|found| found.uid == owner.metadata().uid)
}

/// The key of an object's controller, if that is of the kind `O`.
pub(crate) fn controller_key<'a, O: Kind>(metadata: impl Into<Metadata<'a>>) -> Option<Key> {
    let metadata = metadata.into();
    let owner = controller(metadata)?;
    let is_kind = owner.kind == O::kind(&()) && group(&owner.api_version) == O::group(&());
    is_kind.then(|| Key {
        namespace: metadata.namespace.to_owned(),
        name: owner.name.clone(),
    })
}

/// The controller ownerReference for the dependents of `owner`.
pub(crate) fn reference<O: Object>(owner: &O) -> OwnerReference {
    reference_to::<O::Kind>(owner.metadata())
}

/// As [`reference()`], from the owner's kind and metadata.
pub(crate) fn reference_to<O: Resource<DynamicType = ()>>(owner: Metadata<'_>) -> OwnerReference {
    OwnerReference {
        api_version: O::api_version(&()).into_owned(),
        block_owner_deletion: Some(true),
        controller: Some(true),
        kind: O::kind(&()).into_owned(),
        name: owner.name.to_owned(),
        uid: owner.uid.to_owned(),
    }
}

fn group(api_version: &str) -> &str {
    api_version.split_once('/').map_or("", |(group, _)| group)
}
