//! Node registration and status: creates the Node object, patches its status when it changes, and renews its Lease.

mod conditions;
mod extended;
mod lease;
mod registration;
mod runtime_health;

use std::sync::Arc;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{
    ContainerImage, DaemonEndpoint, Node, NodeAddress, NodeCondition, NodeDaemonEndpoints,
    NodeStatus,
};
use kube::api::{Api, Patch, PatchParams};
use proto::cri;
use reconcile::Error;
use reconcile::decode::Lenient;
use reconcile::events::EventType;
use serde_json::{Value, json};

use crate::base::retry::Backoff;
use crate::state::shared::Shared;
pub(crate) use lease::renew;
pub(crate) use registration::register;
use runtime_health::RuntimeHealth;

/// The maximum length of `status.images`, as in Kubernetes.
const MAX_IMAGES: usize = 50;
/// The maximum number of names reported per image.
const MAX_NAMES_PER_IMAGE: usize = 5;
/// The status update interval while the node is not ready.
const NOT_READY_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Well below the time after which a silent node counts as unreachable.
const MAX_BACKOFF: Duration = Duration::from_secs(4);
/// Changes of devices within this time go into one status update.
const DEVICE_BATCH_DELAY: Duration = Duration::from_millis(200);
/// Features that the API server and the scheduler allow only on nodes that declare them; sorted.
const DECLARED_FEATURES: [&str; 3] = [
    "InPlacePodLevelResourcesVerticalScaling",
    "InPlacePodVerticalScalingInitContainers",
    "RestartAllContainersOnContainerExits",
];

/// The last successful status update.
struct Report {
    sent: NodeStatus,
    /// The status as the API server stored it, with the fields of other writers and canonical quantities.
    stored: NodeStatus,
    time: Instant,
}

/// Keeps the Node's status up to date, for as long as it is polled. A Node that is deleted is not created again.
pub(crate) async fn report(shared: &Arc<Shared>) {
    let config = &shared.config;
    let api: Api<Lenient<Node>> = Api::all(shared.client.clone());
    let (mut last, mut backoff) = (None, Backoff::default());
    let mut health = RuntimeHealth::default();
    let mut devices = shared.devices.subscribe();
    loop {
        if let Err(error) = sync_status(shared, &api, &mut last, &mut health).await {
            shared.failures.warn(
                "update the node status",
                &config.node_name,
                Error::from(error),
            );
            tokio::time::sleep(backoff.next_delay().min(MAX_BACKOFF)).await;
            continue;
        }
        backoff = Backoff::default();
        if let Err(error) = sync_rest(shared, &api).await {
            shared
                .failures
                .transient("update the node", &config.node_name, Error::from(error));
        } else {
            shared.failures.clear("update the node", &config.node_name);
        }
        let mut interval = config.node_status_update_frequency;
        if !last
            .as_ref()
            .is_some_and(|it| conditions::is_ready(&it.sent))
        {
            interval = interval.min(NOT_READY_POLL_INTERVAL);
        }
        tokio::select! {
            () = tokio::time::sleep(interval) => {}
            () = shared.pressures.changed.notified() => {}
            Ok(()) = devices.changed() => tokio::time::sleep(DEVICE_BATCH_DELAY).await,
        }
    }
}

/// Writes the status if it has changed or someone else has changed the Node's. If the last report is merely old, writes
/// a heartbeat: only the conditions.
async fn sync_status(
    shared: &Shared,
    api: &Api<Lenient<Node>>,
    last: &mut Option<Report>,
    health: &mut RuntimeHealth,
) -> Result<(), kube::Error> {
    let (config, node) = (&shared.config, shared.node());
    let (name, cached) = (
        &config.node_name,
        node.as_ref().and_then(|it| it.status.as_ref()),
    );
    let intact = last
        .take()
        .filter(|last| cached.is_some_and(|it| is_same(it, &last.stored)));
    let before = match &intact {
        Some(last) => last.stored.clone(),
        // The cache may only be behind.
        None => api.get(name).await?.0.status.unwrap_or_default(),
    };
    let sent = status(shared, &before, health).await;
    let unchanged = intact.filter(|it| is_same(&sent, &it.sent));
    let is_heartbeat = unchanged.is_some();
    *last = unchanged.filter(|it| it.time.elapsed() < config.node_status_report_frequency);
    if last.is_some() {
        return Ok(());
    }
    let fields = if is_heartbeat {
        json!({ "conditions": sent.conditions })
    } else {
        patch(&sent)
    };
    let patch = Patch::Strategic(json!({ "status": fields }));
    let node = api
        .patch_status(name, &PatchParams::default(), &patch)
        .await?;
    for reason in conditions::transitions(&before, &sent) {
        let message = format!("Node {name} status is now: {reason}");
        shared
            .events
            .node(name, EventType::Normal, &reason, message);
    }
    let (stored, time) = (node.0.status.unwrap_or_default(), Instant::now());
    // A heartbeat does not undo a change that the cache has yet to show, so a whole report must follow.
    if !is_heartbeat || is_same(&stored, &before) {
        *last = Some(Report { sent, stored, time });
    }
    Ok(())
}

