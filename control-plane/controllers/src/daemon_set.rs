//! DaemonSet controller: runs one pod on each eligible node.
//!
//! ```text
//! nodes, pods ─▶ fit ─▶ plan: missing, surplus and outdated pods ─▶ pods ─▶ status
//! ```
//!
//! The scheduler binds the pods: each is created with a node affinity for the name of its node.
//!
//! Source of the rules: Kubernetes, `pkg/controller/daemon`.

pub(crate) mod fit;
pub(crate) mod plan;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{ControllerRevision, DaemonSet, DaemonSetSpec, DaemonSetStatus};
use k8s_openapi::api::core::v1::Node;
use kube::core::ObjectMeta;
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::history::{self, History};
use crate::object::Object as _;
use crate::pacing::{Pacer, StatusChange};
use crate::pod_summary::PodSummary;
use crate::selector::Selector;
use crate::shared_informer::{self, Change};
use crate::shared_informers::SharedInformers;
use crate::work::work;
use crate::{adoption, batch, owner, pods};
use plan::{DaemonSetView, PodActions};

const NAME: &str = "daemonset-controller";
/// Upstream's default of `--concurrent-daemonset-syncs`.
const WORKERS: usize = 2;
/// The most pods that one reconcile creates or deletes.
const BURST: usize = 250;
/// The initial and the maximum backoff for replacing a failed pod on a node.
const BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(15 * 60));

/// The DaemonSet controller.
#[derive(Debug)]
pub(crate) struct DaemonSets {
    informers: SharedInformers,
}

impl DaemonSets {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

#[async_trait]
impl Controller for DaemonSets {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let SharedInformers {
            daemon_sets,
            revisions,
            nodes,
            ..
        } = &self.informers;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("daemonset"));
        let enqueue_batched = {
            let queue = queue.clone();
            let nodes = nodes.clone();
            move |key| queue.add_after(key, batch::delay_for_visits(nodes.count()))
        };
        let enqueue = enqueue_batched.clone();
        let _sets = daemon_sets.listen(&client, move |change| enqueue(change.key.clone()));
        let enqueue = enqueue_batched.clone();
        let all = daemon_sets.clone();
        let _pods = pods.listen(&client, move |change: &Change<PodSummary>| {
            for pod in change.states() {
                if let Some(key) = owner::controller_key::<DaemonSet>(pod.metadata())
                    && is_relevant(change)
                {
                    enqueue(key);
                }
            }
            let Some(pod) = adoption::new_orphan(change) else {
                return;
            };
            for set in all.within(&change.key.namespace, |_| true) {
                if Selector::new(Some(&set.spec.selector)).matches(pod) {
                    enqueue(shared_informer::key(&*set));
                }
            }
        });
        let add = queue.clone();
        let _revisions = revisions.listen(&client, move |change: &Change<ControllerRevision>| {
            for revision in change.states() {
                if let Some(key) = owner::controller_key::<DaemonSet>(&revision.metadata) {
                    add.add(key);
                }
            }
        });
        let all = daemon_sets.clone();
        let _nodes = nodes.listen(&client, move |change| {
            for key in all.keys_where(|set| changes_fit(set, change)) {
                enqueue_batched(key);
            }
        });
        tokio::join!(
            daemon_sets.synced(),
            revisions.synced(),
            nodes.synced(),
            pods.synced()
        );
        let sync = Sync {
            events: Recorder::new(&client, NAME),
            informers: &self.informers,
            pacer: Pacer::default(),
            client,
            failures: Mutex::default(),
        };
        let keys = || daemon_sets.keys();
        work(&stop, &queue, WORKERS, NAME, keys, |key: Key| {
            sync.sync(key)
        })
        .await
    }
}

/// A reconcile visits every node, so other changes of a pod cause none.
fn is_relevant(change: &Change<PodSummary>) -> bool {
    let old_node = change.old.as_deref().map(plan::target_node);
    pods::affects_owner(change) || old_node != change.new.as_deref().map(plan::target_node)
}

/// Whether a node has come or gone, or its eligibility for a DaemonSet has changed.
fn changes_fit(set: &DaemonSet, change: &Change<Node>) -> bool {
    let (Some(old), Some(new), Some(pod)) = (&change.old, &change.new, &set.spec.template.spec)
    else {
        return true;
    };
    fit::fit(pod, old) != fit::fit(pod, new)
}

struct Sync<'a> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
    pacer: Pacer,
    /// When a failed pod may be replaced, and the next backoff, by DaemonSet UID and node.
    failures: Mutex<HashMap<(String, String), (Instant, Duration)>>,
}

