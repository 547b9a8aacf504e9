//! `OwnerReferencesPermissionEnforcement` admission plugin: changing an object's owners needs the permission to delete
//! it, and blocking an owner's deletion needs the permission to update the owner's finalizers.

use std::collections::HashSet;

use api::schema::Gvk;
use api::unstructured::{items, text};
use futures::future::BoxFuture;
use serde_json::Value;

use crate::admission::dynamic::{Attributes, DynamicPlugin, Scope};
use crate::admission::request::Operation;
use crate::authz;
use crate::cache::Cache;
use crate::fault::Result;

pub(in crate::admission) const NAME: &str = "OwnerReferencesPermissionEnforcement";

#[derive(Clone, Copy, Debug)]
pub(in crate::admission) struct OwnerReferences;

impl DynamicPlugin for OwnerReferences {
    fn is_configured(&self, _: &Cache) -> bool {
        true
    }

    /// An update of a pod's status cannot change its owners.
    fn applies(&self, _: &Cache, scope: Scope<'_>) -> bool {
        let is_pod_status = (
            &*scope.resource.group,
            &*scope.resource.plural,
            scope.subresource,
        ) == ("", "pods", "status");
        matches!(scope.operation, Operation::Create | Operation::Update) && !is_pod_status
    }

    fn validate<'a>(
        &'a self,
        attributes: &'a Attributes<'a>,
        object: &'a Value,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            check(attributes, object)
                .await
                .map_err(|reason| attributes.forbidden(object, reason))
        })
    }
}

async fn check(request: &Attributes<'_>, object: &Value) -> std::result::Result<(), String> {
    let [new, old] =
        [object, request.old].map(|object| items(&object["metadata"]["ownerReferences"]));
    if new == old {
        return Ok(());
    }
    let (user, resource) = (request.user, request.resource);
    if request.operation == Operation::Update {
        let delete = authz::Attributes {
            version: &resource.version,
            subresource: request.subresource,
            namespace: request.namespace,
            name: request.name,
            ..authz::Attributes::of_resource(user, "delete", &resource.group, &resource.plural)
        };
        require(
            request,
            &delete,
            "cannot set an ownerRef on a resource you can't delete",
        )
        .await?;
    }
    let blocks = |owner: &Value| owner["blockOwnerDeletion"] == true;
    let blocking = old.iter().filter(|owner| blocks(owner));
    let already_blocked: HashSet<&str> = blocking.map(|owner| text(&owner["uid"])).collect();
    for owner in new {
        if !blocks(owner) || already_blocked.contains(text(&owner["uid"])) {
            continue;
        }
        let (api_version, kind) = (text(&owner["apiVersion"]), text(&owner["kind"]));
        let Gvk { group, version, .. } = Gvk::parse(api_version, kind);
        let found = request.served.registry.kind(&group, &version, kind);
        // An owner of an unknown kind needs the permission for all kinds.
        let (finalizers, failure) = match found {
            Some(found) => (
                authz::Attributes {
                    version: &version,
                    namespace: if found.namespaced { request.namespace } else { "" },
                    name: text(&owner["name"]),
                    ..authz::Attributes::of_resource(user, "update", &group, &found.plural)
                },
                "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on".to_owned(),
            ),
            None => (
                authz::Attributes::of_resource(user, "update", "*", "*"),
                format!("cannot set blockOwnerDeletion in this case because cannot find RESTMapping for APIVersion {api_version} Kind {kind}"),
            ),
        };
        require(
            request,
            &authz::Attributes {
                subresource: "finalizers",
                ..finalizers
            },
            &failure,
        )
        .await?;
    }
    Ok(())
}

async fn require(
    request: &Attributes<'_>,
    attributes: &authz::Attributes<'_>,
    failure: &str,
) -> std::result::Result<(), String> {
    let verdict = request.auth.decide(attributes, &[]).await;
    if verdict.decision.is_allowed() {
        return Ok(());
    }
    let error = verdict.error.as_deref().unwrap_or("<nil>");
    Err(format!("{failure}: {}, {error}", verdict.decision.reason()))
}
