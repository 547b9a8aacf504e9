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

use crate::batch;
use crate::pod_summary::PodSummary;
use crate::shared_informer::{Change, Grace, SharedInformer};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use plan::{Action, Cluster, NodeState, Notice};

pub(crate) const NAME: &str = "persistentvolume-attach-detach-controller";
/// How long an unhealthy node has to unmount a volume before it is detached anyway, as in Kubernetes.
const MAX_WAIT_FOR_UNMOUNT: Duration = Duration::from_secs(6 * 60);
/// Changes within this time cause one reconciliation. A large cluster waits longer.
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
            pods: self.informers.pods.with_claims(),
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
        let pods = &self.informers.pods;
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
        let trigger = Trigger {
            queue: queue.clone(),
            nodes: nodes.clone(),
            volumes: volumes.clone(),
        };
        let has_claims = |pod: &PodSummary| plan::claims(pod).next().map(drop);
        let _subscriptions = [
            pods.listen(&client, trigger.on_change(has_claims)),
            nodes.listen(
                &client,
                trigger.on_change(|node: &Node| Some(NodeState::of(node))),
            ),
            claims.listen(&client, trigger.on_any_change()),
            volumes.listen(&client, trigger.on_any_change()),
            self.attachments.listen(&client, trigger.on_any_change()),
            self.drivers.listen(&client, trigger.on_any_change()),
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

/// Makes listeners that queue a reconciliation.
#[derive(Clone)]
struct Trigger {
    queue: Arc<Queue<()>>,
    nodes: SharedInformer<Node>,
    volumes: SharedInformer<PersistentVolume>,
}

impl Trigger {
    /// For changes of the `relevant` part of an object.
    fn on_change<K, T: PartialEq>(
        &self,
        relevant: fn(&K) -> Option<T>,
    ) -> impl Fn(&Change<K>) + use<K, T> {
        let trigger = self.clone();
        move |change| {
            if change.old.as_deref().and_then(relevant) != change.new.as_deref().and_then(relevant)
            {
                trigger.enqueue();
            }
        }
    }

    fn on_any_change<K>(&self) -> impl Fn(&Change<K>) + use<K> {
        let trigger = self.clone();
        move |_| trigger.enqueue()
    }

    fn enqueue(&self) {
        let delay = batch::delay_for_visits(self.nodes.count() + self.volumes.count());
        self.queue.add_after((), delay.max(DEBOUNCE));
    }
}
