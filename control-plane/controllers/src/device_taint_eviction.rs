//! Device taint eviction controller: deletes the pods of claims whose devices have a `NoExecute` taint, from a
//! ResourceSlice or a DeviceTaintRule, and reports the progress in each rule's status.
//!
//! Tolerations count from the taint's `timeAdded`, so a restart changes no deadline.
//!
//! Source of the rules: Kubernetes, `pkg/controller/devicetainteviction`.

mod status;
mod taints;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use jiff::Timestamp;
use kube::Client;
use parking_lot::Mutex;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::run::until;
use reconcile::{Controller, Error};
use tokio::time::{Interval, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use crate::device_summary::{Claim, Rule, Slice};
use crate::nodes::NO_EXECUTE;
use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::pods;
use crate::shared_informer::{Change, Grace, SharedInformer};
use crate::shared_informers::SharedInformers;
use crate::work::work;
use taints::{Pools, rule_deadline};

pub(crate) const NAME: &str = "device-taint-eviction-controller";
const WORKERS: usize = 8;
/// The rate limit, which leaves time to delete a rule that selects too much.
const EVICTION_INTERVAL: Duration = Duration::from_millis(100);
/// Changes within this time share one update of a rule's status.
const STATUS_DELAY: Duration = Duration::from_secs(2);

/// The device taint eviction controller.
#[derive(Debug)]
pub(crate) struct DeviceTaintEviction {
    pods: SharedInformer<PodSummary>,
    claims: SharedInformer<Claim>,
}

impl DeviceTaintEviction {
    pub(crate) fn new(informers: &SharedInformers, claims: &SharedInformer<Claim>) -> Self {
        Self {
            pods: informers.pods.clone(),
            claims: claims.clone(),
        }
    }
}

#[async_trait]
impl Controller for DeviceTaintEviction {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let mut rate = tokio::time::interval(EVICTION_INTERVAL);
        rate.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let state = Arc::new(State {
            events: Recorder::new(&client, NAME),
            client,
            pods: self.pods.clone(),
            claims: self.claims.clone(),
            rules: SharedInformer::default(),
            pools: Mutex::default(),
            claim_queue: Queue::default().named("device_taint_claim"),
            rule_queue: Queue::default().named("device_taint_rule"),
            evicted: Mutex::default(),
            rate: tokio::sync::Mutex::new(rate),
        });
        until(&stop, state.run(&stop)).await
    }
}

struct State {
    client: Client,
    events: Recorder,
    pods: SharedInformer<PodSummary>,
    claims: SharedInformer<Claim>,
    rules: SharedInformer<Rule>,
    pools: Mutex<Pools>,
    claim_queue: Queue<Key>,
    rule_queue: Queue<Key>,
    /// The number of evicted pods, by the UID of the rule.
    evicted: Mutex<HashMap<String, usize>>,
    rate: tokio::sync::Mutex<Interval>,
}

impl State {
    async fn run(self: Arc<Self>, stop: &CancellationToken) -> Result<(), Error> {
        let this = self.clone();
        let _claims = self.claims.listen(&self.client, move |change| {
            this.claim_queue.add(change.key.clone())
        });
        // This never ends if the server lacks the resource.
        self.claims.synced().await;
        let this = self.clone();
        let _pods = self
            .pods
            .listen(&self.client, move |change| this.on_pod(change));
        let (this, slices) = (self.clone(), SharedInformer::<Slice>::default());
        let _slices = slices.listen(&self.client, move |change| this.on_slice(change));
        let this = self.clone();
        let _rules = self
            .rules
            .listen(&self.client, move |change| this.on_rule(change));
        // Not for the rules, which older servers lack. An unknown rule evicts nothing.
        tokio::join!(self.pods.synced(), slices.synced());
        let this = &*self;
        let (claims, rules) = (|| this.claims.keys(), || this.rules.keys());
        let evicting = work(
            stop,
            &this.claim_queue,
            WORKERS,
            NAME,
            claims,
            |key: Key| this.sync_claim(key),
        );
        let reporting = work(stop, &this.rule_queue, 1, NAME, rules, |key: Key| {
            this.sync_rule(key)
        });
        tokio::try_join!(evicting, reporting).map(|_| ())
    }

    fn on_pod(&self, change: &Change<PodSummary>) {
        let [old, new] = [&change.old, &change.new].map(|pod| {
            pod.as_deref()
                .filter(|it| is_evictable(it))
                .map(|it| (&it.uid, it.device_claims()))
        });
        if old != new {
            for key in change.states().flat_map(|it| it.device_claim_keys()) {
                self.claim_queue.add(key);
            }
        }
    }

