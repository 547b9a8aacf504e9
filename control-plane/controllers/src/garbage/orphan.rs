//! Orphan deletion: the garbage collector's updates that remove ownerReferences and finalizers.

#[cfg(test)]
mod tests;

use std::collections::HashSet;

use futures::StreamExt;
use serde_json::{Value, json};

use super::Collector;
use super::graph::Node;
use super::identity::{ORPHAN, Uid};
use reconcile::Error;
use reconcile::call::{self, text};
use reconcile::queue::Next;

/// The dependents of one owner that are patched concurrently.
const CONCURRENCY: usize = 10;

impl Collector {
    /// Removes the ownerReferences to an object from its dependents, and then its `orphan` finalizer.
    pub(super) async fn orphan_one(&self, uid: Uid) -> Next {
        self.complete_graph().await;
        let (node, dependents): (Node, Vec<Node>) = {
            let graph = self.graph.lock();
            let Some(node) = graph.node(&uid) else {
                return Next::Done;
            };
            (node.clone(), graph.dependents(node).cloned().collect())
        };
        match self.orphan(&node, &dependents).await {
            Ok(()) => Next::Done,
            Err(error) => {
                self.failures
                    .warn("orphan dependents", &node.identity, error);
                Next::Retry
            }
        }
    }

    async fn orphan(&self, owner: &Node, dependents: &[Node]) -> Result<(), Error> {
        let gone = std::slice::from_ref(&owner.identity.uid);
        let changes: Vec<_> = dependents
            .iter()
            .map(|dependent| async move {
                let identity = &dependent.identity;
                let path = self.path(dependent)?;
                self.remove_owners(&path, &identity.uid, gone).await
            })
            .collect();
        let changed: Vec<Result<(), Error>> = futures::stream::iter(changes)
            .buffer_unordered(CONCURRENCY)
            .collect()
            .await;
        let failed = changed.into_iter().filter_map(Result::err);
        let errors: Vec<String> = failed.map(|error| error.to_string()).collect();
        if !errors.is_empty() {
            return Err(Error::Several(errors.join(", ")));
        }
        let path = self.path(owner)?;
        self.remove_finalizer(&path, &owner.identity.uid, ORPHAN)
            .await
    }

    fn path(&self, node: &Node) -> Result<String, Error> {
        let identity = &node.identity;
        let resource = self.resource(&identity.api_version, &identity.kind)?;
        Ok(resource.object(&identity.namespace, &identity.name))
    }

    /// Removes ownerReferences from an object, unless it has been recreated.
    pub(super) async fn remove_owners(
        &self,
        path: &str,
        uid: &str,
        gone: &[Uid],
    ) -> Result<(), Error> {
        call::edit_ownership(&self.client, path, |object| {
            is(object, uid) && without_owners(object, gone)
        })
        .await
    }

    /// Clears `blockOwnerDeletion` in all ownerReferences of an object.
    pub(super) async fn unblock_owners(&self, path: &str, uid: &str) -> Result<(), Error> {
        call::edit_ownership(&self.client, path, |object| {
            is(object, uid) && unblocked(object)
        })
        .await
    }

    /// Removes a finalizer from an object.
    pub(super) async fn remove_finalizer(
        &self,
        path: &str,
        uid: &str,
        finalizer: &str,
    ) -> Result<(), Error> {
        call::edit_ownership(&self.client, path, |object| {
            is(object, uid) && without_finalizer(object, finalizer)
        })
        .await
    }
}

fn is(object: &Value, uid: &str) -> bool {
    text(object, "/metadata/uid") == uid
}

/// Removes the items of a list that match `gone`, and returns whether there were any.
fn remove_items(object: &mut Value, pointer: &str, gone: impl Fn(&Value) -> bool) -> bool {
    let Some(Value::Array(items)) = object.pointer_mut(pointer) else {
        return false;
    };
    let before = items.len();
    items.retain(|item| !gone(item));
    items.len() != before
}

fn without_owners(object: &mut Value, gone: &[Uid]) -> bool {
    let gone: HashSet<&str> = gone.iter().map(Uid::as_ref).collect();
    remove_items(object, "/metadata/ownerReferences", |owner| {
        gone.contains(text(owner, "/uid"))
    })
}

fn without_finalizer(object: &mut Value, finalizer: &str) -> bool {
    remove_items(object, "/metadata/finalizers", |one| one == finalizer)
}

fn unblocked(object: &mut Value) -> bool {
    let Some(Value::Array(owners)) = object.pointer_mut("/metadata/ownerReferences") else {
        return false;
    };
    let mut changed = false;
    for owner in owners.iter_mut() {
        if owner.get("blockOwnerDeletion") == Some(&json!(true)) {
            owner["blockOwnerDeletion"] = json!(false);
            changed = true;
        }
    }
    changed
}
