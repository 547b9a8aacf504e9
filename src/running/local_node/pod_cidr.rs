//! A worker's record of its pod CIDR, with which its static pods start while no server is reachable.
//!
//! The Node decides whenever it can be read: one that has registered again may have another range.

use std::fs;
use std::path::Path;
use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client};
use kubelet::cri::Cri;
use proto::cri::{NetworkConfig, RuntimeConfig, UpdateRuntimeConfigRequest};
use reconcile::informer::wait_for;

use super::node_config::NodeConfig;

/// One range per IP family, comma-separated.
const RECORD: &str = "pki/pod-cidr";
/// How long a server gets to respond before the record is used.
const PATIENCE: Duration = Duration::from_secs(2);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps the record up to date, for as long as it is polled.
pub(crate) async fn record(client: Client, node: NodeConfig) {
    let path = node.data_dir.join(RECORD);
    let mut known = recorded(&node.data_dir);
    loop {
        let changed = wait_for(Api::<Node>::all(client.clone()), &node.name, |found| {
            let ranges = found?.spec.as_ref()?.pod_cidrs.as_ref()?.join(",");
            (ranges != known).then_some(ranges)
        });
        known = changed.await;
        if let Err(error) = osutil::fs::write_private(&path, format!("{known}\n").as_bytes()) {
            tracing::warn!(%error, "failed to write {}", path.display());
        }
    }
}

/// Awaits `connecting`, before which the kubelet must not read its Node. If that takes long, the runtime gets the
/// recorded range meanwhile.
pub(crate) async fn use_recorded_until<T>(
    node: &NodeConfig,
    connecting: impl Future<Output = T>,
) -> T {
    tokio::pin!(connecting);
    tokio::select! {
        connected = &mut connecting => connected,
        () = pass_to_runtime(node) => connecting.await,
    }
}

async fn pass_to_runtime(node: &NodeConfig) {
    tokio::time::sleep(PATIENCE).await;
    let pod_cidr = recorded(&node.data_dir);
    // An external runtime has its own configuration.
    if pod_cidr.is_empty() || node.runtime.is_some() {
        return;
    }
    let Ok(cri) = Cri::new(&node.endpoint()) else {
        return;
    };
    let request = UpdateRuntimeConfigRequest {
        runtime_config: Some(RuntimeConfig {
            network_config: Some(NetworkConfig { pod_cidr }),
        }),
    };
    // It fails only while the runtime does not listen yet.
    while (cri.runtime().update_runtime_config(request.clone()).await).is_err() {
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Empty if there is no record.
fn recorded(data_dir: &Path) -> String {
    let text = fs::read_to_string(data_dir.join(RECORD)).unwrap_or_default();
    text.trim().to_owned()
}