    fn on_slice(&self, change: &Change<Slice>) {
        let mut pools = self.pools.lock();
        pools.update(change);
        // A claim whose taint is gone finds that out at its deadline.
        let tainted = Vec::from_iter(change.states().filter(|it| pools.is_tainted(it)));
        drop(pools);
        for slice in tainted {
            let spec = &slice.spec;
            self.enqueue_claims(|claim| {
                claim
                    .devices()
                    .any(|it| it.pool == spec.pool.name && it.driver == spec.driver)
            });
        }
    }

    fn on_rule(&self, change: &Change<Rule>) {
        let [old, new] = [&change.old, &change.new]
            .map(|rule| rule.as_deref().map(|it| (it.metadata().uid, &it.spec)));
        if let Some((uid, _)) = old
            && new.is_none_or(|new| new.0 != uid)
        {
            self.evicted.lock().remove(uid);
        }
        if let Some(rule) = change.new.as_deref().filter(|_| old != new) {
            self.rule_queue.add(change.key.clone());
            self.enqueue_claims(|claim| rule_deadline(rule, claim).is_some());
        }
    }

    fn enqueue_claims(&self, wanted: impl Fn(&Claim) -> bool) {
        for key in self.claims.keys_where(wanted) {
            self.claim_queue.add(key);
        }
    }

    async fn sync_claim(&self, key: Key) -> Result<Next, Error> {
        for rule in self.evicting_rules() {
            self.rule_queue
                .add_after(rule.metadata().key(), STATUS_DELAY);
        }
        let Some(claim) = self.claims.get(&key) else {
            return Ok(Next::Done);
        };
        let mut result = Ok(Next::Done);
        for pod in self.consumers(&claim) {
            if let Some(next) = self.postponement(&claim) {
                return Ok(next);
            }
            self.rate.lock().await.tick().await;
            // The taint or the pod may have gone during the wait.
            if let Some(next) = self.postponement(&claim) {
                return Ok(next);
            }
            if self
                .evictable(&pod.namespace, &pod.name, &pod.uid)
                .is_some()
                && let Err(error) = self.evict(&pod, &claim).await
                && !error.is_not_found()
            {
                result = Err(error);
            }
        }
        result
    }

    /// When to check a claim again; `None` if its pods are due for eviction.
    fn postponement(&self, claim: &Claim) -> Option<Next> {
        let of_slices = self.pools.lock().deadline(claim);
        let of_rules = self
            .evicting_rules()
            .into_iter()
            .filter_map(|it| rule_deadline(&it, claim));
        let Some(deadline) = of_rules.chain(of_slices).min() else {
            return Some(Next::Done);
        };
        Duration::try_from(Timestamp::now().duration_until(deadline))
            .ok()
            .map(Next::After)
    }

    async fn evict(&self, pod: &PodSummary, claim: &Claim) -> Result<(), Error> {
        let reason = "DeviceTaintManagerEviction";
        self.events.record_ref(
            pod.object_ref(),
            EventType::Normal,
            reason,
            "Marking for deletion",
        );
        let message = "Device Taint manager: deleting due to NoExecute taint";
        let condition = Some((
            "DisruptionTarget",
            "True",
            "DeletionByDeviceTaintManager",
            message,
        ));
        let pod = pods::set_condition(&self.client, &self.pods, pod, condition, None).await?;
        self.pods.delete(&self.client, &pod, Grace::Own).await?;
        for rule in self.evicting_rules() {
            if rule_deadline(&rule, claim).is_some() {
                *self
                    .evicted
                    .lock()
                    .entry(rule.metadata().uid.to_owned())
                    .or_default() += 1;
                self.rule_queue
                    .add_after(rule.metadata().key(), STATUS_DELAY);
            }
        }
        Ok(())
    }

    fn evicting_rules(&self) -> Vec<Arc<Rule>> {
        self.rules
            .within("", |it| it.spec.taint.effect == NO_EXECUTE)
    }

    /// The pods that a taint of the claim's devices evicts.
    fn consumers(&self, claim: &Claim) -> Vec<Arc<PodSummary>> {
        let metadata = claim.metadata();
        let reserved = claim
            .pods()
            .filter_map(|it| self.evictable(metadata.namespace, &it.name, &it.uid));
        reserved
            .filter(|pod| {
                pod.device_claims()
                    .iter()
                    .any(|it| it.claim.as_deref() == Some(metadata.name))
            })
            .collect()
    }

    fn evictable(&self, namespace: &str, name: &str, uid: &str) -> Option<Arc<PodSummary>> {
        self.pods
            .find(namespace, name)
            .filter(|it| it.uid == uid && is_evictable(it))
    }
}

fn is_evictable(pod: &PodSummary) -> bool {
    !pod.node.is_empty() && pods::is_active(pod)
}
