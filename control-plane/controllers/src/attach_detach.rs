//! Attach/detach controller: keeps a VolumeAttachment for each CSI volume and node whose pods use it, and lists the
//! attached ones in the Node's `status.volumesAttached`. A driver's external-attacher does the attaching.
//!
//! A volume leaves `volumesAttached` before its VolumeAttachment is deleted, by a write that fails if the Node has
//! changed. Thus it is never detached after a kubelet has seen it both attached and in `volumesInUse`.
//!
//! Source of the rules: Kubernetes, `pkg/controller/volume/attachdetach`.

mod plan;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::future::{BoxFuture, FutureExt as _};
use futures::stream::{self, StreamExt as _};
use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use k8s_openapi::api::storage::v1::{CSIDriver, VolumeAttachment};
use kube::{Client, ResourceExt as _};
use parking_lot::Mutex;
use reconcile::events::{EventType, Recorder};
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use serde_json::json;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::pod_summary::PodSummary;
use crate::shared_informer::{Change, Grace, SharedInformer};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use plan::{Action, Cluster, NodeState, Notice};

pub(crate) const NAME: &str = "persistentvolume-attach-detach-controller";
/// How long an unhealthy node has to unmount a volume before it is detached anyway, as in Kubernetes.
const MAX_WAIT_FOR_UNMOUNT: Duration = Duration::from_secs(6 * 60);
/// Changes within this time cause one reconciliation.
const DEBOUNCE: Duration = Duration::from_millis(100);
/// The interval between reconciliations while a detach waits.
const RESYNC: Duration = Duration::from_secs(15);

/// The attach/detach controller.
#[derive(Debug)]
pub(crate) struct AttachDetach {
    informers: SharedInformers,
    attachments: SharedInformer<VolumeAttachment>,
    drivers: SharedInformer<CSIDriver>,
}

/// What one run of the controller remembers between reconciliations.
#[derive(Default)]
struct Tracked {
    /// Since when each VolumeAttachment has been waiting to be detached.
    waiting: HashMap<String, Instant>,
    /// The pod UIDs and messages of the Events that still apply.
    recorded: BTreeSet<(String, String)>,
}

impl AttachDetach {
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        Self {
            informers: informers.clone(),
            attachments: SharedInformer::default(),
            drivers: SharedInformer::default(),
        }
    }

    /// Reconciles all volumes. A failed write holds up no other.
    async fn sync(
        &self,
        client: &Client,
        events: &Recorder,
        tracked: &Mutex<Tracked>,
    ) -> Result<Next, Error> {
        let (actions, next) = self.decide(events, &mut tracked.lock());
        let writes = actions
            .into_iter()
            .map(|action| self.apply(client, action).boxed());
        let writes: Vec<BoxFuture<'_, _>> = writes.collect();
        let results: Vec<Result<(), Error>> = stream::iter(writes)
            .buffer_unordered(WORKERS)
            .collect()
            .await;
        results.into_iter().collect::<Result<(), Error>>()?;
        Ok(next)
    }

    fn decide(&self, events: &Recorder, tracked: &mut Tracked) -> (Vec<Action>, Next) {
        let now = Instant::now();
        let cluster = Cluster {
            pods: self.informers.pod_summaries().values(),
            claims: self.informers.claims.values(),
            volumes: self.informers.volumes.values(),
            nodes: self.informers.nodes.values(),
            attachments: self.attachments.values(),
            drivers: self.drivers.values(),
        };
        let since = |name: &str| tracked.waiting.get(name).copied().unwrap_or(now);
        let plan = plan::plan(&cluster, |name| now - since(name) >= MAX_WAIT_FOR_UNMOUNT);
        let waiting = plan.waiting.iter().map(|name| (name.clone(), since(name)));
        tracked.waiting = waiting.collect();
        let earlier = std::mem::take(&mut tracked.recorded);
        for Notice {
            pod,
            is_failure,
            message,
        } in plan.notices
        {
            let key = (pod.uid.clone(), message.clone());
            if !earlier.contains(&key) {
                let (event_type, reason) = match is_failure {
                    true => (EventType::Warning, "FailedAttachVolume"),
                    false => (EventType::Normal, "SuccessfulAttachVolume"),
                };
                events.record_ref(pod.object_ref(), event_type, reason, message);
            }
            tracked.recorded.insert(key);
        }
        let next = match tracked.waiting.is_empty() {
            true => Next::Done,
            false => Next::After(RESYNC),
        };
        (plan.actions, next)
    }

    async fn apply(&self, client: &Client, action: Action) -> Result<(), Error> {
        match action {
            Action::Attach(attachment) => {
                self.attachments.create(client, &attachment).await.map(drop)
            }
            Action::Detach(attachment) => {
                self.attachments
                    .delete(client, &attachment, Grace::Own)
                    .await
            }
            Action::Report(node, attached) => {
                let patch = json!({
                    "metadata": {"resourceVersion": node.resource_version()},
                    "status": {"volumesAttached": (!attached.is_empty()).then_some(attached)},
                });
                let nodes = &self.informers.nodes;
                nodes.patch_status(client, &node, &patch).await.map(drop)
            }
        }
    }
}

