//! Taint eviction controller: deletes pods that do not tolerate their node's `NoExecute` taints, or whose
//! `tolerationSeconds` have run out.
//!
//! Source of the rules: Kubernetes, `pkg/controller/tainteviction`. The toleration time counts from when the taint was
//! first observed, and starts again after a restart.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, Taint, Toleration};
use kube::Client;
use parking_lot::Mutex;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::taints::tolerates;
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use crate::nodes::{self, NO_EXECUTE};
use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::pods;
use crate::shared_informer::{Change, Grace};
use crate::shared_informers::SharedInformers;
use crate::work::work;

const NAME: &str = "taint-eviction-controller";
const WORKERS: usize = 8;

/// The taint eviction controller.
#[derive(Debug)]
pub(crate) struct TaintEviction {
    informers: SharedInformers,
}

impl TaintEviction {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

#[async_trait]
impl Controller for TaintEviction {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let nodes = &self.informers.nodes;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("noexec_taint_pod"));
        let (add, all) = (queue.clone(), nodes.clone());
        let _pods = pods.listen(&client, move |change: &Change<PodSummary>| {
            let [old, new] = [&change.old, &change.new]
                .map(|pod| pod.as_ref().map(|pod| (pods::node(pod), &pod.tolerations)));
            // The pods of a node are enqueued when it is first seen with a taint.
            let is_tainted = |name| {
                all.find("", name)
                    .is_some_and(|it| !no_execute_taints(&it).is_empty())
            };
            if old != new && new.is_none_or(|(node, _)| is_tainted(node)) {
                add.add(change.key.clone());
            }
        });
        let (add, all) = (queue.clone(), pods.clone());
        let _nodes = nodes.listen(&client, move |change: &Change<Node>| {
            let of =
                |node: Option<&Arc<Node>>| node.map_or(Vec::new(), |node| no_execute_taints(node));
            if of(change.old.as_ref()) == of(change.new.as_ref()) {
                return;
            }
            for pod in all.on_node(&change.key.name) {
                add.add(pod.metadata().key());
            }
        });
        tokio::join!(nodes.synced(), pods.synced());
        let eviction = Eviction {
            events: Recorder::new(&client, NAME),
            client,
            informers: &self.informers,
            since: Mutex::default(),
        };
        let keys = || {
            let tainted = nodes.keys_where(|node| !no_execute_taints(node).is_empty());
            let affected = tainted.iter().flat_map(|node| pods.on_node(&node.name));
            affected.map(|pod| pod.metadata().key()).collect()
        };
        work(&stop, &queue, WORKERS, NAME, keys, |key: Key| {
            eviction.sync(key)
        })
        .await
    }
}

struct Eviction<'a> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
    /// When each pod began to tolerate a taint that it tolerates only for a limited time.
    since: Mutex<HashMap<Key, (String, Timestamp)>>,
}

impl Eviction<'_> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let pod = self
            .informers
            .pods
            .get(&key)
            .filter(|pod| pod.deletion_timestamp.is_none());
        let node = pod
            .as_ref()
            .and_then(|pod| self.informers.nodes.find("", pods::node(pod)));
        let (Some(pod), Some(node)) = (pod, node) else {
            self.since.lock().remove(&key);
            return Ok(Next::Done);
        };
        let name = format!("{}/{}", key.namespace, key.name);
        let Some(toleration_time) = toleration_time(&no_execute_taints(&node), &pod.tolerations)
        else {
            if self.since.lock().remove(&key).is_some() {
                let message = format!("Cancelling deletion of Pod {name}");
                self.events.record_ref(
                    pod.object_ref(),
                    EventType::Normal,
                    "TaintManagerEviction",
                    message,
                );
            }
            return Ok(Next::Done);
        };
        let now = Timestamp::now();
        let uid = pod.uid.clone();
        let since = {
            let mut all = self.since.lock();
            let entry = all.entry(key.clone()).or_insert_with(|| (uid.clone(), now));
            if entry.0 != uid {
                *entry = (uid, now);
            }
            entry.1
        };
        let passed = Duration::try_from(since.duration_until(now)).unwrap_or_default();
        if let Some(left) = toleration_time
            .checked_sub(passed)
            .filter(|left| !left.is_zero())
        {
            return Ok(Next::After(left));
        }
        let message = format!("Marking for deletion Pod {name}");
        self.events.record_ref(
            pod.object_ref(),
            EventType::Normal,
            "TaintManagerEviction",
            message,
        );
        let reason = "DeletionByTaintManager";
        let message = "Taint manager: deleting due to NoExecute taint";
        let condition = Some(("DisruptionTarget", "True", reason, message));
        let informer = &self.informers.pods;
        let ended = match pods::set_condition(&self.client, informer, &pod, condition, None).await {
            Ok(pod) => informer.delete(&self.client, &pod, Grace::Own).await,
            Err(error) => Err(error),
        };
        match ended {
            Err(error) if !error.is_not_found() => Err(error),
            Ok(()) | Err(_) => {
                self.since.lock().remove(&key);
                Ok(Next::Done)
            }
        }
    }
}

/// The `NoExecute` taints of a node.
fn no_execute_taints(node: &Node) -> Vec<Taint> {
    let taints = nodes::taints(node).iter();
    taints
        .filter(|taint| taint.effect == NO_EXECUTE)
        .cloned()
        .collect()
}

/// How long a pod tolerates the taints: `None` for ever, zero if one is not tolerated. For each taint, the first
/// matching toleration decides.
fn toleration_time(taints: &[Taint], tolerations: &[Toleration]) -> Option<Duration> {
    let mut least: Option<i64> = None;
    for taint in taints {
        let Some(first) = tolerations.iter().find(|it| tolerates(it, taint)) else {
            return Some(Duration::ZERO);
        };
        least = least.into_iter().chain(first.toleration_seconds).min();
    }
    least.map(|seconds| Duration::from_secs(u64::try_from(seconds).unwrap_or_default()))
}
