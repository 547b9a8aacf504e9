//! PVC and PV protection controllers: finalizers keep a PVC while a pod uses it, and a PV while it is bound.
//!
//! Source of the rules: Kubernetes, `pkg/controller/volume/pvcprotection` and `pvprotection`.

pub(crate) mod attributes_class;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::{Client, ResourceExt};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error, call};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::intern::Interner;
use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::resync;
use crate::shared_informer::{Change, Kind, SharedInformer};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use crate::{owner, pods};

const CLAIM: &str = "kubernetes.io/pvc-protection";
const VOLUME: &str = "kubernetes.io/pv-protection";

/// The PVC protection controller.
#[derive(Debug)]
pub struct ClaimProtection {
    informers: SharedInformers,
}

/// The PV protection controller.
#[derive(Debug)]
pub(crate) struct VolumeProtection {
    informers: SharedInformers,
}

impl ClaimProtection {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }

    async fn sync(&self, client: &Client, key: Key) -> Result<Next, Error> {
        let Some(claim) = self.informers.claims.get(&key) else {
            return Ok(Next::Done);
        };
        let is_protected = claim.finalizers().iter().any(|it| it == CLAIM);
        if is_protected && claim.metadata.deletion_timestamp.is_some() {
            let pods = &self.informers.pods;
            pods.check_decodable(|it| it.namespace == claim.metadata.namespace)?;
            if pods.of_claim(&key).iter().any(|pod| uses(pod, &claim)) {
                return Ok(Next::Done);
            }
            // The cache may never see that pod, so no event can be relied on.
            if has_live_user(client, &claim).await? {
                return Ok(Next::Retry);
            }
        }
        protect(client, &self.informers.claims, &claim, CLAIM, || false).await?;
        Ok(Next::Done)
    }
}

impl VolumeProtection {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }

    async fn sync(&self, client: &Client, name: String) -> Result<Next, Error> {
        let Some(volume) = self.informers.volumes.find("", &name) else {
            return Ok(Next::Done);
        };
        let phase = volume
            .status
            .as_ref()
            .and_then(|status| status.phase.as_deref());
        let is_bound = || phase == Some("Bound");
        protect(client, &self.informers.volumes, &volume, VOLUME, is_bound).await?;
        Ok(Next::Done)
    }
}

/// Adds the protection finalizer, or removes it from a deleted object that is no longer used.
async fn protect<K: Kind>(
    client: &Client,
    informer: &SharedInformer<K>,
    object: &K,
    finalizer: &str,
    is_used: impl Fn() -> bool,
) -> Result<(), Error> {
    let mut changed = object.clone();
    let is_protected = object.finalizers().iter().any(|found| found == finalizer);
    match (object.meta().deletion_timestamp.is_some(), is_protected) {
        (true, true) if !is_used() => changed.finalizers_mut().retain(|found| found != finalizer),
        (false, false) => changed.finalizers_mut().push(finalizer.to_owned()),
        _ => return Ok(()),
    }
    match informer.replace(client, &changed).await {
        Err(error) if !error.is_not_found() => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Whether a pod needs a claim. One without a node does not: it can still be kept from starting. Nor does an ephemeral
/// volume use a claim that merely has its name.
fn uses(pod: &PodSummary, claim: &PersistentVolumeClaim) -> bool {
    let mut volumes = pod
        .claims
        .iter()
        .filter(|it| it.claim_name == claim.metadata().name);
    let owns = || owner::controls(pod, claim) && !pods::is_finished(pod);
    !pods::node(pod).is_empty() && volumes.any(|it| it.ephemeral.is_none() || owns())
}

/// Whether the API server has a pod that uses the claim.
async fn has_live_user(client: &Client, claim: &PersistentVolumeClaim) -> Result<bool, Error> {
    let path = format!(
        "/api/v1/namespaces/{}/pods",
        claim.namespace().unwrap_or_default()
    );
    let is_user = |pod: &Value| {
        // Only what decides, so that no other field can fail to decode.
        let (spec, phase) = (&pod["spec"], &pod["status"]["phase"]);
        let pod = json!({
            "metadata": {"name": pod["metadata"]["name"], "uid": pod["metadata"]["uid"]}, "status": {"phase": phase},
            "spec": {"nodeName": spec["nodeName"], "volumes": spec["volumes"]},
        });
        PodSummary::decode(&pod.to_string(), &Interner::default())
            .map_or(true, |pod| uses(&pod, claim))
    };
    let mut is_used = false;
    call::for_each_page(client, &path, |page| is_used |= page.iter().any(is_user)).await?;
    Ok(is_used)
}

#[async_trait]
impl Controller for ClaimProtection {
    fn name(&self) -> &'static str {
        "persistentvolumeclaim-protection-controller"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let claims = &self.informers.claims;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("pvcprotection"));
        let add = queue.clone();
        let _claims = claims.listen(&client, move |change: &Change<PersistentVolumeClaim>| {
            add.add(change.key.clone());
        });
        let add = queue.clone();
        let _pods = pods.listen(&client, move |change: &Change<PodSummary>| {
            let is_over = change.new.as_ref().is_none_or(|pod| pods::is_finished(pod));
            let states = change.states().filter(|_| is_over);
            for name in states.flat_map(|pod| pods::claim_names(pod)) {
                let namespace = change.key.namespace.clone();
                add.add(Key { namespace, name });
            }
        });
        tokio::join!(claims.synced(), pods.synced());
        let keys = || claims.keys();
        work(&stop, &queue, WORKERS, self.name(), keys, |key| {
            self.sync(&client, key)
        })
        .await
    }
}

#[async_trait]
impl Controller for VolumeProtection {
    fn name(&self) -> &'static str {
        "persistentvolume-protection-controller"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let queue = Arc::new(Queue::default().named("pvprotection"));
        let add = queue.clone();
        let volumes = &self.informers.volumes;
        let _volumes = volumes.listen(&client, move |change| add.add(change.key.name.clone()));
        volumes.synced().await;
        let keys = || resync::names(volumes.keys());
        work(&stop, &queue, WORKERS, self.name(), keys, |name| {
            self.sync(&client, name)
        })
        .await
    }
}