#[async_trait]
impl Controller for AttachDetach {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let SharedInformers {
            claims,
            volumes,
            nodes,
            ..
        } = &self.informers;
        let pods = self.informers.pod_summaries();
        // A cluster without CSI volumes needs nothing else.
        let needed = Arc::new(Notify::new());
        let is_csi = |it: &PersistentVolume| it.spec.as_ref().is_some_and(|it| it.csi.is_some());
        let triggers = [
            volumes.listen(&client, notify_if(&needed, is_csi)),
            nodes.listen(
                &client,
                notify_if(&needed, |it| !plan::attached(it).is_empty()),
            ),
        ];
        if stop.run_until_cancelled(needed.notified()).await.is_none() {
            return Ok(());
        }
        let queue = Arc::new(Queue::default().named("attach_detach"));
        let has_claims = |pod: &PodSummary| plan::claims(pod).next().map(drop);
        let _subscriptions = [
            pods.listen(&client, on_change(&queue, has_claims)),
            nodes.listen(
                &client,
                on_change(&queue, |node: &Node| Some(NodeState::of(node))),
            ),
            claims.listen(&client, on_any_change(&queue)),
            volumes.listen(&client, on_any_change(&queue)),
            self.attachments.listen(&client, on_any_change(&queue)),
            self.drivers.listen(&client, on_any_change(&queue)),
        ];
        drop(triggers);
        tokio::join!(
            pods.synced(),
            nodes.synced(),
            claims.synced(),
            volumes.synced(),
            self.attachments.synced(),
            self.drivers.synced(),
        );
        let events = Recorder::new(&client, "attachdetach-controller");
        let tracked = Mutex::default();
        let keys = || vec![()];
        work(&stop, &queue, 1, NAME, keys, |()| {
            self.sync(&client, &events, &tracked)
        })
        .await
    }
}

fn notify_if<K>(notify: &Arc<Notify>, wanted: fn(&K) -> bool) -> impl Fn(&Change<K>) + use<K> {
    let notify = notify.clone();
    move |change| {
        if change.new.as_deref().is_some_and(wanted) {
            notify.notify_one();
        }
    }
}

/// A listener that queues a reconciliation when the `relevant` part of an object changes.
fn on_change<K, T: PartialEq>(
    queue: &Arc<Queue<()>>,
    relevant: fn(&K) -> Option<T>,
) -> impl Fn(&Change<K>) + use<K, T> {
    let queue = queue.clone();
    move |change| {
        if change.old.as_deref().and_then(relevant) != change.new.as_deref().and_then(relevant) {
            queue.add_after((), DEBOUNCE);
        }
    }
}

fn on_any_change<K>(queue: &Arc<Queue<()>>) -> impl Fn(&Change<K>) + use<K> {
    let queue = queue.clone();
    move |_| queue.add_after((), DEBOUNCE)
}
