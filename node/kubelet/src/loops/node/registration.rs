//! Node registration: the metadata and spec that the kubelet gives its Node.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Node, NodeSpec, Taint};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt as _;
use kube::api::{Api, Patch, PatchParams, PostParams};
use reconcile::Error;
use reconcile::decode::Lenient;
use serde_json::{Value, json};

use super::MAX_BACKOFF;
use crate::base::retry::Backoff;
use crate::state::shared::Shared;

const ATTACH_DETACH: &str = "volumes.kubernetes.io/controller-managed-attach-detach";
/// The annotation with the addresses that a cloud controller manager should prefer.
const PROVIDED_IP: &str = "alpha.kubernetes.io/provided-node-ip";
/// The taint that a cloud controller manager removes.
const UNINITIALIZED: &str = "node.cloudprovider.kubernetes.io/uninitialized";

/// Creates the Node or updates its metadata, and retries until that succeeds.
pub(crate) async fn register(shared: &Shared) {
    let (name, mut backoff) = (&shared.config.node_name, Backoff::default());
    while let Err(error) = try_register(shared).await {
        shared
            .failures
            .warn("register the node", name, Error::from(error));
        tokio::time::sleep(backoff.next_delay().min(MAX_BACKOFF)).await;
    }
}

/// The patch that restores the labels for OS and architecture, if they were changed.
pub(super) fn platform_patch(shared: &Shared, node: &Node) -> Option<Value> {
    let info = &shared.machine.info;
    let labels = BTreeMap::from([
        ("kubernetes.io/os", &info.operating_system),
        ("kubernetes.io/arch", &info.architecture),
    ]);
    let is_intact = labels
        .iter()
        .all(|(key, value)| node.labels().get(*key) == Some(value));
    (!is_intact).then(|| json!({"metadata": {"labels": labels}}))
}

async fn try_register(shared: &Shared) -> Result<(), kube::Error> {
    let api: Api<Lenient<Node>> = Api::all(shared.client.clone());
    let (name, wanted) = (&shared.config.node_name, new_node(shared));
    let Some(Lenient(existing)) = api.get_opt(name).await? else {
        if shared.config.register_node {
            api.create(&PostParams::default(), &Lenient(wanted)).await?;
        }
        return Ok(());
    };
    let mut patch = json!({"metadata": wanted.metadata});
    patch["metadata"]["annotations"][PROVIDED_IP] = json!(wanted.annotations().get(PROVIDED_IP));
    let current = existing
        .spec
        .and_then(|it| it.provider_id)
        .unwrap_or_default();
    match &shared.config.tuning.provider_id {
        Some(id) if current.is_empty() => patch["spec"] = json!({"providerID": id}),
        Some(id) if *id != current => tracing::warn!(
            id,
            current,
            "failed to set the provider ID: that of a Node cannot change"
        ),
        _ => {}
    }
    api.patch(name, &PatchParams::default(), &Patch::Merge(patch))
        .await?;
    Ok(())
}

fn new_node(shared: &Shared) -> Node {
    let config = &shared.config;
    let mut annotations = BTreeMap::from([(ATTACH_DETACH.to_owned(), "true".to_owned())]);
    let mut taints = config.taints.clone();
    if shared.config.tuning.has_cloud_provider {
        taints.retain(|it| it.key != UNINITIALIZED);
        taints.push(Taint {
            key: UNINITIALIZED.to_owned(),
            value: Some("true".to_owned()),
            effect: "NoSchedule".to_owned(),
            time_added: None,
        });
        if !config.node_ips.is_empty() {
            annotations.insert(PROVIDED_IP.to_owned(), shared.machine.ips.join(","));
        }
    }
    let pod_cidrs: Vec<String> = config
        .pod_cidr
        .split_terminator(',')
        .map(|it| it.trim().to_owned())
        .collect();
    Node {
        metadata: ObjectMeta {
            name: Some(config.node_name.clone()),
            labels: Some(labels(shared)),
            annotations: Some(annotations),
            ..ObjectMeta::default()
        },
        spec: Some(NodeSpec {
            taints: (!taints.is_empty()).then_some(taints),
            pod_cidr: pod_cidrs.first().cloned(),
            pod_cidrs: (!pod_cidrs.is_empty()).then_some(pod_cidrs),
            provider_id: shared.config.tuning.provider_id.clone(),
            ..NodeSpec::default()
        }),
        status: None,
    }
}

fn labels(shared: &Shared) -> BTreeMap<String, String> {
    let info = &shared.machine.info;
    let mut labels = shared.config.labels.clone();
    for (key, value) in [
        ("kubernetes.io/hostname", &shared.config.node_name),
        ("kubernetes.io/os", &info.operating_system),
        ("kubernetes.io/arch", &info.architecture),
        ("beta.kubernetes.io/os", &info.operating_system),
        ("beta.kubernetes.io/arch", &info.architecture),
    ] {
        labels.insert(key.to_owned(), value.clone());
    }
    labels
}
