//! Reconciles one PersistentVolume: its phase, unbinding, and the reclaim policy once its PVC is deleted.

use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use kube::ResourceExt;
use reconcile::Error;
use reconcile::events::EventType;
use reconcile::queue::Next;

use super::claim::volume_name;
use super::{BOUND_BY_CONTROLLER, Sync};
use crate::live;

/// The annotation with the provisioner that created a PV, and will delete it.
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
            // It is never Available in between, so that neither this controller nor the scheduler gives it away.
            if let Some(claim) = self.former_claim(&volume) {
                return self.bind(&claim, &volume).await;
            }
            // Unbound, or pre-bound to a PVC that is not bound yet.
            self.phase(&volume, "Available", "").await?;
            return Ok(Next::Done);
        };
        let namespace = wanted.namespace.unwrap_or_default();
        let claim_name = wanted.name.unwrap_or_default();
        let cached = self.informers.claims.find(&namespace, &claim_name);
        let claim = cached.as_deref().filter(|claim| claim.uid() == wanted.uid);
        let is_released = match claim.map(volume_name) {
            // The claim's reconcile completes the binding.
            Some("") => return Ok(Next::Done),
            Some(bound) if bound == name => {
                self.phase(&volume, "Bound", "").await?;
                return Ok(Next::Done);
            }
            // It was provisioned for a claim that has found another one; its provisioner deletes it.
            Some(_) => is_disposable(&volume),
            None => true,
        };
        let failure = reclaim_failure(&volume);
        let status = volume.status.as_ref();
        let is_settled = match status.and_then(|status| status.phase.as_deref()) {
            Some("Released") => failure.is_none(),
            phase => phase == Some("Failed"),
        };
        if is_released && is_settled {
            return Ok(Next::Done);
        }
        // A claim that cannot be decoded is missing from the cache, too.
        let live = live::metadata::<PersistentVolumeClaim>(&self.client, &namespace, &claim_name);
        let live = live
            .await?
            .filter(|it| it["uid"].as_str() == wanted.uid.as_deref());
        let version = live.as_ref().and_then(|it| it["resourceVersion"].as_str());
        if version != claim.and_then(|it| it.metadata.resource_version.as_deref()) {
            return Ok(Next::Retry);
        }
        match failure {
            _ if !is_released => self.unbind(&volume).await?,
            None => self.phase(&volume, "Released", "").await?,
            Some((reason, message)) => {
                self.phase(&volume, "Failed", &message).await?;
                self.events
                    .record(&*volume, EventType::Warning, reason, message);
            }
        }
        Ok(Next::Done)
    }

    /// Unbinds a PV whose PVC is bound to another.
    async fn unbind(&self, volume: &PersistentVolume) -> Result<(), Error> {
        let mut changed = volume.clone();
        let spec = changed.spec.get_or_insert_default();
        if volume.annotations().contains_key(BOUND_BY_CONTROLLER) {
            spec.claim_ref = None;
            changed.annotations_mut().remove(BOUND_BY_CONTROLLER);
        } else if let Some(claim) = &mut spec.claim_ref {
            // A user pre-bound it, so the reference by name stays.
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

/// The reason and message of the Event if nothing can apply a volume's reclaim policy.
fn reclaim_failure(volume: &PersistentVolume) -> Option<(&'static str, String)> {
    let spec = volume.spec.as_ref()?;
    let has_deleter = spec.csi.is_some() || volume.annotations().contains_key(PROVISIONED_BY);
    match spec.persistent_volume_reclaim_policy.as_deref()? {
        "Delete" if !has_deleter => Some((
            "VolumeFailedDelete",
            format!(
                "error getting deleter volume plugin for volume {:?}: no deletable volume plugin matched",
                volume.name_any()
            ),
        )),
        "Recycle" => Some((
            "VolumeFailedRecycle",
            "No recycler plugin found for the volume!".to_owned(),
        )),
        _ => None,
    }
}

fn is_disposable(volume: &PersistentVolume) -> bool {
    let spec = volume.spec.as_ref();
    let policy = spec.and_then(|spec| spec.persistent_volume_reclaim_policy.as_deref());
    policy == Some("Delete") && volume.annotations().contains_key(PROVISIONED_BY)
}
