//! The status manager: patches pod status to the API server. Each pod has at most one update in flight, which always
//! carries its newest status.

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Pod, PodStatus};
use kube::Client;
use kube::api::{Api, Patch, PatchParams};
use reconcile::decode::Lenient;
use reconcile::queue::{Next, Queue};
use reconcile::{Error, FailureLog};
use serde_json::{Map, Value, json};

use crate::base::pod::{PodExt, is_static};
use crate::rules::evicted::DISRUPTION_REASON;
use crate::rules::resize;
use crate::rules::restart::forced;
use crate::rules::status::OWN;
use crate::state::table::Table;

/// The maximum number of concurrent status updates.
const WRITERS: usize = 10;
/// How often the written statuses are compared with the server's, for changes that arrived during a write.
const RESYNC_INTERVAL: Duration = Duration::from_secs(10);
/// Status fields that are cleared when the kubelet has no value for them.
const CLEARED: [&str; 8] = [
    "reason",
    "message",
    "podIP",
    "podIPs",
    "hostIP",
    "initContainerStatuses",
    "containerStatuses",
    "ephemeralContainerStatuses",
];
/// Status fields owned by other components.
const OTHERS: [&str; 5] = [
    "nominatedNodeName",
    "resourceClaimStatuses",
    "extendedResourceClaimStatus",
    "nodeAllocatableResourceClaimStatuses",
    "resize",
];

/// Writes the statuses of the queued pods, for as long as it is polled.
pub(crate) async fn run(client: Client, table: &Table, queue: &Queue<String>) {
    let failures = &FailureLog::default();
    let handle = |uid: String| {
        let client = client.clone();
        async move {
            let Some((pod, version)) = table.newest(&uid) else {
                return Next::Done;
            };
            let written = write(&client, table, &pod).await.map_err(Error::from);
            failures.track("update the pod status", pod.full_name(), &written);
            match written {
                Ok(()) => {
                    table.written(&uid, version);
                    Next::Done
                }
                Err(_) => Next::Retry,
            }
        }
    };
    let resync = async {
        loop {
            tokio::time::sleep(RESYNC_INTERVAL).await;
            table.outdated().into_iter().for_each(|uid| queue.add(uid));
        }
    };
    let (never, ()) = tokio::join!(queue.run(WRITERS, handle), resync);
    match never {}
}

async fn write(client: &Client, table: &Table, pod: &Arc<Pod>) -> Result<(), kube::Error> {
    if table.is_known(pod.uid()) {
        return Ok(());
    }
    let api: Api<Lenient<Pod>> = Api::namespaced(client.clone(), pod.namespace());
    let mut body = json!({ "status": patch(pod.status()) });
    // Only a pod whose spec has changed can have had these conditions.
    if let Some(Value::Array(conditions)) = body["status"].get_mut("conditions")
        && pod.generation() > Some(1)
    {
        for kind in resize::CONDITIONS {
            if conditions.iter().all(|condition| condition["type"] != kind) {
                conditions.push(json!({"type": kind, "$patch": "delete"}));
            }
        }
    }
    if !is_static(pod) {
        // No UID precondition for a static pod, since its mirror pod has another UID.
        body["metadata"] = json!({ "uid": pod.uid() });
    }
    let patch = Patch::Strategic(body);
    match api
        .patch_status(pod.name(), &PatchParams::default(), &patch)
        .await
    {
        Ok(_) => Ok(()),
        // A pod that was recreated under the same name gives 422 too, about its UID.
        Err(kube::Error::Api(status))
            if status.code == 422 && !status.message.contains("metadata.uid") =>
        {
            let (pod, error) = (pod.full_name(), status.message);
            tracing::warn!(pod, error, "failed to update the status of a pod");
            Ok(())
        }
        // The pod was deleted or recreated, so the status is obsolete.
        Err(kube::Error::Api(status)) if [404, 409, 422].contains(&status.code) => {
            tracing::debug!(
                pod = pod.full_name(),
                message = status.message,
                "dropping status update: pod was deleted or replaced"
            );
            Ok(())
        }
        Err(error) => Err(error),
    }
}

/// Converts a status to a strategic merge patch that leaves other components' fields alone.
fn patch(status: &PodStatus) -> Value {
    let mut patch = match serde_json::to_value(status) {
        Ok(Value::Object(patch)) => patch,
        _ => Map::new(),
    };
    for field in OTHERS {
        patch.remove(field);
    }
    for field in CLEARED {
        patch.entry(field).or_insert(Value::Null);
    }
    // A strategic merge would keep the stale entries of these lists.
    for field in ["podIPs", "hostIPs"] {
        if let Some(Value::Array(list)) = patch.get_mut(field) {
            list.insert(0, json!({ "$patch": "replace" }));
        }
    }
    if let Some(Value::Array(conditions)) = patch.get_mut("conditions") {
        conditions.retain(|condition| {
            let kind = condition.get("type").and_then(Value::as_str);
            kind.is_some_and(|kind| OWN.contains(&kind) || resize::CONDITIONS.contains(&kind))
                || kind == Some(forced::CONDITION)
                || condition["reason"] == DISRUPTION_REASON
        });
        for condition in conditions.iter_mut().filter_map(Value::as_object_mut) {
            for field in ["lastProbeTime", "reason", "message"] {
                condition.entry(field).or_insert(Value::Null);
            }
        }
    }
    Value::Object(patch)
}
