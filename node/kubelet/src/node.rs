//! Node registration and status: creates the Node object, patches its status when it changes, and renews its Lease.

mod conditions;
mod extended;
mod lease;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{
    ContainerImage, DaemonEndpoint, Node, NodeAddress, NodeCondition, NodeDaemonEndpoints,
    NodeSpec, NodeStatus,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::{Api, Patch, PatchParams, PostParams};
use proto::cri;
use reconcile::Error;
use reconcile::decode::Lenient;
use serde_json::{Value, json};

use crate::shared::Shared;
pub(crate) use lease::renew;

/// Images that the status names; upstream has as many.
const IMAGES: usize = 50;
/// The maximum number of names reported per image.
const NAMES: usize = 5;
/// The status update interval while the node is not ready.
const NOT_READY_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Changes of devices within this time go into one status update.
const DEVICE_BATCH_DELAY: Duration = Duration::from_millis(200);

/// Makes the node's object, or brings its labels up to date, again and again until the server takes it.
pub(crate) async fn register(shared: &Shared) {
    loop {
        match try_register(shared).await {
            Ok(()) => return,
            Err(error) => {
                let name = &shared.settings.node_name;
                shared
                    .failures
                    .warn("register the node", name, Error::from(error));
                tokio::time::sleep(NOT_READY_POLL_INTERVAL * 2).await;
            }
        }
    }
}

async fn try_register(shared: &Shared) -> Result<(), kube::Error> {
    let settings = &shared.settings;
    let api: Api<Lenient<Node>> = Api::all(shared.client.clone());
    let name = &settings.node_name;
    let labels = labels(shared);
    let annotation = "volumes.kubernetes.io/controller-managed-attach-detach";
    if api.get_opt(name).await?.is_some() {
        let patch =
            json!({ "metadata": { "labels": labels, "annotations": { annotation: "true" } } });
        let patch = Patch::Merge(patch);
        api.patch(name, &PatchParams::default(), &patch).await?;
        return Ok(());
    }
    if !settings.register_node {
        return Ok(());
    }
    let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let node = Node {
        metadata: ObjectMeta {
            name: Some(name.clone()),
            labels: Some(labels),
            annotations: Some(BTreeMap::from([(annotation.to_owned(), "true".to_owned())])),
            ..ObjectMeta::default()
        },
        spec: Some(NodeSpec {
            taints: (!settings.taints.is_empty()).then(|| settings.taints.clone()),
            pod_cidr: some(&settings.pod_cidr),
            pod_cidrs: some(&settings.pod_cidr).map(|cidr| vec![cidr]),
            ..NodeSpec::default()
        }),
        status: None,
    };
    match api.create(&PostParams::default(), &Lenient(node)).await {
        Err(kube::Error::Api(status)) if status.reason == "AlreadyExists" => Ok(()),
        created => created.map(|_| ()),
    }
}

fn labels(shared: &Shared) -> BTreeMap<String, String> {
    let info = &shared.machine.info;
    let mut labels = shared.settings.labels.clone();
    for (key, value) in [
        ("kubernetes.io/hostname", &shared.settings.node_name),
        ("kubernetes.io/os", &info.operating_system),
        ("kubernetes.io/arch", &info.architecture),
        ("beta.kubernetes.io/os", &info.operating_system),
        ("beta.kubernetes.io/arch", &info.architecture),
    ] {
        labels.insert(key.to_owned(), value.clone());
    }
    labels
}

/// Periodically computes the node status and reports changes, for as long as it is polled.
pub(crate) async fn report(shared: &Arc<Shared>) {
    let settings = &shared.settings;
    let api: Api<Lenient<Node>> = Api::all(shared.client.clone());
    let known = api.get_opt(&settings.node_name).await.ok().flatten();
    let mut told = known.and_then(|node| node.0.status).unwrap_or_default();
    let mut last: Option<Instant> = None;
    let mut devices = shared.devices.subscribe();
    loop {
        // The node controller marks a silent node as unknown, and a restored store has an old status.
        let node = shared.node();
        let stored = node.as_ref().and_then(|it| it.status.as_ref());
        if let Some(stored) = stored.filter(|it| last.is_some() && summary(it) != summary(&told)) {
            told = stored.clone();
        }
        let status = status(shared, &told).await;
        let is_ready = conditions::is_ready(&status);
        let is_old =
            last.is_none_or(|last| last.elapsed() >= settings.node_status_report_frequency);
        if is_old || !is_same(&status, &told) {
            let patch = Patch::Strategic(json!({ "status": patch(&status) }));
            let name = &settings.node_name;
            match api
                .patch_status(name, &PatchParams::default(), &patch)
                .await
            {
                Ok(_) => {
                    last = Some(Instant::now());
                    told = status;
                }
                Err(error) => {
                    shared
                        .failures
                        .warn("update the node status", name, Error::from(error))
                }
            }
        }
        let node = shared.node().map(|it| shared.devices.without_devices(it));
        if let Some(patch) = node.and_then(|node| extended::patch(&node)) {
            let (name, patch) = (&settings.node_name, Patch::Merge(patch));
            if let Err(error) = api
                .patch_status(name, &PatchParams::default(), &patch)
                .await
            {
                tracing::debug!(%error, "failed to update the node's extended resources");
            }
        }
        let pause = settings.node_status_update_frequency;
        let pause = if is_ready && last.is_some() {
            pause
        } else {
            pause.min(NOT_READY_POLL_INTERVAL)
        };
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            Ok(()) = devices.changed() => tokio::time::sleep(DEVICE_BATCH_DELAY).await,
        }
    }
}

