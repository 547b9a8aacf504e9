//! The StatefulSet controller's requests for PVCs: creates them, and applies the retention policy.
//!
//! The garbage collector deletes a PVC with its owner. So an owner is removed based on the cache, but added only once
//! the API server has confirmed the StatefulSet's spec.

use std::collections::HashMap;
use std::sync::Arc;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use reconcile::Error;
use reconcile::events::EventType;

use super::pod::{ordinals, parse_ordinal};
use super::{Sync, claims};
use crate::live;
use crate::object::{Metadata, Object as _};
use crate::pod_summary::PodSummary;

impl Sync<'_> {
    /// Corrects the owners of all PVCs of a set, whatever state their pods are in.
    pub(super) async fn apply_retention(
        &self,
        set: &StatefulSet,
        pods: &[Arc<PodSummary>],
    ) -> Result<(), Error> {
        let namespace = set.namespace().unwrap_or_default();
        let templates = set.spec.volume_claim_templates.iter().flatten();
        let stems = templates
            .map(|it| format!("{}-{}", it.name_any(), set.name_any()))
            .collect();
        let pods: HashMap<_, _> = pods.iter().map(|pod| (&pod.name, pod)).collect();
        let mut result = Ok(());
        for claim in self.informers.claims.with_stems(&namespace, &stems) {
            let Some(name) = claims::pod_name(set, &claim.name_any()) else {
                continue;
            };
            let pod = pods.get(&name);
            result = result.and(
                self.set_owner(set, pod.map(|it| it.metadata()), &claim)
                    .await,
            );
        }
        result
    }

    /// Whether a pod can be deleted now: its PVCs are then deleted with it exactly if the policy says so.
    pub(super) async fn may_delete(
        &self,
        set: &StatefulSet,
        pod: Metadata<'_>,
    ) -> Result<bool, Error> {
        for claim in self.existing_claims(set, pod) {
            self.set_owner(set, Some(pod), &claim).await?;
        }
        let existing = self.existing_claims(set, pod);
        let deletes_data = existing.iter().any(|it| claims::is_owned_by_pod(it, pod));
        Ok(!deletes_data || self.is_confirmed(set).await?)
    }

    /// Creates the PVCs of a new pod. Returns `false` while the garbage collector has yet to delete one of its
    /// predecessor.
    pub(super) async fn prepare_claims(
        &self,
        set: &StatefulSet,
        pod: Metadata<'_>,
    ) -> Result<bool, Error> {
        for claim in self.existing_claims(set, pod) {
            if claim.metadata.deletion_timestamp.is_some() {
                let name = claim.name_any();
                return Err(Error::Malformed(format!("pvc {name} is being deleted")));
            }
            if claims::is_owned_by_pod(&claim, pod) {
                return Ok(false);
            }
        }
        self.create_claims(set, pod).await.map(|()| true)
    }

    /// Creates those of a pod's PVCs that are missing.
    pub(super) async fn create_claims(
        &self,
        set: &StatefulSet,
        pod: Metadata<'_>,
    ) -> Result<(), Error> {
        let informer = &self.informers.claims;
        let namespace = set.namespace().unwrap_or_default();
        for claim in claims::for_pod(set, pod) {
            let name = claim.name_any();
            if informer.find(&namespace, &name).is_some() {
                continue;
            }
            let subject = format!("Pod {} in StatefulSet {}", pod.name, set.name_any());
            if let Err(error) = informer.create(&self.client, &claim).await {
                let message = format!("create Claim {name} for {subject} failed error: {error}");
                self.events
                    .record(set, EventType::Warning, "FailedCreate", message);
                return Err(error);
            }
            let message = format!("create Claim {name} {subject} success");
            self.events
                .record(set, EventType::Normal, "SuccessfulCreate", message);
        }
        Ok(())
    }

    fn existing_claims(
        &self,
        set: &StatefulSet,
        pod: Metadata<'_>,
    ) -> Vec<Arc<PersistentVolumeClaim>> {
        let namespace = set.namespace().unwrap_or_default();
        let find = |claim: &PersistentVolumeClaim| {
            self.informers.claims.find(&namespace, &claim.name_any())
        };
        claims::for_pod(set, pod).iter().filter_map(find).collect()
    }

    async fn set_owner(
        &self,
        set: &StatefulSet,
        pod: Option<Metadata<'_>>,
        claim: &PersistentVolumeClaim,
    ) -> Result<(), Error> {
        let changed = match pod {
            _ if claim.metadata.deletion_timestamp.is_some() => None,
            Some(pod) if set.metadata.deletion_timestamp.is_none() => {
                claims::with_retention_owner(set, pod, claim)
            }
            _ => claims::retained(set, claim),
        };
        let Some(changed) = changed else {
            return Ok(());
        };
        let mut owners = changed.owner_references().iter();
        let adds_owner = owners.any(|it| !claim.owner_references().contains(it));
        if adds_owner && !self.is_confirmed(set).await? {
            return Ok(());
        }
        match self.informers.claims.replace(&self.client, &changed).await {
            Err(error) if error.is_not_found() => return Ok(()),
            written => written?,
        };
        let stays = |pod: &Metadata<'_>| {
            parse_ordinal(set, pod.name).is_some_and(|it| ordinals(set).contains(&it))
        };
        match pod.filter(stays) {
            Some(pod) => self.record_event(set, "update", pod.name, Ok(())),
            None => Ok(()),
        }
    }

    /// Whether the API server has the set with this spec, and is not deleting it. If not, an event is on its way.
    async fn is_confirmed(&self, set: &StatefulSet) -> Result<bool, Error> {
        let (namespace, name) = (set.namespace().unwrap_or_default(), set.name_any());
        let live = live::metadata::<StatefulSet>(&self.client, &namespace, &name).await?;
        Ok(live.is_some_and(|live| {
            live["uid"].as_str() == set.metadata.uid.as_deref()
                && live["generation"].as_i64() == set.metadata.generation
                && live["deletionTimestamp"].is_null()
        }))
    }
}
