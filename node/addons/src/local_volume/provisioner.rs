//! Creates, resizes and deletes the PersistentVolumes of local claims.

use api::quantity::{Format, Quantity};
use async_trait::async_trait;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::{Api, Client};
use reconcile::call::{self, Propagation};
use reconcile::informer::Key;
use reconcile::{Controller, Error, FailureLog, run::until};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::disk::Disk;
use super::objects::{Claim, NODE, PROVISIONED_BY, SELECTED_NODE, Volume};
use super::{ANNOTATION, CLASS, LABEL, PROVISIONER, Report, State};
use crate::informer::{Changes, Informer, RETRY_INTERVAL, in_process, on_demand};
use crate::nodes::NodeInfo;
use crate::warnings::Warnings;

const VOLUMES: &str = "/api/v1/persistentvolumes";
/// Keeps a PV until its data is deleted.
const FINALIZER: &str = "pintle.io/local-volume";
/// Smaller file systems have no room for a journal.
const MIN_SIZE: u64 = 16 << 20;

/// The controller, which runs on the leader.
pub struct Provisioner;

#[async_trait]
impl Controller for Provisioner {
    fn name(&self) -> &'static str {
        "local-provisioner"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        until(&stop, reconcile(client)).await
    }
}

async fn reconcile(client: Client) -> Result<(), Error> {
    let changes = Changes::default();
    let claims = changes.watch(Api::all(client.clone()), in_process(), Claim::of);
    let volumes = changes.watch(
        Api::all(client.clone()),
        in_process().labels(LABEL),
        Volume::of,
    );
    let mut nodes = None;
    let mut warnings = Warnings::new(&client, "local-provisioner");
    let failures = FailureLog::default();
    volumes.synced().await;
    loop {
        let claims = claims.all();
        let is_used = !volumes.is_empty() || claims.iter().any(|it| it.1.is_some());
        let start = || changes.watch(Api::all(client.clone()), in_process(), NodeInfo::of);
        let mut has_failed = false;
        if let Some(nodes) = on_demand(&mut nodes, is_used, start) {
            nodes.synced().await;
            let mut pass = Pass {
                client: &client,
                nodes,
                volumes: &volumes,
                warnings: &mut warnings,
            };
            for (key, claim) in &claims {
                let Some(claim) = &**claim else { continue };
                let synced = pass.sync_claim(key, claim).await;
                failures.track("provision PersistentVolumeClaim", key, &synced);
                has_failed |= synced.is_err();
            }
            for (key, volume) in volumes.all() {
                let Some(volume) = Option::as_ref(&volume).filter(|it| it.is_finished) else {
                    continue;
                };
                let deleted = pass.delete(&key.name, volume).await;
                failures.track("delete PersistentVolume", key, &deleted);
                has_failed |= deleted.is_err();
            }
        }
        warnings.finish();
        changes.wait(has_failed.then_some(RETRY_INTERVAL)).await;
    }
}

/// One reconcile of all objects.
struct Pass<'a> {
    client: &'a Client,
    nodes: &'a Informer<NodeInfo>,
    volumes: &'a Informer<Option<Volume>>,
    warnings: &'a mut Warnings,
}

