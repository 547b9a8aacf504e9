//! Generation of a pod's ResourceClaims from templates.
//!
//! No claim is generated twice. One that the pod's status does not name yet is found by its owner and annotation. Its
//! name follows from the pod's UID, so a create whose response was lost fails when it is repeated.

use std::collections::HashMap;
use std::time::Duration;

use k8s_openapi::api::resource::v1::ResourceClaim;
use kube::Client;
use reconcile::queue::Next;
use reconcile::{Error, call, decode};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::ResourceClaims;
use crate::object::Object as _;
use crate::owner;
use crate::pod_summary::PodSummary;

/// The annotation that names a claim's entry in the pod's `spec.resourceClaims`.
const ENTRY: &str = "resource.kubernetes.io/pod-claim-name";
/// After this many new claims, other pods get their turn.
const BATCH: usize = 32;

impl ResourceClaims {
    /// Creates the claims that a pod lacks, and names them in its status once all exist.
    pub(super) async fn generate(&self, client: &Client, pod: &PodSummary) -> Result<Next, Error> {
        let owned = self.owned(pod);
        let (mut statuses, mut created) = (Vec::new(), 0);
        for entry in pod.device_claims() {
            let Some(template) = &entry.template else {
                continue;
            };
            let recorded = self
                .claims
                .find(&pod.namespace, entry.claim.as_deref().unwrap_or_default());
            if recorded.is_some_and(|it| owner::controls(pod, &*it)) {
                continue;
            }
            let name = match owned.get(&entry.name) {
                Some(name) => name.clone(),
                None if created == BATCH => return Ok(Next::After(Duration::from_millis(100))),
                None => match self.create(client, pod, &entry.name, template).await {
                    Ok(name) => {
                        created += 1;
                        name
                    }
                    // The watch will show whose it is.
                    Err(error) if error.is_already_exists() => return Ok(Next::Retry),
                    Err(error) if error.is_namespace_terminating() => return Err(error),
                    Err(error) => {
                        return Err(Error::Malformed(format!(
                            "PodResourceClaim {}: {error}",
                            entry.name
                        )));
                    }
                },
            };
            statuses.push(json!({"name": entry.name, "resourceClaimName": name}));
        }
        if !statuses.is_empty() {
            let patch = json!({"metadata": {"uid": pod.uid}, "status": {"resourceClaimStatuses": statuses}});
            self.pods.patch_status(client, pod, &patch).await?;
        }
        Ok(Next::Done)
    }

    /// The names of the claims that were generated for a pod, by entry.
    fn owned(&self, pod: &PodSummary) -> HashMap<String, String> {
        let claims = self
            .claims
            .controlled_by(&pod.namespace, Some(pod.uid.as_str()));
        let names = claims.iter().filter_map(|claim| {
            let entry = claim.metadata.annotations.as_ref()?.get(ENTRY)?;
            Some((entry.clone(), claim.metadata().name.to_owned()))
        });
        names.collect()
    }

    async fn create(
        &self,
        client: &Client,
        pod: &PodSummary,
        entry: &str,
        template: &str,
    ) -> Result<String, Error> {
        // The controller may list templates, but not get them.
        let templates = format!(
            "/apis/resource.k8s.io/v1/namespaces/{}/resourceclaimtemplates",
            *pod.namespace
        );
        let Some(found) = call::find(client, &templates, template).await? else {
            return Err(Error::Malformed(format!(
                "resource claim template {template:?}: resourceclaimtemplate.resource.k8s.io {template:?} not found"
            )));
        };
        let name = claim_name(pod, entry, |name| {
            // A claim that has appeared for this entry meanwhile keeps the name, so that the create fails.
            self.claims.find(&pod.namespace, name).is_some()
                && self.owned(pod).get(entry).is_none_or(|own| own != name)
        });
        let claim: ResourceClaim = decode::from_value(from_template(&found, pod, entry, &name))
            .map_err(|error| {
                Error::Malformed(format!("resource claim template {template:?}: {error}"))
            })?;
        self.claims.create(client, &claim).await?;
        Ok(name)
    }
}

pub(super) fn from_template(template: &Value, pod: &PodSummary, entry: &str, name: &str) -> Value {
    let metadata = &template["spec"]["metadata"];
    let mut annotations = metadata["annotations"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    annotations.insert(ENTRY.to_owned(), entry.into());
    // With `blockOwnerDeletion`, OwnerReferencesPermissionEnforcement would refuse the claim.
    let mut reference = owner::reference(pod);
    reference.block_owner_deletion = None;
    json!({
        "metadata": {
            "namespace": pod.namespace.as_str(),
            "name": name,
            "labels": metadata["labels"],
            "annotations": annotations,
            "ownerReferences": [reference],
        },
        "spec": template["spec"]["spec"],
    })
}

/// The first name of the form `POD-ENTRY-HASH` that is not taken. It has at most 63 characters.
pub(super) fn claim_name(pod: &PodSummary, entry: &str, is_taken: impl Fn(&str) -> bool) -> String {
    const ALPHABET: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
    const BOTH_NAMES: usize = 56;
    let of_entry = entry
        .len()
        .min(BOTH_NAMES - pod.name.len().min(BOTH_NAMES / 2));
    let prefix: String = pod.name.chars().take(BOTH_NAMES - of_entry).collect();
    let mut hash = Sha256::digest(format!("{}/{entry}", pod.uid)).to_vec();
    loop {
        let mut name = format!("{}-{entry:.of_entry$}-", prefix.trim_end_matches('.'));
        name.extend(
            hash[..5]
                .iter()
                .map(|it| char::from(ALPHABET[usize::from(*it) % ALPHABET.len()])),
        );
        if !is_taken(&name) {
            return name;
        }
        hash = Sha256::digest(&hash).to_vec();
    }
}
