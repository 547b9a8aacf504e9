//! Reconciles one PersistentVolume: its phase, unbinding, and the reclaim policy once its PVC is deleted.

use k8s_openapi::api::core::v1::PersistentVolume;
use kube::ResourceExt;
use reconcile::Error;
use reconcile::events::EventType;
use reconcile::queue::Next;

use super::{BOUND_BY_CONTROLLER, Sync};

/// Who made a volume, and will delete it.
const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";

impl Sync<'_> {
    pub(super) async fn volume(&self, name: String) -> Result<Next, Error> {
        let Some(volume) = self.informers.volumes.find("", &name) else {
            return Ok(Next::Done);
        };
        let spec = volume.spec.clone().unwrap_or_default();
        let wanted = spec
            .claim_ref
            .filter(|claim| claim.uid.as_ref().is_some_and(|uid| !uid.is_empty()));
        let Some(wanted) = wanted else {
            // Free, or set aside for a claim that has not come yet.
            self.phase(&volume, "Available", "").await?;
            return Ok(Next::Done);
        };
        let namespace = wanted.namespace.unwrap_or_default();
        let claim = self
            .informers
            .claims
            .find(&namespace, wanted.name.as_deref().unwrap_or_default());
        let Some(claim) = claim.filter(|claim| claim.uid() == wanted.uid) else {
            self.informers
                .claims
                .check_decodable(|it| it.uid == wanted.uid)?;
            self.release(&volume).await?;
            return Ok(Next::Done);
        };
        let bound = claim
            .spec
            .as_ref()
            .and_then(|spec| spec.volume_name.clone());
        match bound.filter(|bound| !bound.is_empty()) {
            // The look at the claim goes on with it.
            None => {}
            Some(bound) if bound == name => self.phase(&volume, "Bound", "").await?,
            // It was provisioned for a claim that has found another one; its provisioner deletes it.
            Some(_) if is_disposable(&volume) => self.release(&volume).await?,
            Some(_) => self.unbind(&volume).await?,
        }
        Ok(Next::Done)
    }

    /// The claim is gone: what becomes of the volume is what its policy says.
    async fn release(&self, volume: &PersistentVolume) -> Result<(), Error> {
        let phase = volume
            .status
            .as_ref()
            .and_then(|status| status.phase.as_deref());
        if matches!(phase, Some("Released" | "Failed")) {
            return Ok(());
        }
        let policy = volume
            .spec
            .as_ref()
            .and_then(|spec| spec.persistent_volume_reclaim_policy.as_deref());
        let name = volume.name_any();
        let (reason, message) = match policy {
            Some("Delete") if !volume.annotations().contains_key(PROVISIONED_BY) => (
                "VolumeFailedDelete",
                format!(
                    "error getting deleter volume plugin for volume {name:?}: no deletable volume plugin matched"
                ),
            ),
            Some("Recycle") => (
                "VolumeFailedRecycle",
                "No recycler plugin found for the volume!".to_owned(),
            ),
            _ => return self.phase(volume, "Released", "").await,
        };
        self.phase(volume, "Failed", &message).await?;
        self.events
            .record(volume, EventType::Warning, reason, message);
        Ok(())
    }

    /// The claim has another volume.
    async fn unbind(&self, volume: &PersistentVolume) -> Result<(), Error> {
        let mut changed = volume.clone();
        let spec = changed.spec.get_or_insert_default();
        if volume.annotations().contains_key(BOUND_BY_CONTROLLER) {
            spec.claim_ref = None;
            changed.annotations_mut().remove(BOUND_BY_CONTROLLER);
        } else if let Some(claim) = &mut spec.claim_ref {
            // People have set it aside, and only its name.
            claim.uid = None;
            claim.resource_version = None;
        }
        let written = self
            .informers
            .volumes
            .replace(&self.client, &changed)
            .await?;
        self.phase(&written, "Available", "").await
    }

    pub(super) async fn phase(
        &self,
        volume: &PersistentVolume,
        phase: &str,
        message: &str,
    ) -> Result<(), Error> {
        let mut changed = volume.clone();
        let status = changed.status.get_or_insert_default();
        if status.phase.as_deref() == Some(phase) {
            return Ok(());
        }
        status.phase = Some(phase.to_owned());
        status.message = Some(message.to_owned()).filter(|message| !message.is_empty());
        self.informers
            .volumes
            .replace_status(&self.client, &changed)
            .await?;
        Ok(())
    }
}

fn is_disposable(volume: &PersistentVolume) -> bool {
    let spec = volume.spec.as_ref();
    let policy = spec.and_then(|spec| spec.persistent_volume_reclaim_policy.as_deref());
    policy == Some("Delete") && volume.annotations().contains_key(PROVISIONED_BY)
}
