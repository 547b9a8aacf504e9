//! ResourceClaim controller: generates the claims of pods from templates, reserves allocated claims for pods that
//! bypassed the scheduler, and releases the claims of pods that are done.
//!
//! Source of the rules: Kubernetes, `pkg/controller/resourceclaim`.

mod generate;
mod release;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::run::until;
use reconcile::{Controller, Error};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::device_summary::{Claim, Template};
use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::shared_informer::{Change, SharedInformer};
use crate::shared_informers::SharedInformers;
use crate::work::work;
use crate::{owner, pods};

pub(crate) const NAME: &str = "resourceclaim-controller";
const WORKERS: usize = 16;
/// No event reports that a quota allows a claim again.
const MAX_BACKOFF: Duration = Duration::from_secs(60);

/// The ResourceClaim controller. Clones share its informers.
#[derive(Clone, Debug)]
pub(crate) struct ResourceClaims {
    pods: SharedInformer<PodSummary>,
    claims: SharedInformer<Claim>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Item {
    Pod(Key),
    Claim(Key),
}

impl ResourceClaims {
    pub(crate) fn new(informers: &SharedInformers, claims: &SharedInformer<Claim>) -> Self {
        Self {
            pods: informers.pods.clone(),
            claims: claims.clone(),
        }
    }

    async fn sync(&self, client: &Client, events: &Recorder, item: Item) -> Result<Next, Error> {
        let result = match item {
            Item::Pod(key) => self.sync_pod(client, events, &key).await,
            Item::Claim(key) => self.release(client, &key).await.map(|()| Next::Done),
        };
        match result {
            Err(error) if error.is_namespace_gone() => Ok(Next::Done),
            other => other,
        }
    }

    async fn sync_pod(&self, client: &Client, events: &Recorder, key: &Key) -> Result<Next, Error> {
        let Some(pod) = self.pods.get(key).filter(|it| needs_claims(it)) else {
            return Ok(Next::Done);
        };
        let next = self.generate(client, &pod).await.inspect_err(|error| {
            if !error.is_namespace_gone() {
                let reason = "FailedResourceClaimCreation";
                events.record_ref(
                    pod.object_ref(),
                    EventType::Warning,
                    reason,
                    error.to_string(),
                );
            }
        })?;
        if !pod.node.is_empty() {
            self.reserve(client, &pod).await?;
        }
        Ok(next)
    }

    /// Reserves the allocated claims of a bound pod, without which its kubelet does not start it.
    async fn reserve(&self, client: &Client, pod: &PodSummary) -> Result<(), Error> {
        for entry in pod.device_claims() {
            let name = entry.claim.as_deref().unwrap_or_default();
            if let Some(claim) = self.claims.find(&pod.namespace, name)
                && claim.status.allocation.is_some()
                && !claim.metadata().is_deleting
                && (entry.template.is_none() || owner::controls(pod, &*claim))
                && !claim.pods().any(|it| it.uid == pod.uid)
            {
                let patch = json!({
                    "metadata": {"resourceVersion": claim.metadata.resource_version},
                    "status": {"reservedFor": [{"resource": "pods", "name": pod.name, "uid": pod.uid}]},
                });
                self.claims.patch_status(client, &claim, &patch).await?;
            }
        }
        Ok(())
    }

    fn on_pod(&self, queue: &Queue<Item>, change: &Change<PodSummary>) {
        let new = change.new.as_deref();
        if new.is_some_and(needs_claims) {
            queue.add(Item::Pod(change.key.clone()));
        }
        for pod in change.states() {
            if new.is_none_or(|new| new.uid != pod.uid || is_done(new)) {
                // The pod's status may not name all claims that were created for it.
                let owned = self
                    .claims
                    .controlled_by(&pod.namespace, Some(pod.uid.as_str()));
                for key in owned
                    .iter()
                    .map(|it| it.metadata().key())
                    .chain(pod.device_claim_keys())
                {
                    queue.add(Item::Claim(key));
                }
            }
        }
    }

    fn on_claim(&self, queue: &Queue<Item>, change: &Change<Claim>) {
        queue.add(Item::Claim(change.key.clone()));
        let owner = change
            .states()
            .find_map(|it| owner::controller_key::<Pod>(&it.metadata));
        if let Some(owner) = owner {
            queue.add(Item::Pod(owner));
        } else if change
            .new
            .as_ref()
            .is_some_and(|it| it.status.allocation.is_some())
        {
            let name = Some(&change.key.name);
            self.enqueue_pods(queue, &change.key.namespace, |pod| {
                !pod.node.is_empty()
                    && pod
                        .device_claims()
                        .iter()
                        .any(|it| it.claim.as_ref() == name)
            });
        }
    }

    fn on_template(&self, queue: &Queue<Item>, change: &Change<Template>) {
        let name = Some(&change.key.name);
        self.enqueue_pods(queue, &change.key.namespace, |pod| {
            pod.device_claims()
                .iter()
                .any(|it| it.template.as_ref() == name)
        });
    }

    fn enqueue_pods(
        &self,
        queue: &Queue<Item>,
        namespace: &str,
        wanted: impl Fn(&PodSummary) -> bool,
    ) {
        let pods = self.pods.with_device_claims(namespace);
        for pod in pods.iter().filter(|pod| wanted(pod)) {
            queue.add(Item::Pod(pod.metadata().key()));
        }
    }

    fn items(&self) -> Vec<Item> {
        let pods = self
            .pods
            .keys_where(needs_claims)
            .into_iter()
            .map(Item::Pod);
        pods.chain(self.claims.keys().into_iter().map(Item::Claim))
            .collect()
    }
}

#[async_trait]
impl Controller for ResourceClaims {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let queue = Arc::new(Queue::<Item>::new(MAX_BACKOFF).named("resource_claim"));
        let (this, add) = (self.clone(), queue.clone());
        let _claims = self
            .claims
            .listen(&client, move |change| this.on_claim(&add, change));
        until(&stop, async {
            // This never ends if the server lacks the resource.
            self.claims.synced().await;
            let (this, add) = (self.clone(), queue.clone());
            let _pods = self
                .pods
                .listen(&client, move |change| this.on_pod(&add, change));
            let (this, add) = (self.clone(), queue.clone());
            let templates = SharedInformer::<Template>::default();
            let _templates =
                templates.listen(&client, move |change| this.on_template(&add, change));
            self.pods.synced().await;
            let events = Recorder::new(&client, "resource_claim");
            let sync = |item: Item| self.sync(&client, &events, item);
            work(&stop, &queue, WORKERS, NAME, || self.items(), sync).await
        })
        .await
    }
}

fn needs_claims(pod: &PodSummary) -> bool {
    !pod.device_claims().is_empty() && pods::is_active(pod)
}

/// Whether no container of the pod runs or ever will.
fn is_done(pod: &PodSummary) -> bool {
    let is_deleted = pod.deletion_timestamp.is_some() && !pod.is_deletion_assumed;
    pods::is_finished(pod) || is_deleted && pod.node.is_empty()
}