/// Makes extended resources allocatable, and restores the platform labels.
async fn sync_rest(shared: &Shared, api: &Api<Lenient<Node>>) -> Result<(), kube::Error> {
    let Some(node) = shared.node().map(|it| shared.devices.without_devices(it)) else {
        return Ok(());
    };
    let (name, params) = (&shared.config.node_name, PatchParams::default());
    if let Some(patch) = extended::patch(&node) {
        api.patch_status(name, &params, &Patch::Merge(patch))
            .await?;
    }
    if let Some(patch) = registration::platform_patch(shared, &node) {
        api.patch(name, &params, &Patch::Merge(patch)).await?;
    }
    Ok(())
}

/// Whether two statuses are equal apart from their heartbeat times.
fn is_same(one: &NodeStatus, other: &NodeStatus) -> bool {
    let normalized = |status: &NodeStatus| {
        let mut normalized = status.clone();
        for condition in normalized.conditions.iter_mut().flatten() {
            condition.last_heartbeat_time = None;
        }
        // Other writers own these fields.
        normalized.volumes_attached = None;
        normalized.volumes_in_use = None;
        normalized
    };
    normalized(one) == normalized(other)
}

/// Builds the status patch. Addresses are merged by type, so removed ones must be named explicitly.
fn patch(status: &NodeStatus) -> Value {
    let mut patch = serde_json::to_value(status).unwrap_or_default();
    if let Some(Value::Array(addresses)) = patch.get_mut("addresses") {
        addresses.insert(0, json!({ "$patch": "replace" }));
    }
    patch
}

/// The fields of the status that the kubelet owns.
async fn status(shared: &Shared, stored: &NodeStatus, health: &mut RuntimeHealth) -> NodeStatus {
    let machine = &shared.machine;
    let before: &[NodeCondition] = stored.conditions.as_deref().unwrap_or_default();
    let runtime = health.check(&shared.cri).await;
    let ready = (runtime.clone()).map(|runtime| runtime.status.unwrap_or_default());
    let conditions =
        conditions::conditions(&shared.pressures, ready.as_ref(), before, Timestamp::now());
    let address = |kind: &str, address: &str| NodeAddress {
        type_: kind.to_owned(),
        address: address.to_owned(),
    };
    let ips = machine.ips.iter().map(|ip| address("InternalIP", ip));
    let external = shared
        .config
        .external_ips
        .iter()
        .map(|ip| address("ExternalIP", &ip.to_string()));
    let name = address("Hostname", &shared.config.node_name);
    let (mut capacity, mut allocatable) = (machine.capacity.clone(), machine.allocatable.clone());
    (shared.devices).add_resources(&mut capacity, &mut allocatable);
    // Until a cloud controller manager has set the addresses, only configured ones are reported.
    let is_uninitialized = stored.addresses.as_ref().is_none_or(Vec::is_empty);
    let sets_addresses = !shared.config.tuning.has_cloud_provider
        || (is_uninitialized && !shared.config.node_ips.is_empty());
    let addresses = sets_addresses.then(|| ips.chain(external).chain([name]).collect());
    let mut status = NodeStatus {
        addresses,
        allocatable: Some(allocatable),
        capacity: Some(capacity),
        conditions: Some(conditions),
        daemon_endpoints: Some(NodeDaemonEndpoints {
            kubelet_endpoint: Some(DaemonEndpoint {
                port: shared.config.port.into(),
            }),
        }),
        declared_features: Some(DECLARED_FEATURES.map(str::to_owned).into()),
        images: images(shared).await,
        node_info: Some(machine.info.clone()),
        ..NodeStatus::default()
    };
    if let Ok(runtime) = &runtime {
        crate::steps::runtime_features::report(runtime, &mut status);
    }
    status
}

/// The largest images, which matter most for the scheduler's image locality score.
async fn images(shared: &Shared) -> Option<Vec<ContainerImage>> {
    let mut request = tonic::Request::new(cri::ListImagesRequest::default());
    request.set_timeout(runtime_health::TIMEOUT);
    let response = shared.cri.images().list_images(request).await.ok()?;
    let mut images = response.into_inner().images;
    images.sort_by(|one, other| {
        other
            .size
            .cmp(&one.size)
            .then_with(|| one.id.cmp(&other.id))
    });
    let images = images.into_iter().take(MAX_IMAGES).map(|image| {
        let names = image.repo_digests.into_iter().chain(image.repo_tags);
        ContainerImage {
            names: Some(names.take(MAX_NAMES_PER_IMAGE).collect()),
            size_bytes: i64::try_from(image.size).ok(),
        }
    });
    Some(images.collect())
}
