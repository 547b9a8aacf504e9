//! Creates, resizes and deletes the PersistentVolumes of local claims.

use std::collections::BTreeMap;

use api::quantity::Quantity;
use async_trait::async_trait;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::{Api, Client};
use reconcile::call::{self, Propagation};
use reconcile::informer::Key;
use reconcile::{Controller, Error, FailureLog, run::until};
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use super::disk::Disk;
use super::missing_class::{self, ForeignClaim};
use super::objects::{
    Claim, FINALIZER, GENERATION, NEWEST_COPY, PENDING, Placement, QUOTA, SELECTED_NODE, Volume,
    asks_for_quota, manifest, quantity,
};
use super::record::{ReclaimPolicy, Record, VolumeType};
use super::{ANNOTATION, CLASS, LABEL, PROVISIONER, Report, State};
use crate::informer::{Changes, Informer, RETRY_INTERVAL, in_process, on_demand};
use crate::nodes::NodeInfo;
use crate::warnings::Warnings;

const VOLUMES: &str = "/api/v1/persistentvolumes";
/// Smaller file systems have no space for a journal.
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
    let claims = changes.watch(Api::all(client.clone()), in_process(), |claim| {
        (ForeignClaim::of(&claim), Claim::of(claim))
    });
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
        let mut own = claims.iter().filter_map(|(_, it)| it.1.as_ref());
        let is_used = !volumes.is_empty() || own.any(|it| it.volume.is_none());
        let start = || changes.watch(Api::all(client.clone()), in_process(), NodeInfo::of);
        let foreign = Vec::from_iter(claims.iter().filter_map(|(_, it)| it.0.as_ref()));
        let warned = missing_class::warn(&client, &foreign, &mut warnings).await;
        failures.track("get the StorageClasses of", "unbound claims", &warned);
        let mut has_failed = warned.is_err();
        if let Some(nodes) = on_demand(&mut nodes, is_used, start) {
            nodes.synced().await;
            let mut pass = Pass {
                client: &client,
                nodes,
                volumes: &volumes,
                warnings: &mut warnings,
                generations: BTreeMap::new(),
            };
            for (key, claim) in &claims {
                let Some(claim) = &claim.1 else { continue };
                let synced = pass.sync_claim(key, claim).await;
                failures.track("provision PersistentVolumeClaim", key, &synced);
                has_failed |= synced.is_err();
            }
            for (key, volume) in volumes.all() {
                let (action, synced) = match &*volume {
                    Some(it) if it.is_finished => {
                        ("delete PersistentVolume", pass.delete(&key.name, it).await)
                    }
                    Some(it) if it.is_pending => {
                        ("update PersistentVolume", pass.confirm(&key.name, it).await)
                    }
                    Some(it) => (
                        "update PersistentVolume",
                        pass.raise_generation(&key.name, it).await,
                    ),
                    None => continue,
                };
                failures.track(action, key, &synced);
                has_failed |= synced.is_err();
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
    /// Those of the reports that were decoded for them, by the name of the Node.
    generations: BTreeMap<String, BTreeMap<String, u64>>,
}

impl Pass<'_> {
    async fn sync_claim(&mut self, key: &Key, claim: &Claim) -> Result<(), Error> {
        let path = format!(
            "/api/v1/namespaces/{}/persistentvolumeclaims/{}",
            key.namespace, key.name
        );
        let own = format!("pvc-{}", claim.reference.uid.as_deref().unwrap_or_default());
        let name = claim.volume.as_ref().unwrap_or(&own);
        let is_bound = |volume: &Volume| {
            let bound = volume.claim.as_ref();
            bound.is_some_and(|it| it.uid == claim.reference.uid)
        };
        match self.volumes.get(&cluster_scoped(name)).as_deref() {
            Some(Some(volume)) if is_bound(volume) && (1..claim.request).contains(&claim.size) => {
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
        let volume_type = volume_type(&class);
        let unsupported = claim.unsupported.or(volume_type.err());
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
        let volume_type = volume_type.unwrap_or(VolumeType::Directory);
        let report = match self.report(node) {
            Some(report) if !report.supports_types => {
                let message = format!("Node {node} needs a newer Pintle for volumes of this class");
                return self.reschedule(path, claim, message).await;
            }
            Some(report) if !report.supports_quotas && asks_for_quota(&class) => {
                let message = format!(
                    "Node {node} has no project quotas: mount XFS with the option prjquota at {} and restart Pintle, \
                     or use a class of the type image",
                    report.directory.display()
                );
                return self.reschedule(path, claim, message).await;
            }
            Some(report) if size <= report.capacity => report,
            Some(report) => return self.reschedule(path, claim, too_large(node, &report)).await,
            None => {
                let message = format!("Node {node} does not offer local volumes");
                return self.reschedule(path, claim, message).await;
            }
        };
        let (namespace, claim_name) = (&claim.reference.namespace, &claim.reference.name);
        let record = Record {
            persistent_volume: name.to_owned(),
            claim: [namespace, claim_name]
                .map(|it| it.as_deref().unwrap_or_default())
                .join("/"),
            reclaim_policy: match class["reclaimPolicy"] == "Delete" {
                true => ReclaimPolicy::Delete,
                false => ReclaimPolicy::Retain,
            },
            volume_type,
            size,
            storage_class: claim.class.clone(),
            access_modes: claim.access_modes.clone(),
        };
        let placement = Placement {
            node,
            host_name: &self.host_name(node).await?,
            disk: &Disk::at(report.directory.join(name)),
        };
        let mut volume = manifest(&record, &placement, &claim.reference);
        volume["metadata"]["annotations"][PENDING] = "true".into();
        if asks_for_quota(&class) {
            volume["metadata"]["annotations"][QUOTA] = "true".into();
        }
        match call::create(self.client, VOLUMES, &volume).await {
            Err(error) if error.is_already_exists() => Ok(()),
            created => created.map(drop),
        }
    }

    /// Records in a PV that its node has created it. From then on pods can use it, and it is never created again.
    async fn confirm(&self, name: &str, volume: &Volume) -> Result<(), Error> {
        let report = self.report(&volume.node).unwrap_or_default();
        if !matches!(report.volumes.get(name), Some(State::Size(_))) {
            return Ok(());
        }
        let confirm = |object: &mut Value| {
            let annotations = object["metadata"]["annotations"].as_object_mut();
            Ok(annotations.and_then(|it| it.remove(PENDING)).is_some())
        };
        let path = format!("{VOLUMES}/{name}");
        call::edit(self.client, &path, confirm).await.map(drop)
    }

    /// Raises a PV's generation to that of the copy on its node, as after a restore of the cluster or an import.
    async fn raise_generation(&mut self, name: &str, volume: &Volume) -> Result<(), Error> {
        if !self.generations.contains_key(&volume.node) {
            let report = self.report(&volume.node).unwrap_or_default();
            self.generations
                .insert(volume.node.clone(), report.generations);
        }
        let reported = self.generations[&volume.node].get(&volume.directory);
        let Some(generation) = reported.filter(|it| **it > volume.generation) else {
            return Ok(());
        };
        let raise = |object: &mut Value| {
            let metadata = &mut object["metadata"];
            // The PV may have been replaced or raised meanwhile.
            let current = metadata["annotations"][GENERATION].as_str();
            let current: u64 = current.and_then(|it| it.parse().ok()).unwrap_or(0);
            let is_same = metadata["uid"].as_str() == volume.reference.uid.as_deref()
                && volume.generation == current;
            let Some(annotations) = metadata["annotations"].as_object_mut() else {
                return Ok(false);
            };
            annotations.insert(GENERATION.to_owned(), generation.to_string().into());
            annotations.remove(NEWEST_COPY);
            Ok(is_same)
        };
        let path = format!("{VOLUMES}/{name}");
        call::edit(self.client, &path, raise).await.map(drop)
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
        let (changed, target, field, size) = match report.volumes.get(name) {
            _ if volume.record.size < size && size > report.capacity => {
                warn(too_large(&volume.node, &report));
                return Ok(());
            }
            _ if volume.record.size < size => (format!("{VOLUMES}/{name}"), "", "spec", size),
            Some(&State::Size(grown)) if grown >= size => {
                (path.to_owned(), "/status", "status", grown)
            }
            Some(State::Failed(cause)) => {
                warn(format!("Failed to grow the volume: {cause}"));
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
        self.record_allocation(path, claim).await?;
        call::edit_at(self.client, &changed, &format!("{changed}{target}"), resize)
            .await
            .map(drop)
    }

    /// Raises the claim's `allocatedResources`, so that quota still counts an expansion after its request is lowered.
    async fn record_allocation(&self, path: &str, claim: &Claim) -> Result<(), Error> {
        let allocate = |object: &mut Value| {
            let is_same = object["metadata"]["uid"].as_str() == claim.reference.uid.as_deref();
            let storage = &mut object["status"]["allocatedResources"]["storage"];
            let current = Quantity::parse(storage.as_str().unwrap_or_default());
            let is_enough = current.is_ok_and(|it| it.value().unsigned_abs() >= claim.request);
            *storage = quantity(claim.request).into();
            Ok(is_same && !is_enough)
        };
        call::edit_at(self.client, path, &format!("{path}/status"), allocate)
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
            // The PV may have been created again meanwhile.
            let is_same = object["metadata"]["uid"] == uid;
            let finalizers = object["metadata"]["finalizers"]
                .as_array_mut()
                .filter(|_| is_same);
            Ok(finalizers.is_some_and(|all| all.extract_if(.., |it| it == FINALIZER).count() > 0))
        };
        call::edit(self.client, &path, release).await.map(drop)
    }

    fn report(&self, node: &str) -> Option<Report> {
        self.nodes.get(&cluster_scoped(node))?.report(ANNOTATION)
    }

    async fn host_name(&self, node: &str) -> Result<String, Error> {
        let node = call::get_metadata(self.client, &format!("/api/v1/nodes/{node}")).await?;
        Ok(call::text(&node, "/metadata/labels/kubernetes.io~1hostname").to_owned())
    }
}

/// The type of a class's volumes, or else the feature of the class that is not supported.
pub(super) fn volume_type(class: &Value) -> Result<VolumeType, &'static str> {
    let parameters = class["parameters"].as_object();
    if class.get("mountOptions").is_some() {
        return Err("mountOptions");
    }
    if parameters.is_some_and(|all| all.keys().any(|key| key != "type")) {
        return Err("parameters other than type");
    }
    match class["parameters"]["type"].as_str().map(VolumeType::parse) {
        None => Ok(VolumeType::Directory),
        Some(Some(chosen @ (VolumeType::Directory | VolumeType::Image))) => Ok(chosen),
        Some(_) if asks_for_quota(class) => Ok(VolumeType::Directory),
        Some(_) => Err("a type other than directory, image or quota"),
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

fn too_large(node: &str, report: &Report) -> String {
    let capacity = report.capacity >> 20;
    format!("The request is larger than the disk of node {node}, which has {capacity}Mi")
}