/// What the rest of the cluster acts on: the node's conditions, its addresses and its boot.
fn summary(status: &NodeStatus) -> impl PartialEq + use<'_> {
    let conditions = status.conditions.iter().flatten();
    let conditions = BTreeMap::from_iter(conditions.map(|it| (&it.type_, &it.status)));
    let boot = status.node_info.as_ref().map(|it| &it.boot_id);
    (conditions, &status.addresses, boot)
}

/// Whether two statuses differ only in the time of their last look.
fn is_same(one: &NodeStatus, other: &NodeStatus) -> bool {
    let plain = |status: &NodeStatus| {
        let mut plain = status.clone();
        for condition in plain.conditions.iter_mut().flatten() {
            condition.last_heartbeat_time = None;
        }
        // These are others' to tell.
        plain.volumes_attached = None;
        plain.volumes_in_use = None;
        plain
    };
    plain(one) == plain(other)
}

/// Builds the status patch. Addresses are merged by type, so removed ones must be named explicitly.
fn patch(status: &NodeStatus) -> Value {
    let mut patch = serde_json::to_value(status).unwrap_or_default();
    // These have writers of their own, and may have changed since the status was read.
    if let Some(fields) = patch.as_object_mut() {
        fields.remove("volumesAttached");
        fields.remove("volumesInUse");
    }
    if let Some(Value::Array(addresses)) = patch.get_mut("addresses") {
        addresses.insert(0, json!({ "$patch": "replace" }));
    }
    patch
}

async fn status(shared: &Shared, told: &NodeStatus) -> NodeStatus {
    let machine = &shared.machine;
    let before: &[NodeCondition] = told.conditions.as_deref().unwrap_or_default();
    let runtime = shared.cri.status_with_features().await;
    let ready = (runtime.clone()).map(|runtime| runtime.status.unwrap_or_default());
    let conditions =
        conditions::conditions(&shared.pressures, ready.as_ref(), before, Timestamp::now());
    let address = |kind: &str, address: &str| NodeAddress {
        type_: kind.to_owned(),
        address: address.to_owned(),
    };
    let ips = machine.ips.iter().map(|ip| address("InternalIP", ip));
    let name = address("Hostname", &shared.settings.node_name);
    let (mut capacity, mut allocatable) = (machine.capacity.clone(), machine.allocatable.clone());
    (shared.devices).add_resources(&mut capacity, &mut allocatable);
    let mut status = NodeStatus {
        addresses: Some(ips.chain([name]).collect()),
        allocatable: Some(allocatable),
        capacity: Some(capacity),
        conditions: Some(conditions),
        daemon_endpoints: Some(NodeDaemonEndpoints {
            kubelet_endpoint: Some(DaemonEndpoint {
                port: shared.settings.port.into(),
            }),
        }),
        images: images(shared).await.or_else(|| told.images.clone()),
        node_info: Some(machine.info.clone()),
        ..told.clone()
    };
    if let Ok(runtime) = &runtime {
        crate::security::features::report(runtime, &mut status);
    }
    status
}

/// The biggest images, as they help the scheduler most.
async fn images(shared: &Shared) -> Option<Vec<ContainerImage>> {
    let request = cri::ListImagesRequest::default();
    let answer = shared.cri.images().list_images(request).await.ok()?;
    let mut images = answer.into_inner().images;
    images.sort_by(|one, other| {
        other
            .size
            .cmp(&one.size)
            .then_with(|| one.id.cmp(&other.id))
    });
    let images = images.into_iter().take(IMAGES).map(|image| {
        let names = image.repo_digests.into_iter().chain(image.repo_tags);
        ContainerImage {
            names: Some(names.take(NAMES).collect()),
            size_bytes: i64::try_from(image.size).ok(),
        }
    });
    let images: Vec<ContainerImage> = images.collect();
    (!images.is_empty()).then_some(images)
}
