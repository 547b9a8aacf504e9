//! Ordered namespace deletion: deletes the pods first, and no other resource until no pod is left.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use jiff::Timestamp;
use kube::Client;
use serde_json::Value;

use super::conditions::Outcome;
use reconcile::Error;
use reconcile::call::{self, Propagation, array, delete_options, text};
use reconcile::discovery::{Catalog, Resource};

/// How long objects with finalizers are expected to need, in seconds.
const FINALIZER_ESTIMATE: i64 = 15;

/// The remaining content of a namespace.
#[derive(Debug, Default)]
pub(super) struct RemainingContent {
    /// Seconds until it is expected to be gone; 0 if nothing is expected any more.
    pub(super) seconds: i64,
    /// The resources that still have objects.
    pub(super) resources: Vec<Resource>,
}

/// The remaining objects of one resource.
#[derive(Debug, Default)]
struct RemainingObjects {
    /// Seconds until it is expected to be gone.
    estimate: i64,
    objects: usize,
    finalizers: BTreeMap<String, usize>,
}

/// Deletes the content of a namespace, records the results in `outcome` and `errors`, and returns what remains.
/// Stops with `None` if the namespace was finalized by force and created again.
pub(super) async fn delete_all(
    client: &Client,
    catalog: &Catalog,
    terminating: &Value,
    outcome: &mut Outcome,
    errors: &mut Vec<String>,
) -> Result<Option<RemainingContent>, Error> {
    let namespace = text(terminating, "/metadata/name");
    let deleted_at = text(terminating, "/metadata/deletionTimestamp");
    let mut left = RemainingContent::default();
    let mut resources: Vec<&Resource> = Vec::new();
    for resource in &catalog.preferred {
        if !resource.namespaced || !resource.has_verbs(&["delete"]) {
            continue;
        }
        if resource.version.contains('/') {
            let text = format!("unexpected GroupVersion string: {}", resource.api_version());
            outcome.parsing = Some(text.clone());
            errors.push(text);
            continue;
        }
        resources.push(resource);
    }
    // Stable: pods come first, the rest in the order of discovery.
    resources.sort_by_key(|resource| !is_pods(resource));
    for resource in resources {
        if has_successor(client, terminating).await? {
            return Ok(None);
        }
        let (rest, error) = delete_one(client, resource, namespace, deleted_at).await;
        if let Some(error) = error {
            outcome.content.push(error.clone());
            errors.push(if is_pods(resource) {
                format!("failed to delete pods for namespace: {namespace}, err: {error}")
            } else {
                error
            });
        }
        left.seconds = left.seconds.max(rest.estimate);
        if rest.objects == 0 {
            continue;
        }
        left.resources.push(resource.clone());
        outcome.add_remaining(&resource.plural, &resource.group, rest.objects);
        for (finalizer, objects) in rest.finalizers {
            *outcome.finalizers.entry(finalizer).or_insert(0) += objects;
        }
        if is_pods(resource) {
            break;
        }
    }
    Ok(Some(left))
}

async fn has_successor(client: &Client, namespace: &Value) -> Result<bool, Error> {
    let path = super::namespaces().object("", text(namespace, "/metadata/name"));
    match call::get(client, &path).await {
        Ok(live) => Ok(live["metadata"]["uid"] != namespace["metadata"]["uid"]),
        Err(error) if error.is_not_found() => Ok(false),
        Err(error) => Err(error),
    }
}

fn is_pods(resource: &Resource) -> bool {
    resource.group.is_empty() && resource.plural == "pods"
}

async fn delete_one(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    deleted_at: &str,
) -> (RemainingObjects, Option<String>) {
    let mut rest = RemainingObjects::default();
    let error = delete_resource(client, resource, namespace, deleted_at, &mut rest).await;
    (rest, error.err().map(|error| error.to_string()))
}

async fn delete_resource(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    deleted_at: &str,
    rest: &mut RemainingObjects,
) -> Result<(), Error> {
    let path = resource.collection(namespace);
    if is_pods(resource) {
        let mut grace = 0;
        call::for_each_page(client, &path, |pods| {
            grace = longest_grace(&pods).max(grace)
        })
        .await?;
        rest.estimate = if seconds_since(deleted_at) >= grace {
            0
        } else {
            grace
        };
    }
    if !delete_collection(client, resource, &path).await? {
        delete_each(client, resource, namespace).await?;
    }
    let Some(left) = list_if_possible(client, resource, &path).await? else {
        return Ok(());
    };
    if left.is_empty() {
        rest.estimate = 0;
        return Ok(());
    }
    rest.objects = left.len();
    for finalizer in left
        .iter()
        .flat_map(|object| array(object, "/metadata/finalizers"))
    {
        let finalizer = finalizer.as_str().unwrap_or_default().to_owned();
        *rest.finalizers.entry(finalizer).or_insert(0) += 1;
    }
    if rest.estimate != 0 {
        return Ok(());
    }
    if !rest.finalizers.is_empty() {
        rest.estimate = FINALIZER_ESTIMATE;
        return Ok(());
    }
    Err(Error::Malformed(format!(
        "unexpected items still remain in namespace: {namespace} for gvr: {}/{}, Resource={}",
        resource.group, resource.version, resource.plural
    )))
}

/// Whether the server could delete the collection at once.
async fn delete_collection(
    client: &Client,
    resource: &Resource,
    path: &str,
) -> Result<bool, Error> {
    if !resource.has_verbs(&["deletecollection"]) {
        return Ok(false);
    }
    let options = delete_options(Propagation::Background, "", "");
    match call::delete_collection(client, path, &options).await {
        Ok(()) => Ok(true),
        Err(error) if error.is_method_not_supported() || error.is_not_found() => Ok(false),
        Err(error) => Err(error),
    }
}

async fn delete_each(client: &Client, resource: &Resource, namespace: &str) -> Result<(), Error> {
    let path = resource.collection(namespace);
    let objects = list_if_possible(client, resource, &path).await?;
    for object in objects.unwrap_or_default() {
        let path = resource.object(namespace, text(&object, "/metadata/name"));
        let options = delete_options(Propagation::Background, text(&object, "/metadata/uid"), "");
        match call::delete(client, &path, &options).await {
            Err(error) if !error.is_not_found() && !error.is_method_not_supported() => {
                return Err(error);
            }
            Ok(_) | Err(_) => {}
        }
    }
    Ok(())
}

/// The names, UIDs and finalizers of the objects; `None` if they cannot be listed.
async fn list_if_possible(
    client: &Client,
    resource: &Resource,
    path: &str,
) -> Result<Option<Vec<Value>>, Error> {
    if !resource.has_verbs(&["list"]) {
        return Ok(None);
    }
    match call::list_metadata_members(client, path, &["name", "uid", "finalizers"]).await {
        Ok(objects) => Ok(Some(objects)),
        Err(error) if error.is_method_not_supported() || error.is_not_found() => Ok(None),
        Err(error) => Err(error),
    }
}

/// The longest termination grace period of the pods that have not finished.
fn longest_grace(pods: &[Value]) -> i64 {
    pods.iter()
        .filter(|pod| !matches!(text(pod, "/status/phase"), "Succeeded" | "Failed"))
        .filter_map(|pod| pod.pointer("/spec/terminationGracePeriodSeconds")?.as_i64())
        .fold(0, i64::max)
}

fn seconds_since(time: &str) -> i64 {
    time.parse::<Timestamp>()
        .map_or(0, |time| Timestamp::now().as_second() - time.as_second())
}