impl Pass<'_> {
    async fn sync_claim(&mut self, key: &Key, claim: &Claim) -> Result<(), Error> {
        let path = format!(
            "/api/v1/namespaces/{}/persistentvolumeclaims/{}",
            key.namespace, key.name
        );
        let own = format!("pvc-{}", claim.reference.uid.as_deref().unwrap_or_default());
        let name = claim.volume.as_ref().unwrap_or(&own);
        match self.volumes.get(&cluster_scoped(name)).as_deref() {
            Some(Some(volume)) if (1..claim.request).contains(&claim.size) => {
                self.expand(&path, claim, name, volume).await
            }
            None if claim.volume.is_none() => self.provision(&path, claim, name).await,
            _ => Ok(()),
        }
    }

    async fn provision(&mut self, path: &str, claim: &Claim, name: &str) -> Result<(), Error> {
        let class = call::get(
            self.client,
            &format!("{}/{}", CLASS.collection, claim.class),
        )
        .await?;
        if class["provisioner"] != PROVISIONER {
            return Ok(());
        }
        let has_options = class
            .get("parameters")
            .or(class.get("mountOptions"))
            .is_some();
        let unsupported = claim
            .unsupported
            .or(has_options.then_some("parameters or mountOptions"));
        let immediate = claim
            .selected_node
            .is_none()
            .then_some("volumeBindingMode Immediate");
        if let Some(feature) = unsupported.or(immediate) {
            // The scheduler has taken its choice back, and will choose again.
            if unsupported.is_some() || class["volumeBindingMode"] == "Immediate" {
                let message = format!("{PROVISIONER} does not support {feature}");
                self.warnings
                    .add(&claim.reference, "ProvisioningFailed", message);
            }
            return Ok(());
        }
        let (node, size) = (
            claim.selected_node.as_deref().unwrap_or_default(),
            round(claim.request),
        );
        let report = match self.report(node) {
            Some(report) if size <= report.capacity => report,
            Some(report) => return self.reschedule(path, claim, too_large(node, &report)).await,
            None => {
                let message = format!("Node {node} does not offer local volumes");
                return self.reschedule(path, claim, message).await;
            }
        };
        let on_node = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": [self.host_name(node).await?]});
        let volume = json!({
            "apiVersion": "v1", "kind": "PersistentVolume",
            "metadata": {
                "name": name, "finalizers": [FINALIZER], "labels": {LABEL: "true"},
                "annotations": {PROVISIONED_BY: PROVISIONER, NODE: node},
            },
            "spec": {
                "capacity": {"storage": quantity(size)},
                "accessModes": claim.access_modes,
                "claimRef": claim.reference,
                "storageClassName": claim.class,
                "persistentVolumeReclaimPolicy": class["reclaimPolicy"],
                "local": {"path": Disk::new(&report.directory, name).data()},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
            },
        });
        match call::create(self.client, VOLUMES, &volume).await {
            Err(error) if error.is_already_exists() => Ok(()),
            created => created.map(drop),
        }
    }

    /// Has the scheduler choose a node again.
    async fn reschedule(
        &mut self,
        path: &str,
        claim: &Claim,
        message: String,
    ) -> Result<(), Error> {
        self.warnings
            .add(&claim.reference, "ProvisioningFailed", message);
        let unselect = |object: &mut Value| {
            let annotations = object["metadata"]["annotations"].as_object_mut();
            Ok(annotations
                .and_then(|it| it.remove(SELECTED_NODE))
                .is_some())
        };
        call::edit(self.client, path, unselect).await.map(drop)
    }

    /// Raises the PV's capacity, and the claim's once the node has grown the file system.
    async fn expand(
        &mut self,
        path: &str,
        claim: &Claim,
        name: &str,
        volume: &Volume,
    ) -> Result<(), Error> {
        let Some(report) = self.report(&volume.node) else {
            return Ok(());
        };
        let size = round(claim.request);
        let mut warn = |message| {
            self.warnings
                .add(&claim.reference, "VolumeResizeFailed", message)
        };
        let (path, target, field, size) = match report.volumes.get(name) {
            _ if volume.size < size && size > report.capacity => {
                warn(too_large(&volume.node, &report));
                return Ok(());
            }
            _ if volume.size < size => (format!("{VOLUMES}/{name}"), "", "spec", size),
            Some(&State::Size(grown)) if grown >= size => {
                (path.to_owned(), "/status", "status", grown)
            }
            Some(State::Failed(cause)) => {
                warn(format!(
                    "Failed to grow the volume while it is mounted; it grows when no pod uses it: {cause}"
                ));
                return Ok(());
            }
            _ => return Ok(()),
        };
        let resize = |object: &mut Value| {
            let storage = &mut object[field]["capacity"]["storage"];
            let current = Quantity::parse(storage.as_str().unwrap_or_default());
            let is_smaller = current.is_ok_and(|it| it.value().unsigned_abs() < size);
            *storage = quantity(size).into();
            Ok(is_smaller)
        };
        call::edit_at(self.client, &path, &format!("{path}{target}"), resize)
            .await
            .map(drop)
    }

    /// Deletes a PV once its node has deleted the data, or if the data is retained or the Node is gone.
    async fn delete(&mut self, name: &str, volume: &Volume) -> Result<(), Error> {
        if volume.is_deletable && self.nodes.get(&cluster_scoped(&volume.node)).is_some() {
            match self
                .report(&volume.node)
                .and_then(|mut it| it.volumes.remove(name))
            {
                Some(State::Deleted) => {}
                Some(State::Failed(cause)) => {
                    self.warnings
                        .add(&volume.reference, "VolumeFailedDelete", cause);
                    return Ok(());
                }
                _ => return Ok(()),
            }
        }
        let ObjectReference {
            uid,
            resource_version,
            ..
        } = volume.reference.clone();
        let (uid, version) = (
            uid.unwrap_or_default(),
            resource_version.unwrap_or_default(),
        );
        let path = format!("{VOLUMES}/{name}");
        let options = call::delete_options(Propagation::Background, &uid, &version);
        match call::delete(self.client, &path, &options).await {
            Err(error) if error.is_not_found() || error.is_conflict() => return Ok(()),
            deleted => deleted?,
        };
        let release = |object: &mut Value| {
            let finalizers = object["metadata"]["finalizers"].as_array_mut();
            Ok(finalizers.is_some_and(|all| all.extract_if(.., |it| it == FINALIZER).count() > 0))
        };
        call::edit(self.client, &path, release).await.map(drop)
    }

    fn report(&self, node: &str) -> Option<Report> {
        self.nodes.get(&cluster_scoped(node))?.report(ANNOTATION)
    }

    async fn host_name(&self, node: &str) -> Result<Value, Error> {
        let mut node = call::get_metadata(self.client, &format!("/api/v1/nodes/{node}")).await?;
        Ok(node["metadata"]["labels"]["kubernetes.io/hostname"].take())
    }
}

fn cluster_scoped(name: &str) -> Key {
    Key {
        namespace: String::new(),
        name: name.to_owned(),
    }
}

/// Up to whole MiB.
fn round(request: u64) -> u64 {
    request.max(MIN_SIZE).next_multiple_of(1 << 20)
}

fn quantity(bytes: u64) -> String {
    Quantity::new(bytes.try_into().unwrap_or(i64::MAX), Format::BinarySi).to_string()
}

fn too_large(node: &str, report: &Report) -> String {
    let capacity = report.capacity >> 20;
    format!("The request is larger than the disk of node {node}, which has {capacity}Mi")
}
