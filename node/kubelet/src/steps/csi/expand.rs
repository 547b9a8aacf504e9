//! Node expansion: after the external resizer has grown a volume, the kubelet has the driver grow its file system, and
//! completes the PVC's status.
//!
//! ```text
//! allocatedResourceStatuses.storage:  NodeResizePending ─▶ NodeResizeInProgress ─▶ removed, with the new capacity
//!                                                                               └▶ NodeResizeInfeasible
//! ```

use api::quantity::Quantity;
use pluginapi::csi::{CapacityRange, NodeExpandVolumeRequest};
use reconcile::call;
use reconcile::events::EventType;
use serde_json::{Value, json};
use tonic::Code;

use super::mount::Mount;
use super::request;
use crate::base::pod::PodExt;
use crate::host::plugin_socket::{self, CallError};
use crate::state::csi_state::Error;
use crate::state::csi_state::driver::TIMEOUT;
use crate::state::csi_state::record::Record;

const STATE: &str = "/status/allocatedResourceStatuses/storage";
const PENDING: &str = "FileSystemResizePending";
const ERROR: &str = "NodeResizeError";
/// The conditions that a finished expansion removes.
const CONDITIONS: [&str; 4] = ["Resizing", PENDING, "ControllerResizeError", ERROR];
/// Set by the resizer if the driver needs no call on the node.
const NOT_REQUIRED: &str = "volume.kubernetes.io/node-expansion-not-required";

/// Expands the volume if its PVC requests that. `known` is the capacity that this node has seen, in bytes.
pub(super) async fn sync(
    mount: &Mount,
    record: &Record,
    known: &mut Option<i64>,
) -> Result<(), Error> {
    let (shared, spec) = (&*mount.shared, &mount.spec);
    let (client, namespace) = (&shared.client, mount.pod.namespace());
    let name = spec.claim.as_deref().unwrap_or_default();
    let path = format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims/{name}");
    let claim = call::get(client, &path).await?;
    let capacity = bytes(&claim["status"]["capacity"]["storage"]);
    let is_pending = is_pending(&claim);
    // Another node has completed the status of a shared volume, but each one has to grow its own view of it.
    let is_behind = capacity > *known.get_or_insert(capacity)
        && spec.has_access_mode("ReadWriteMany")
        && claim["metadata"]["annotations"][NOT_REQUIRED].is_null();
    if !is_pending && !is_behind {
        return Ok(());
    }
    let volume = format!("/api/v1/persistentvolumes/{}", spec.name);
    let volume = call::get(client, &volume).await?;
    let size = &volume["spec"]["capacity"]["storage"];

    let mut driver = mount.connect().await?;
    let secret = spec.source.node_expand_secret_ref.as_ref();
    let request = NodeExpandVolumeRequest {
        secrets: request::secrets(client, secret).await?,
        volume_id: record.volume_handle.clone(),
        volume_path: driver.path(&record.target()),
        capacity_range: Some(CapacityRange {
            required_bytes: bytes(size),
        }),
        staging_target_path: request::staging_path(spec, record, &driver),
        volume_capability: Some(request::capability(spec, &mount.pod, &driver)),
    };
    let status = format!("{path}/status");
    if is_pending {
        let started = call::edit_at(client, &path, &status, |claim| {
            Ok(set_state(claim, "NodeResizeInProgress"))
        });
        started.await?;
    }
    let result = plugin_socket::call(TIMEOUT, driver.client.node_expand_volume(request)).await;
    let (name, node) = (&spec.name, &shared.config.node_name);
    let (event_type, reason, outcome) = match &result {
        Ok(_) => (
            EventType::Normal,
            "FileSystemResizeSuccessful",
            format!("succeeded for volume {name:?} {node}"),
        ),
        Err(error) => (
            EventType::Warning,
            "VolumeResizeFailed",
            format!("failed for volume {name:?} : {}", error.message),
        ),
    };
    let message = format!("MountVolume.NodeExpandVolume {outcome}");
    shared
        .events
        .pod(&mount.pod, None, event_type, reason, message);
    if is_pending {
        let finished = call::edit_at(client, &path, &status, |claim| {
            let before = claim["status"].clone();
            match &result {
                Ok(_) => complete(claim, size),
                Err(error) => fail(claim, error),
            }
            Ok(claim["status"] != before)
        });
        finished.await?;
    }
    result?;
    *known = Some(bytes(size));
    Ok(())
}

/// Whether the PVC waits for a node. Older resizers set only the condition.
fn is_pending(claim: &Value) -> bool {
    match call::text(claim, STATE) {
        "" => conditions(claim).iter().any(|it| it["type"] == PENDING),
        state => matches!(state, "NodeResizePending" | "NodeResizeInProgress"),
    }
}

/// Returns whether the state has changed. It is left out if the resizer does not use it.
fn set_state(claim: &mut Value, state: &str) -> bool {
    let known = claim.pointer_mut(STATE);
    known.is_some_and(|known| std::mem::replace(known, state.into()) != state)
}

/// Sets the status of a PVC whose volume has grown to `size`.
pub(crate) fn complete(claim: &mut Value, size: &Value) {
    let mut kept = conditions(claim);
    kept.retain(|it| !CONDITIONS.contains(&call::text(it, "/type")));
    let status = &mut claim["status"];
    status["conditions"] = kept.into();
    status["capacity"]["storage"] = size.clone();
    if let Some(Value::Object(states)) = status.get_mut("allocatedResourceStatuses") {
        states.remove("storage");
    }
}

fn fail(claim: &mut Value, error: &CallError) {
    if !error.is_final {
        return;
    }
    if matches!(
        error.code,
        Code::InvalidArgument | Code::OutOfRange | Code::NotFound
    ) {
        set_state(claim, "NodeResizeInfeasible");
    }
    let message = format!("failed to expand pvc with {}", error.message);
    let mut all = conditions(claim);
    if !all.iter().any(|it| it["message"] == message) {
        let now = jiff::Timestamp::now().strftime("%FT%TZ").to_string();
        all.retain(|it| it["type"] != ERROR);
        all.push(
            json!({"type": ERROR, "status": "True", "message": message, "lastTransitionTime": now}),
        );
        claim["status"]["conditions"] = all.into();
    }
}

fn conditions(claim: &Value) -> Vec<Value> {
    call::array(claim, "/status/conditions").to_vec()
}

pub(crate) fn bytes(quantity: &Value) -> i64 {
    Quantity::parse(quantity.as_str().unwrap_or_default()).map_or(0, |it| it.value())
}
