//! Pods whose shim is older than [`PROTOCOL_MIN`]. Such a shim would ignore parts of a container's spec, so the server
//! stops its pod, and the kubelet starts the pod again as after a reboot.
//!
//! Stopping takes only `Watch`, `Signal` and `End`, which every shim understands.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use prost::Message as _;

use super::{Runtime, shim, store};
use crate::message::{PROTOCOL_MIN, Request};

/// The running pods, as `namespace/name`, that a server of this release would restart. `root` is
/// [`crate::Settings::root`]. It only reads, so another server may be running.
#[must_use]
pub fn outdated_pods(root: &Path) -> Vec<String> {
    let entries = fs::read_dir(root.join("pods")).into_iter().flatten();
    let files = entries.filter_map(|entry| fs::read(entry.ok()?.path().join("record")).ok());
    let records = files.filter_map(|bytes| store::Pod::decode(bytes.as_slice()).ok());
    let mut names = Vec::from_iter(records.filter(is_outdated).map(|record| record.name()));
    names.sort();
    names
}

impl Runtime {
    /// Stops the outdated pods. A failure must not keep the server from serving the others.
    pub(super) async fn stop_outdated(self: &Arc<Self>) {
        let mut pods = self.pods.lock().clone();
        pods.retain(|_, pod| is_outdated(&pod.record.lock()));
        let ids = Vec::from_iter(pods.into_keys());
        let which = "that a release before 0.1.2 has started";
        if let Err(error) = self.stop_sandboxes(&ids, which).await {
            tracing::warn!(%error, "failed to stop the pods of an old release gracefully");
            // A sandbox without a shim is not ready, so the kubelet retries the rest of its teardown.
            for id in &ids {
                let _ = shim::call::<()>(&self.paths.state(id), &Request::End).await;
            }
        }
    }
}

fn is_outdated(record: &store::Pod) -> bool {
    record.ready && record.protocol < PROTOCOL_MIN
}
