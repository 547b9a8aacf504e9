//! The kubelet's side of attaching: `status.volumesInUse`, and waiting for the attach/detach controller.
//!
//! The controller takes a volume out of `volumesAttached` before it detaches it, and only while it is not in
//! `volumesInUse`. So a volume that one version of the Node lists in both stays attached until the kubelet lets go.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use kube::api::{Api, Patch, PatchParams};
use reconcile::call;
use reconcile::decode::Lenient;
use serde_json::json;
use tokio::time::Instant;

use crate::state::csi_state::Error;
use crate::state::csi_state::record::Record;
use crate::state::shared::Shared;

/// How long a pod waits for its volume to be attached before it gets an Event.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The interval at which the cached Node is checked meanwhile.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps `status.volumesInUse` current, for as long as it is polled.
pub(super) async fn report_in_use(shared: &Shared) {
    let name = &shared.config.node_name;
    let api: Api<Lenient<Node>> = Api::all(shared.client.clone());
    let mut in_use = shared.csi.in_use.subscribe();
    shared.nodes.synced().await;
    let reported = shared
        .node()
        .and_then(|node| node.status.clone()?.volumes_in_use);
    if reported.into_iter().flatten().collect::<BTreeSet<_>>() != *in_use.borrow_and_update() {
        in_use.mark_changed();
    }
    while in_use.changed().await.is_ok() {
        let patch = json!({"status": {"volumesInUse": *in_use.borrow_and_update()}});
        let (params, patch) = (PatchParams::default(), Patch::Merge(patch));
        if let Err(error) = api.patch_status(name, &params, &patch).await {
            shared
                .failures
                .warn("report the volumes in use", name, error);
            tokio::time::sleep(RETRY_INTERVAL).await;
            in_use.mark_changed();
        }
    }
}

/// Waits until a reserved volume is attached, and returns its publish context.
pub(super) async fn wait(
    shared: &Shared,
    record: &Record,
) -> Result<BTreeMap<String, String>, Error> {
    let Some(volume) = record.attached_name() else {
        return Ok(BTreeMap::new());
    };
    let (name, deadline) = (&record.attachment, Instant::now() + TIMEOUT);
    while !shared.node().is_some_and(|node| is_usable(&node, &volume)) {
        if Instant::now() >= deadline {
            // Another client may have overwritten the status.
            shared.csi.in_use.send_modify(|_| {});
            return Err(Error::AttachTimeout {
                name: name.clone(),
                driver: record.driver_name.clone(),
            });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let path = format!("/apis/storage.k8s.io/v1/volumeattachments/{name}");
    let attachment = call::get(&shared.client, &path).await;
    let attachment = attachment.map_err(|error| Error::GetAttachment(name.clone(), error))?;
    if attachment["status"]["attached"] != true || call::is_deleting(&attachment) {
        return Err(Error::NotAttached(name.clone()));
    }
    let metadata = attachment["status"]["attachmentMetadata"].clone();
    Ok(serde_json::from_value(metadata).unwrap_or_default())
}

fn is_usable(node: &Node, volume: &str) -> bool {
    node.status.as_ref().is_some_and(|status| {
        let mut in_use = status.volumes_in_use.iter().flatten();
        let mut attached = status.volumes_attached.iter().flatten();
        in_use.any(|name| name == volume) && attached.any(|it| it.name == volume)
    })
}