impl Sync<'_> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let Some(set) = self.informers.daemon_sets.get(&key) else {
            return Ok(Next::Done);
        };
        if set.metadata.deletion_timestamp.is_some() {
            return Ok(Next::Done);
        }
        let spec = &set.spec;
        let selector = Selector::new(Some(&spec.selector));
        if selector.is_empty() {
            let message =
                "This daemon set is selecting all pods. A non-empty selector is required.";
            self.events
                .record(&*set, EventType::Warning, "SelectingAll", message);
            return Ok(Next::Done);
        }
        let history = self.history(&set, spec, &selector).await?;
        let hash = history::hash(&history.current).to_owned();
        let informer = &self.informers.pods;
        let pods = adoption::claim_selected(&self.client, &*set, informer, &selector).await?;
        let nodes = self.informers.nodes.values();
        let now = Timestamp::now();
        let state = DaemonSetView::new(spec, &nodes, &pods, &hash, now);
        let mut plan = state.missing_and_surplus();
        let waits = self.back_off_failed(&set, &mut plan);
        if plan.is_empty() && plan::is_rolling(spec) {
            plan = state.rolling();
        }
        let done = self.apply(&set, spec, &hash, plan).await;
        let pods = informer.controlled_by(&key.namespace, set.metadata.uid.as_deref());
        let state = DaemonSetView::new(spec, &nodes, &pods, &hash, now);
        let status = state.status(set.status.as_ref(), set.metadata.generation);
        let delay = self.report(&set, status).await?;
        done?;
        let is_used = |revision: &ControllerRevision| {
            let hash = history::hash(revision);
            pods.iter()
                .any(|pod| pod.labels.get(history::HASH).is_some_and(|it| it == hash))
        };
        let limit = spec.revision_history_limit;
        history::trim(
            &self.client,
            &self.informers.revisions,
            history.old,
            limit,
            is_used,
        )
        .await?;
        let available = pods::next_available_in(&pods, spec.min_ready_seconds, now);
        let next = available.into_iter().chain(delay).chain(waits).min();
        Ok(next.map_or(Next::Done, Next::After))
    }

    /// Writes a changed status, or returns how long that has to wait.
    async fn report(
        &self,
        set: &DaemonSet,
        status: DaemonSetStatus,
    ) -> Result<Option<Duration>, Error> {
        let change = StatusChange {
            old: set.status.as_ref(),
            is_rolling: status.updated_number_scheduled.unwrap_or_default()
                < status.current_number_scheduled,
            new: status,
        };
        let write = |status| async move {
            let mut changed = set.clone();
            changed.status = Some(status);
            let informer = &self.informers.daemon_sets;
            informer.replace_status(&self.client, &changed).await
        };
        change
            .write(&self.pacer, &set.metadata().key(), write)
            .await
    }

    async fn history(
        &self,
        set: &DaemonSet,
        spec: &DaemonSetSpec,
        selector: &Selector,
    ) -> Result<History, Error> {
        let informer = &self.informers.revisions;
        let all = adoption::claim_selected(&self.client, set, informer, selector).await?;
        let collisions = set
            .status
            .as_ref()
            .and_then(|status| status.collision_count);
        let (client, template) = (&self.client, &spec.template);
        let found = history::find(
            client,
            informer,
            set,
            all,
            template,
            collisions,
            history::HASH,
        );
        match found.await {
            Err(error) if error.is_already_exists() => {
                let mut changed = set.clone();
                let status = changed.status.get_or_insert_default();
                status.collision_count = Some(collisions.unwrap_or_default() + 1);
                self.informers
                    .daemon_sets
                    .replace_status(&self.client, &changed)
                    .await?;
                Err(error)
            }
            found => found,
        }
    }

    /// Delays replacing failed pods with exponential backoff, so that a pod that always fails causes no hot loop.
    /// Returns the remaining delays.
    fn back_off_failed(&self, set: &DaemonSet, plan: &mut PodActions) -> Vec<Duration> {
        let uid = set.uid().unwrap_or_default();
        let (mut waits, now) = (Vec::new(), Instant::now());
        let mut failures = self.failures.lock();
        // The backoff is reset after a period without failures.
        failures.retain(|_, (until, backoff)| now < *until + *backoff * 2);
        plan.delete.retain(|pod| {
            let name = pod.metadata().key();
            let node = plan::target_node(pod).unwrap_or_default();
            match pods::phase(pod) {
                "Failed" => {
                    let (until, backoff) = failures
                        .entry((uid.clone(), node.clone()))
                        .or_insert((now, BACKOFF.0));
                    if now < *until {
                        waits.push(*until - now);
                        return false;
                    }
                    *until = now + *backoff;
                    *backoff = (*backoff * 2).min(BACKOFF.1);
                    let message = format!(
                        "Found failed daemon pod {name} on node {node}, will try to kill it"
                    );
                    self.events
                        .record(set, EventType::Warning, "FailedDaemonPod", message);
                }
                "Succeeded" => {
                    let message = format!(
                        "Found succeeded daemon pod {name} on node {node}, will try to delete it"
                    );
                    self.events
                        .record(set, EventType::Normal, "SucceededDaemonPod", message);
                }
                _ => {}
            }
            true
        });
        waits
    }

    async fn apply(
        &self,
        set: &DaemonSet,
        spec: &DaemonSetSpec,
        hash: &str,
        plan: PodActions,
    ) -> Result<(), Error> {
        let (client, informer, events) = (&self.client, &self.informers.pods, &self.events);
        let template = fit::template(set, spec, hash);
        let nodes: Vec<String> = plan.create.into_iter().take(BURST).collect();
        let created = pods::slow_start(nodes.len(), async |at| {
            let mut pod = pods::from_template(&template, set);
            fit::bind(&mut pod, &nodes[at]);
            pods::create(client, informer, events, set, &pod)
                .await
                .map(drop)
        })
        .await;
        // A node that cannot be decoded is not gone.
        let is_node_known = |pod: &&Arc<PodSummary>| {
            let is_its_node = |node: &ObjectMeta| node.name.as_deref() == Some(pods::node(pod));
            self.informers.nodes.check_decodable(is_its_node).is_ok()
        };
        let deletions = plan.delete.iter().filter(is_node_known).take(BURST);
        let deletions = deletions.map(|pod| pods::delete(client, informer, events, set, pod));
        let deleted: Result<(), Error> = futures::future::join_all(deletions)
            .await
            .into_iter()
            .collect();
        created.and(deleted)
    }
}

/// Pods by the node that they are or will be on.
type ByNode<'a> = BTreeMap<String, Vec<&'a Arc<PodSummary>>>;
