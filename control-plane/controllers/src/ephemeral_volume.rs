//! Generic ephemeral volume controller: creates a pod-owned PersistentVolumeClaim (PVC) for each `ephemeral` volume.
//!
//! Source of the rules: Kubernetes, `pkg/controller/volume/ephemeral`.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::core::ObjectMeta;
use kube::{Client, ResourceExt};
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use crate::owner;
use crate::pod_summary::{ClaimVolume, PodSummary};
use crate::shared_informer::Change;
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};

const NAME: &str = "ephemeral-volume-controller";

/// The generic ephemeral volume controller.
#[derive(Debug)]
pub(crate) struct EphemeralVolumes {
    informers: SharedInformers,
}

impl EphemeralVolumes {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }

    async fn sync(&self, client: &Client, events: &Recorder, key: Key) -> Result<Next, Error> {
        let pod = self.informers.pods.get(&key);
        let Some(pod) = pod.filter(|pod| pod.deletion_timestamp.is_none()) else {
            return Ok(Next::Done);
        };
        for volume in volumes(&pod) {
            let Some(claim) = claim(&pod, volume) else {
                continue;
            };
            let name = claim.name_any();
            match self.informers.claims.find(&key.namespace, &name) {
                None => match self.informers.claims.create(client, &claim).await {
                    Ok(_) => {}
                    Err(error) if error.is_namespace_terminating() => {}
                    Err(error) => {
                        let message = format!(
                            "ephemeral volume {}: create PVC {name}: {error}",
                            *volume.name
                        );
                        events.record_ref(
                            pod.object_ref(),
                            EventType::Warning,
                            "FailedBinding",
                            message,
                        );
                        return Err(error);
                    }
                },
                Some(known) if owner::controls(&*pod, &*known) => {}
                Some(_) => {
                    let message = format!(
                        "PVC {}/{name} was not created for pod {}/{} (pod is not owner)",
                        key.namespace, key.namespace, key.name
                    );
                    let note = format!("ephemeral volume {}: {message}", *volume.name);
                    events.record_ref(pod.object_ref(), EventType::Warning, "FailedBinding", note);
                    return Err(Error::Malformed(message));
                }
            }
        }
        Ok(Next::Done)
    }
}

fn volumes(pod: &PodSummary) -> impl Iterator<Item = &ClaimVolume> {
    pod.claims
        .iter()
        .filter(|volume| volume.ephemeral.is_some())
}

fn claim(pod: &PodSummary, volume: &ClaimVolume) -> Option<PersistentVolumeClaim> {
    let template = volume.ephemeral.as_ref()?.volume_claim_template.clone()?;
    let of = template.metadata.unwrap_or_default();
    Some(PersistentVolumeClaim {
        metadata: ObjectMeta {
            name: Some(volume.claim_name.clone()),
            namespace: Some(pod.namespace.to_string()),
            labels: of.labels,
            annotations: of.annotations,
            owner_references: Some(vec![owner::reference(pod)]),
            ..ObjectMeta::default()
        },
        spec: Some(template.spec),
        status: None,
    })
}

#[async_trait]
impl Controller for EphemeralVolumes {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let claims = &self.informers.claims;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("ephemeral_volume"));
        let add = queue.clone();
        let _pods = pods.listen(&client, move |change: &Change<PodSummary>| {
            let needs = |pod: &Arc<PodSummary>| volumes(pod).next().is_some();
            if change.old.is_none() && change.new.as_ref().is_some_and(needs) {
                add.add(change.key.clone());
            }
        });
        let add = queue.clone();
        let _claims = claims.listen(&client, move |change| {
            let Key { namespace, name } = &change.key;
            // The name is that of a pod and a volume, and both may have dashes.
            for (dash, _) in name.match_indices('-').filter(|_| change.new.is_none()) {
                add.add(Key {
                    namespace: namespace.clone(),
                    name: name[..dash].to_owned(),
                });
            }
        });
        tokio::join!(pods.synced(), claims.synced());
        let events = Recorder::new(&client, "ephemeral_volume");
        let keys = || pods.keys_where(|pod| volumes(pod).next().is_some());
        work(&stop, &queue, WORKERS, NAME, keys, |key| {
            self.sync(&client, &events, key)
        })
        .await
    }
}
