//! Release of ResourceClaims: reservations, the allocation, the finalizer, and claims that belong to one pod.
//!
//! Each patch is conditional on the resource version, because the scheduler may reserve the claim at the same time.

use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use reconcile::Error;
use reconcile::informer::Key;
use serde_json::{Value, json};

use super::{ResourceClaims, is_done};
use crate::device_summary::{Claim, Consumer};
use crate::object::Object as _;
use crate::shared_informer::Grace;
use crate::{live, owner};

/// The scheduler adds it before it allocates. An allocation without it is someone else's to remove.
pub(super) const FINALIZER: &str = "resource.kubernetes.io/delete-protection";

impl ResourceClaims {
    pub(super) async fn release(&self, client: &Client, key: &Key) -> Result<(), Error> {
        let Some(mut claim) = self.claims.get(key) else {
            return Ok(());
        };
        let consumers: Vec<Consumer> = claim.pods().cloned().collect();
        let mut stale = Vec::new();
        for consumer in consumers {
            if self.has_ended(client, &key.namespace, &consumer).await? {
                stale.push(consumer.uid);
            }
        }
        let deallocates = deallocates(&claim, &stale);
        if let Some(status) = status_patch(&claim, &stale) {
            let patch = json!({"metadata": {"resourceVersion": claim.metadata.resource_version}, "status": status});
            claim = self
                .claims
                .patch_status(client, &claim, &patch)
                .await?
                .into();
        }
        if deallocates {
            let patch = json!({"metadata": {
                "resourceVersion": claim.metadata.resource_version,
                "$deleteFromPrimitiveList/finalizers": [FINALIZER],
            }});
            self.claims.patch(client, &claim, &patch).await?;
        }
        // The garbage collector deletes the claims of a pod that is gone.
        let pod = owner::controller_key::<Pod>(&claim.metadata).and_then(|it| self.pods.get(&it));
        let is_obsolete = pod.is_some_and(|it| is_done(&it) && owner::controls(&*it, &*claim));
        if is_obsolete && claim.status.reserved_for.is_empty() && !claim.metadata().is_deleting {
            self.claims.delete(client, &claim, Grace::Own).await?;
        }
        Ok(())
    }

    async fn has_ended(
        &self,
        client: &Client,
        namespace: &str,
        pod: &Consumer,
    ) -> Result<bool, Error> {
        if let Some(cached) = self
            .pods
            .find(namespace, &pod.name)
            .filter(|it| it.uid == pod.uid)
        {
            return Ok(is_done(&cached));
        }
        // A reservation may have any text as its name, which must not become a path.
        let is_valid = |it: u8| it.is_ascii_alphanumeric() || it == b'-' || it == b'.';
        if !pod.name.bytes().all(is_valid) || pod.name.starts_with('.') {
            return Ok(true);
        }
        // The scheduler may have seen the pod first.
        let live = live::metadata::<Pod>(client, namespace, &pod.name).await?;
        Ok(live.is_none_or(|it| it["uid"] != pod.uid.as_str()))
    }
}

/// The patch of a claim's status that removes the reservations with these UIDs.
pub(super) fn status_patch(claim: &Claim, stale: &[String]) -> Option<Value> {
    if deallocates(claim, stale) && claim.status.allocation.is_some() {
        return Some(json!({"allocation": null, "reservedFor": null}));
    }
    let removed: Vec<Value> = stale
        .iter()
        .map(|uid| json!({"$patch": "delete", "uid": uid}))
        .collect();
    (!removed.is_empty()).then(|| json!({"reservedFor": removed}))
}

/// A claim that never had a consumer keeps its allocation and finalizer until it is deleted: the scheduler may be
/// about to reserve it.
fn deallocates(claim: &Claim, stale: &[String]) -> bool {
    let metadata = claim.metadata();
    metadata.finalizers.iter().any(|it| it == FINALIZER)
        && stale.len() == claim.status.reserved_for.len()
        && (metadata.is_deleting || !stale.is_empty())
}
