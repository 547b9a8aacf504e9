//! Pod garbage collector (PodGC): deletes pods of deleted or out-of-service nodes, terminating pods that were never
//! scheduled, and the oldest terminated pods above the threshold.
//!
//! Source of the rules: Kubernetes, `pkg/controller/podgc`.

#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Node;
use kube::Client;
use reconcile::run::until;
use reconcile::{Controller, Error, FailureLog, call, discovery};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::shared_informer::Grace;
use crate::shared_informers::SharedInformers;
use crate::{nodes, pods};

/// The interval between garbage collection passes.
const PERIOD: Duration = Duration::from_secs(20);
/// How long a node may be missing from the cache before a live read checks that it is deleted.
const QUARANTINE: Duration = Duration::from_secs(40);
const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

/// The pod garbage collector.
#[derive(Debug)]
pub(crate) struct PodGc {
    informers: SharedInformers,
    /// How many finished pods are kept; all if 0.
    threshold: usize,
}

impl PodGc {
    /// Creates the controller on the shared informers. Upstream keeps 12,500 finished pods.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers, threshold: usize) -> Self {
        let informers = informers.clone();
        Self {
            informers,
            threshold,
        }
    }
}

/// Why a pod is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause {
    /// Its node is gone.
    Orphaned,
    /// It is terminated and above the threshold, or terminating without a kubelet to finish that.
    Obsolete,
}

#[async_trait]
impl Controller for PodGc {
    fn name(&self) -> &'static str {
        "pod-garbage-collector-controller"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let _nodes = self.informers.nodes.keep(&client);
        let _pods = self.informers.pods.keep(&client);
        tokio::join!(self.informers.nodes.synced(), self.informers.pods.synced());
        let failures = FailureLog::default();
        let mut missing: HashMap<String, Instant> = HashMap::new();
        until(&stop, async {
            let mut ticks = tokio::time::interval(PERIOD);
            loop {
                ticks.tick().await;
                self.collect(&client, &mut missing, &failures).await;
            }
        })
        .await
    }
}

impl PodGc {
    async fn collect(
        &self,
        client: &Client,
        missing: &mut HashMap<String, Instant>,
        failures: &FailureLog,
    ) {
        let all = self.informers.pods.values();
        let node = |name: &str| self.informers.nodes.find("", name);
        let mut lost: HashSet<&str> = all.iter().map(|pod| pods::node(pod)).collect();
        lost.retain(|name| !name.is_empty() && node(name).is_none());
        missing.retain(|name, _| lost.contains(name.as_str()));
        let mut gone = HashSet::new();
        for name in lost {
            let since = missing.entry(name.to_owned()).or_insert_with(Instant::now);
            if since.elapsed() >= QUARANTINE && is_gone(client, name).await {
                gone.insert(name);
            }
        }
        for (pod, cause) in collectable(&all, node, &gone, self.threshold) {
            if let Err(error) = self.force_delete(client, &pod, cause).await
                && !error.is_not_found()
            {
                failures.warn("delete a pod", pod.metadata().key(), error);
            }
        }
    }

    /// Marks a pod as failed, which no kubelet will do, and force-deletes it.
    async fn force_delete(
        &self,
        client: &Client,
        pod: &PodSummary,
        cause: Cause,
    ) -> Result<(), Error> {
        let informer = &self.informers.pods;
        if !pods::is_finished(pod) {
            let message = "PodGC: node no longer exists";
            let condition = ("DisruptionTarget", "True", "DeletionByPodGC", message);
            let condition = (cause == Cause::Orphaned).then_some(condition);
            pods::set_condition(client, informer, pod, condition, Some("Failed")).await?;
        }
        informer.delete(client, pod, Grace::None).await
    }
}

async fn is_gone(client: &Client, name: &str) -> bool {
    let nodes = discovery::Resource::core("nodes", "Node", false);
    let found = call::get_metadata(client, &nodes.object("", name)).await;
    found.is_err_and(|error| error.is_not_found())
}

/// The pods to delete.
fn collectable(
    all: &[Arc<PodSummary>],
    node: impl Fn(&str) -> Option<Arc<Node>>,
    gone: &HashSet<&str>,
    threshold: usize,
) -> Vec<(Arc<PodSummary>, Cause)> {
    let mut to_delete = Vec::new();
    let mut finished = Vec::new();
    for pod in all {
        let (on, is_deleted) = (pods::node(pod), pod.deletion_timestamp.is_some());
        let is_out_of_service = || {
            node(on).is_some_and(|node| {
                let mut taints = nodes::taints(&node).iter();
                nodes::ready(&node) != Some("True") && taints.any(|it| it.key == OUT_OF_SERVICE)
            })
        };
        if gone.contains(on) {
            to_delete.push((pod.clone(), Cause::Orphaned));
        } else if is_deleted && (on.is_empty() || is_out_of_service()) {
            to_delete.push((pod.clone(), Cause::Obsolete));
        } else if pods::is_finished(pod) {
            finished.push(pod.clone());
        }
    }
    if threshold > 0 && finished.len() > threshold {
        let is_evicted = |pod: &PodSummary| pods::phase(pod) == "Failed" && pod.is_evicted;
        finished
            .sort_by_cached_key(|pod| (!is_evicted(pod), pod.creation_timestamp, pod.name.clone()));
        finished.truncate(finished.len() - threshold);
        to_delete.extend(finished.into_iter().map(|pod| (pod, Cause::Obsolete)));
    }
    to_delete
}
