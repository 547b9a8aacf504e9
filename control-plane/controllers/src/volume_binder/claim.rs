//! Reconciles one PersistentVolumeClaim: binds it, requests dynamic provisioning, or marks it Pending or Lost.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{ObjectReference, PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::ResourceExt;
use reconcile::Error;
use reconcile::events::EventType;
use reconcile::informer::Key;
use reconcile::queue::Next;

use super::{BIND_COMPLETED, BOUND_BY_CONTROLLER, Sync, matching};
use crate::object::Object as _;
use crate::{live, pods};

const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// The annotations that name a PVC's provisioner, which may read either.
const PROVISIONER: [&str; 2] = [
    "volume.kubernetes.io/storage-provisioner",
    "volume.beta.kubernetes.io/storage-provisioner",
];
/// The provisioner of classes without dynamic provisioning.
const NO_PROVISIONER: &str = "kubernetes.io/no-provisioner";

/// Whether a claim has been bound once.
pub(super) fn is_bound(claim: &PersistentVolumeClaim) -> bool {
    claim.annotations().contains_key(BIND_COMPLETED)
}

/// The PVC's `spec.volumeName`; empty for none.
pub(super) fn volume_name(claim: &PersistentVolumeClaim) -> &str {
    let spec = claim.spec.as_ref();
    spec.and_then(|spec| spec.volume_name.as_deref())
        .unwrap_or_default()
}

