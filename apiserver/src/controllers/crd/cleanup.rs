//! The CRD finalizer: deletes a terminating CRD's custom resources, then the CRD itself (Kubernetes' `crdfinalizer`).

use std::sync::Arc;
use std::time::Duration;

use api::crd::{self, FINALIZER, Termination};
use api::status::Reason;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::resources;
use crate::cache::{Cache, Entry, Wait};
use crate::custom::{GROUP, PLURAL, STORAGE_PREFIX};
use crate::fault::{Result, Status};
use crate::object;
use crate::object::time;
use crate::registry::ServedResource;
use crate::server::{Gvr, Server};

/// The delay before a retry, after a failed write or while objects remain.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Returns whether a CRD's objects are due to be deleted.
pub(super) fn is_due(definition: &Value) -> bool {
    object::is_deleting(definition) && object::finalizers(definition).any(|name| name == FINALIZER)
}

/// Deletes a CRD's objects and removes its finalizer, retrying until that succeeds.
pub(super) async fn run(server: Arc<Server>, definition: Value) {
    let name = object::name(&definition);
    let failures = faults::FailureLog::default();
    while let Err(error) = finish(&server, &definition).await {
        if error.reason == Reason::NotFound {
            return;
        }
        failures.warn("delete the objects of a CRD", name, error);
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

async fn finish(server: &Server, definition: &Value) -> Result<()> {
    // The spec may have changed since the last attempt.
    let current = check_still_due(&server.cache, definition).await?;
    let definition = &current.tree().map_err(Status::internal)?;
    let (name, uid) = (
        object::name(definition),
        object::metadata_str(definition, "uid"),
    );
    let definitions = Gvr::new(GROUP, "v1", PLURAL);
    let terminating = |at: Termination| {
        move |found: &mut Value| {
            if object::metadata_str(found, "uid") == uid {
                let now = time(Timestamp::now());
                found["status"] = crd::terminating(&found["status"], at, &now);
            }
        }
    };
    if let Some(resource) = resources::storage_version(definition).map_err(Status::internal)? {
        let at = terminating(Termination::InProgress);
        server
            .change_own(definitions, "", name, "status", at)
            .await?;
        empty(server, &resource, definition).await?;
    }
    // Others may still hold the CRD, and their users see this condition.
    if object::finalizers(definition).any(|it| it != FINALIZER) {
        let at = terminating(Termination::Completed);
        server
            .change_own(definitions, "", name, "status", at)
            .await?;
    }
    let release = |found: &mut Value| {
        if object::metadata_str(found, "uid") == uid {
            let others = object::finalizers(found).filter(|it| *it != FINALIZER);
            let others = others.map(str::to_owned).collect();
            object::set_finalizers(found, others);
        }
    };
    server.change_own(definitions, "", name, "", release).await
}

/// Deletes all objects of a CRD, and waits until they are gone.
async fn empty(server: &Server, resource: &Arc<ServedResource>, definition: &Value) -> Result<()> {
    let cache = &server.cache;
    let prefix = &resource.folder;
    loop {
        cache.catch_up().await?;
        let snapshot = cache.snapshot(prefix);
        check_still_due(cache, definition).await?;
        if snapshot.is_empty() {
            return Ok(());
        }
        let mut cursor = cache.bucket(prefix).follow_on(&snapshot);
        for entry in snapshot.from("", "") {
            let object = entry.tree().map_err(Status::internal)?;
            if !object::is_deleting(&object) {
                check_still_due(cache, definition).await?;
                server.delete_examined_of(resource.clone(), &object).await?;
            }
        }
        tokio::select! {
            () = cursor.more() => {}
            () = tokio::time::sleep(RETRY_INTERVAL) => {}
        }
    }
}

/// Fails with NotFound once the CRD is gone, replaced or without its finalizer. Objects that were listed before a
/// successful check belong to this CRD, and not to a later one of the same name.
async fn check_still_due(cache: &Cache, definition: &Value) -> Result<Arc<Entry>> {
    let name = object::name(definition);
    let view = cache.latest(Wait::Short).await?;
    let found = view.get(STORAGE_PREFIX, name).await?;
    let entry = found.map(|it| cache.bucket(STORAGE_PREFIX).unpack(&it));
    let metadata = entry.as_ref().and_then(|it| it.metadata_json());
    let metadata = metadata.and_then(|it| serde_json::from_str::<Value>(it).ok());
    let current = json!({"metadata": metadata});
    let is_same = object::metadata_str(&current, "uid") == object::metadata_str(definition, "uid");
    let entry = entry.filter(|_| is_same && is_due(&current));
    entry.ok_or_else(|| Status::not_found(GROUP, PLURAL, name))
}