impl Sync<'_> {
    pub(super) async fn claim(&self, key: Key) -> Result<Next, Error> {
        let Some(claim) = self.informers.claims.get(&key) else {
            return Ok(Next::Done);
        };
        let name = volume_name(&claim);
        let volume = self.informers.volumes.find("", name);
        match (is_bound(&claim), volume) {
            (true, Some(volume)) if matching::is_open_to(&volume, &claim) => {
                if matching::is_too_small(&volume, &claim) {
                    let message = "waiting for an external controller to expand this PVC";
                    self.events
                        .record(&*claim, EventType::Normal, "ExternalExpanding", message);
                }
                self.bind(&claim, &volume).await
            }
            (true, volume) => self.lost(&claim, volume.as_deref()).await,
            (false, Some(volume)) => self.requested(&claim, &volume).await,
            (false, None) if !name.is_empty() => self.pending(&claim).await,
            (false, None) => self.search(&claim).await,
        }
    }

    /// The bound claim that a volume belongs to although its `claimRef` lacks a UID: the volume was created again, or
    /// edited.
    pub(super) fn former_claim(
        &self,
        volume: &PersistentVolume,
    ) -> Option<Arc<PersistentVolumeClaim>> {
        let mut claims = self
            .informers
            .claims
            .of_volume(&volume.name_any())
            .into_iter();
        claims.find(|claim| is_bound(claim) && matching::is_open_to(volume, claim))
    }

    /// Handles a PVC that requests a specific PV.
    async fn requested(
        &self,
        claim: &PersistentVolumeClaim,
        volume: &PersistentVolume,
    ) -> Result<Next, Error> {
        let name = volume.name_any();
        if matching::is_for(volume, claim) {
            return self.bind(claim, volume).await;
        }
        if !matching::is_open_to(volume, claim) || self.former_claim(volume).is_some() {
            let message = format!("volume {name:?} already bound to a different claim.");
            self.events
                .record(claim, EventType::Warning, "FailedBinding", message);
            return self.pending(claim).await;
        }
        match matching::check(volume, claim) {
            Ok(()) => self.bind(claim, volume).await,
            Err(why) => {
                let message = format!("Cannot bind to requested volume {name:?}: {why}");
                self.events
                    .record(claim, EventType::Warning, "VolumeMismatch", message);
                self.pending(claim).await
            }
        }
    }

    async fn search(&self, claim: &PersistentVolumeClaim) -> Result<Next, Error> {
        let mut volumes = self.informers.volumes.open_to(&claim.metadata().key());
        let name = matching::class_of(claim);
        let class = name
            .as_ref()
            .and_then(|name| self.informers.classes.find("", name));
        let waits = |class: &Arc<StorageClass>| {
            class.volume_binding_mode.as_deref() == Some("WaitForFirstConsumer")
        };
        let is_delayed = class.as_ref().is_some_and(waits);
        while let Some(volume) = matching::find(claim, &volumes, is_delayed) {
            if matching::is_for(&volume, claim) || self.former_claim(&volume).is_none() {
                return self.bind(claim, &volume).await;
            }
            volumes.retain(|other| !Arc::ptr_eq(other, &volume));
        }
        if name.is_none() && self.choose_class(claim).await? {
            return Ok(Next::Done);
        }
        match (name.filter(|name| !name.is_empty()), class) {
            (None, _) => {
                let message =
                    "no persistent volumes available for this claim and no storage class is set";
                self.events
                    .record(claim, EventType::Normal, "FailedBinding", message);
            }
            (Some(_), Some(_))
                if is_delayed && !claim.annotations().contains_key(SELECTED_NODE) =>
            {
                self.report_delay(claim);
            }
            (Some(name), None) => {
                let message = format!("storageclass.storage.k8s.io {name:?} not found");
                self.events
                    .record(claim, EventType::Warning, "ProvisioningFailed", message);
            }
            (Some(_), Some(class)) => return self.provision(claim, &class).await,
        }
        self.pending(claim).await
    }

    /// Emits an Event that says whether a claim waits for a pod, or for the scheduler.
    fn report_delay(&self, claim: &PersistentVolumeClaim) {
        let users = self.informers.pods.of_claim(&claim.metadata().key());
        let consumer = users.iter().find(|pod| pods::node(pod).is_empty());
        let (reason, message) = match consumer.map(|pod| pod.name.clone()) {
            Some(pod) => (
                "WaitForPodScheduled",
                format!("waiting for pod {pod} to be scheduled"),
            ),
            None => (
                "WaitForFirstConsumer",
                "waiting for first consumer to be created before binding".to_owned(),
            ),
        };
        self.events
            .record(claim, EventType::Normal, reason, message);
    }

    /// Assigns the default StorageClass, once there is one, to a PVC without a class.
    async fn choose_class(&self, claim: &PersistentVolumeClaim) -> Result<bool, Error> {
        let all = self
            .informers
            .classes
            .all()
            .into_iter()
            .map(|(_, class)| class);
        let is_default = |class: &Arc<StorageClass>| {
            class
                .annotations()
                .get(DEFAULT_CLASS)
                .is_some_and(|it| it == "true")
        };
        let newest = all
            .filter(is_default)
            .max_by_key(|it| (it.creation_timestamp(), it.name_any()));
        let Some(class) = newest else {
            return Ok(false);
        };
        let mut changed = claim.clone();
        changed.spec.get_or_insert_default().storage_class_name = Some(class.name_any());
        self.informers
            .claims
            .replace(&self.client, &changed)
            .await?;
        Ok(true)
    }

    /// Requests a PV from the class's provisioner.
    async fn provision(
        &self,
        claim: &PersistentVolumeClaim,
        class: &StorageClass,
    ) -> Result<Next, Error> {
        let provisioner = &class.provisioner;
        if provisioner == NO_PROVISIONER {
            let message = format!("no volume plugin matched name: {provisioner}");
            self.events
                .record(claim, EventType::Warning, "ProvisioningFailed", message);
            return self.pending(claim).await;
        }
        let mut changed = claim.clone();
        for annotation in PROVISIONER {
            changed
                .annotations_mut()
                .insert(annotation.to_owned(), provisioner.clone());
        }
        if changed != *claim {
            self.informers
                .claims
                .replace(&self.client, &changed)
                .await?;
            return Ok(Next::Done);
        }
        let message = format!(
            "Waiting for a volume to be created either by the external provisioner '{provisioner}' or manually by the system \
             administrator. If volume creation is delayed, please verify that the provisioner is running and \
             correctly registered."
        );
        self.events
            .record(claim, EventType::Normal, "ExternalProvisioning", message);
        self.pending(claim).await
    }

    async fn pending(&self, claim: &PersistentVolumeClaim) -> Result<Next, Error> {
        let mut changed = claim.clone();
        let status = changed.status.get_or_insert_default();
        status.phase = Some("Pending".to_owned());
        status.access_modes = None;
        status.capacity = None;
        self.write_claim_status(claim, &changed).await
    }

    /// The volume of a bound claim is missing, or belongs to another claim.
    async fn lost(
        &self,
        claim: &PersistentVolumeClaim,
        volume: Option<&PersistentVolume>,
    ) -> Result<Next, Error> {
        let mut changed = claim.clone();
        let status = changed.status.get_or_insert_default();
        if status.phase.as_deref() == Some("Lost") {
            return Ok(Next::Done);
        }
        let name = volume_name(claim);
        if !live::agrees(&self.client, "", name, volume).await? {
            return Ok(Next::Retry);
        }
        status.phase = Some("Lost".to_owned());
        status.access_modes = None;
        status.capacity = None;
        self.write_claim_status(claim, &changed).await?;
        let (reason, message) = match volume {
            Some(_) => (
                "ClaimMisbound",
                "Two claims are bound to the same volume, this one is bound incorrectly",
            ),
            None if name.is_empty() => (
                "ClaimLost",
                "Bound claim has lost reference to PersistentVolume. Data on the volume is lost!",
            ),
            None => (
                "ClaimLost",
                "Bound claim has lost its PersistentVolume. Data on the volume is lost!",
            ),
        };
        self.events
            .record(claim, EventType::Warning, reason, message);
        Ok(Next::Done)
    }

    async fn write_claim_status(
        &self,
        old: &PersistentVolumeClaim,
        new: &PersistentVolumeClaim,
    ) -> Result<Next, Error> {
        if old != new {
            self.informers
                .claims
                .replace_status(&self.client, new)
                .await?;
        }
        Ok(Next::Done)
    }

    /// Binds a PV and a PVC to each other, and skips the steps that are already done.
    pub(super) async fn bind(
        &self,
        claim: &PersistentVolumeClaim,
        volume: &PersistentVolume,
    ) -> Result<Next, Error> {
        let mut changed = volume.clone();
        let spec = changed.spec.get_or_insert_default();
        let was_chosen = spec.claim_ref.is_none();
        let uid = spec.claim_ref.as_ref().and_then(|claim| claim.uid.clone());
        if uid.is_none() || uid != claim.uid() {
            spec.claim_ref = Some(ObjectReference {
                api_version: Some("v1".to_owned()),
                kind: Some("PersistentVolumeClaim".to_owned()),
                name: claim.metadata.name.clone(),
                namespace: claim.metadata.namespace.clone(),
                resource_version: claim.resource_version(),
                uid: claim.uid(),
                ..ObjectReference::default()
            });
        }
        if was_chosen {
            changed
                .annotations_mut()
                .insert(BOUND_BY_CONTROLLER.to_owned(), "yes".to_owned());
        }
        let volume = if changed == *volume {
            changed
        } else if !live::is_current(&self.client, claim).await? {
            // A volume that is given to a deleted claim is reclaimed.
            return Ok(Next::Retry);
        } else {
            self.informers
                .volumes
                .replace(&self.client, &changed)
                .await?
        };
        self.phase(&volume, "Bound", "").await?;
        let mut changed = claim.clone();
        let spec = changed.spec.get_or_insert_default();
        if spec.volume_name.as_deref().unwrap_or_default().is_empty() {
            spec.volume_name = Some(volume.name_any());
            changed
                .annotations_mut()
                .insert(BOUND_BY_CONTROLLER.to_owned(), "yes".to_owned());
        }
        changed
            .annotations_mut()
            .insert(BIND_COMPLETED.to_owned(), "yes".to_owned());
        let claim = if changed == *claim {
            changed
        } else {
            self.informers
                .claims
                .replace(&self.client, &changed)
                .await?
        };
        let spec = volume.spec.unwrap_or_default();
        let mut changed = claim.clone();
        let status = changed.status.get_or_insert_default();
        status.access_modes = spec.access_modes;
        if status.phase.as_deref() != Some("Bound") {
            status.phase = Some("Bound".to_owned());
            status.capacity = spec.capacity;
            status.current_volume_attributes_class_name = spec.volume_attributes_class_name;
        }
        self.write_claim_status(&claim, &changed).await
    }
}
