//! NetworkPolicy: the [`Enforcer`] on each node, and the [`Distributor`] on each server.
//!
//! ```text
//! server: NetworkPolicies, Namespaces, all Pods ─▶ index ─▶ address groups
//!                                                                ▼
//! node:   NetworkPolicies, Namespaces, own Pods ─▶ model ─▶ ruleset (pure) ─▶ the nftables tables `pintle-policy`
//!         kubelet: a new pod and its addresses ──▶ gate ─────────┘
//! ```
//! A pod's containers start only when the rules cover it. The rules stay while the process is stopped.

mod budget;
mod distributor;
mod grace;
mod group;
mod index;
mod model;
mod ruleset;
mod subscription;
mod table;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{Namespace, ObjectReference, Pod};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt as _};
use nftables::Batch;
use parking_lot::Mutex;
use reconcile::informer::{self, Key};
use reconcile::{Controller, Error, FailureLog, call, run::until};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::blocking;
use crate::informer::{Changes, Informer, on_demand};
use crate::switches::Switches;
use crate::warnings::Warnings;
pub use distributor::Distributor;
use grace::Grace;
use model::{Labels, PodInfo, Policy};
use ruleset::{Cluster, Ruleset};
pub use subscription::{STREAM_PATH, Subscription};

/// How often the tables are checked, since `nft flush ruleset` removes them, and a failed sync is retried.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// How long a new pod waits for each step before it gets an Event.
const GATE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a pod that the kubelet has announced counts without being in the informer.
const ANNOUNCED_FOR: Duration = Duration::from_secs(300);

/// The agent that enforces NetworkPolicies for the pods of one node.
pub struct Enforcer {
    node: String,
    dns: IpAddr,
    kubelet: Option<Client>,
    changes: Changes,
    gate: Mutex<Gate>,
}

#[derive(Default)]
struct Gate {
    /// New pods by UID, whose status may not have their addresses yet.
    announced: HashMap<String, (Instant, Arc<PodInfo>)>,
    waiting: Vec<Waiter>,
}

struct Waiter {
    /// The policies of the pod's namespace, with the generation that the rules must have reached.
    policies: Vec<(Key, i64)>,
    done: oneshot::Sender<()>,
}

/// The informers that run while any policy exists and the add-on is enabled.
struct Details {
    pods: Informer<PodInfo>,
    namespaces: Informer<Labels>,
    peers: Subscription,
}

impl Enforcer {
    /// `dns` is the cluster IP of DNS.
    #[must_use]
    pub fn new(node: String, dns: IpAddr) -> Self {
        Self {
            node,
            dns,
            kubelet: None,
            changes: Changes::default(),
            gate: Mutex::default(),
        }
    }

    /// Reads the node's pods and address groups with the kubelet's client, instead of the controller's.
    #[must_use]
    pub fn with_kubelet(mut self, client: Client) -> Self {
        self.kubelet = Some(client);
        self
    }

    /// Returns when the rules cover a new pod with these addresses.
    ///
    /// # Errors
    /// The message for the pod's Event.
    pub async fn protect(&self, client: &Client, pod: &Pod, ips: &[String]) -> Result<(), String> {
        let mut info = PodInfo::of(pod.clone());
        info.ips = ips.iter().filter_map(|ip| ip.parse().ok()).collect();
        // The informer may lag behind a policy that was created just before the pod.
        let api: Api<NetworkPolicy> = Api::namespaced(client.clone(), &info.namespace);
        let params = ListParams::default();
        let listed = match call::within(GATE_TIMEOUT, api.list_metadata(&params)).await {
            Ok(list) => list.items,
            // Servers that do not grant the role do not have the add-on.
            Err(error) if error.code() == Some(403) => return Ok(()),
            // The informer's policies are the best that is known.
            Err(_) => Vec::new(),
        };
        let policies = listed.iter().map(|it| &it.metadata);
        let policies = policies.map(|it| (Key::of(it), it.generation.unwrap_or_default()));
        let (done, covered) = oneshot::channel();
        {
            let mut gate = self.gate.lock();
            let is_reused = |old: &PodInfo| old.ips.iter().any(|ip| info.ips.contains(ip));
            gate.announced.retain(|_, (_, old)| !is_reused(old));
            let entry = (Instant::now(), Arc::new(info));
            gate.announced.insert(entry.1.uid.clone(), entry);
            gate.waiting.retain(|it| !it.done.is_closed());
            let policies = policies.collect();
            gate.waiting.push(Waiter { policies, done });
        }
        self.changes.notify();
        match timeout(GATE_TIMEOUT, covered).await {
            Ok(Ok(())) => Ok(()),
            _ => Err("failed to apply NetworkPolicies in time: see the node's log".to_owned()),
        }
    }

    async fn enforce(&self, client: Client) -> Result<(), Error> {
        let api = Api::<NetworkPolicy>::all(client.clone());
        let policies = self.changes.watch(api, informer::config(), Policy::of);
        let (mut switches, mut details, mut applied) = (None, None, None);
        let mut grace = Grace::default();
        let failures = FailureLog::default();
        let mut warnings = Warnings::new(&client, "network-policy");
        policies.synced().await;
        loop {
            let mut waiting = std::mem::take(&mut self.gate.lock().waiting);
            let is_current = |(key, generation): &(Key, i64)| {
                policies
                    .get(key)
                    .is_some_and(|it| it.generation >= *generation)
            };
            let due = waiting.extract_if(.., |it| it.policies.iter().all(is_current));
            let due: Vec<Waiter> = due.collect();
            self.gate.lock().waiting.append(&mut waiting);

            let start = || Switches::watch(&self.changes, &client);
            let is_enabled = match on_demand(&mut switches, !policies.is_empty(), start) {
                Some(switches) => switches.is_enabled("network-policy").await,
                None => false,
            };
            let start = || self.start_details(&client);
            let (desired, is_synced) = match on_demand(&mut details, is_enabled, start) {
                Some(details) => self.compute(&policies, details).await,
                None => {
                    self.prune(|_| false);
                    (Ruleset::default(), true)
                }
            };
            if let Some(remaining) = grace.remaining(&desired.missing, is_synced) {
                self.gate.lock().waiting.extend(due);
                self.changes.wait(Some(remaining)).await;
                continue;
            }
            self.report(&desired, &policies, &mut warnings);
            let is_idle = desired.is_empty();
            let synced = sync(&mut applied, desired).await;
            failures.track("apply NetworkPolicies", &self.node, &synced);
            match synced {
                // A pod that has stopped waiting needs no response.
                Ok(()) => due.into_iter().for_each(|it| _ = it.done.send(())),
                Err(_) => self.gate.lock().waiting.extend(due),
            }
            let check = (!is_idle || applied.is_none()).then_some(CHECK_INTERVAL);
            self.changes.wait(check).await;
        }
    }

    fn start_details(&self, client: &Client) -> Details {
        let (changes, all) = (&self.changes, informer::config);
        let labels = |namespace: Namespace| namespace.labels().clone();
        let kubelet = self.kubelet.as_ref().unwrap_or(client);
        let own = all().fields(&format!("spec.nodeName={}", self.node));
        Details {
            pods: changes.watch(Api::all(kubelet.clone()), own, PodInfo::of),
            namespaces: changes.watch(Api::all(client.clone()), all(), labels),
            peers: Subscription::start(
                &self.node,
                kubelet.clone(),
                Some(client.clone()),
                changes.clone(),
            ),
        }
    }

    /// Also returns whether the first address groups have arrived.
    async fn compute(&self, policies: &Informer<Policy>, details: &Details) -> (Ruleset, bool) {
        details.pods.synced().await;
        details.namespaces.synced().await;
        let mut pods: Vec<Arc<PodInfo>> = details.pods.all().into_iter().map(|it| it.1).collect();
        let is_listed = |new: &PodInfo| {
            let listed = details.pods.get(&new.key());
            listed.is_some_and(|it| it.uid == new.uid && it.ips == new.ips)
        };
        for new in self.prune(is_listed) {
            let listed = details.pods.get(&new.key()).filter(|it| it.uid == new.uid);
            let labels = listed.map_or_else(|| new.labels.clone(), |it| it.labels.clone());
            // A pod whose status still has one of these addresses has lost it.
            pods.retain(|it| it.uid != new.uid && !it.ips.iter().any(|ip| new.ips.contains(ip)));
            pods.push(Arc::new(PodInfo {
                labels,
                ..PodInfo::clone(&new)
            }));
        }
        let namespaces = details.namespaces.all().into_iter();
        let namespaces = namespaces.map(|(key, labels)| (key.name, labels)).collect();
        let (groups, dns, policies) = (details.peers.groups(), self.dns, policies.all());
        let is_synced = groups.is_some();
        let cluster = Cluster::new(pods, namespaces, groups.unwrap_or_default(), dns);
        (
            blocking(move || cluster.ruleset(&policies)).await,
            is_synced,
        )
    }

    /// Records an Event for each policy that exceeds a limit.
    fn report(&self, ruleset: &Ruleset, policies: &Informer<Policy>, warnings: &mut Warnings) {
        for (key, limit) in &ruleset.refused {
            let object = ObjectReference {
                api_version: Some("networking.k8s.io/v1".to_owned()),
                kind: Some("NetworkPolicy".to_owned()),
                namespace: Some(key.namespace.clone()),
                name: Some(key.name.clone()),
                uid: policies.get(key).and_then(|it| it.uid.clone()),
                ..ObjectReference::default()
            };
            let message = format!(
                "On node {} this policy isolates its pods but allows no traffic: with it, the policies of the \
                 namespace need more than {limit}",
                self.node
            );
            warnings.add(&object, "PolicyTooLarge", message);
        }
        warnings.finish();
    }

    /// Forgets the announced pods that are listed or expired, and returns the others.
    fn prune(&self, is_listed: impl Fn(&PodInfo) -> bool) -> Vec<Arc<PodInfo>> {
        let announced = &mut self.gate.lock().announced;
        announced.retain(|_, (since, pod)| since.elapsed() < ANNOUNCED_FOR && !is_listed(pod));
        announced.values().map(|(_, pod)| pod.clone()).collect()
    }
}

#[async_trait]
impl Controller for Enforcer {
    fn name(&self) -> &'static str {
        "network-policy"
    }

    /// `client` must be allowed to list and watch NetworkPolicies, Namespaces and the ConfigMap of [`crate::switches`],
    /// and all Pods if the server has no [`Distributor`].
    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        until(&stop, self.enforce(client)).await
    }
}

/// Brings the kernel from the `applied` rules, which are `None` if unknown, to the desired ones.
async fn sync(applied: &mut Option<Arc<Ruleset>>, desired: Ruleset) -> Result<(), nftables::Error> {
    let has_ipv6 = desired.isolates(true);
    let exists = move || -> Result<bool, nftables::Error> {
        Ok(nftables::exists(&table::table(false))?
            && (!has_ipv6 || nftables::exists(&table::table(true))?))
    };
    if applied.as_deref() == Some(&desired) && (desired.is_empty() || blocking(exists).await?) {
        return Ok(());
    }
    *applied = None;
    let desired = Arc::new(desired);
    for ipv6 in [false, true] {
        let ruleset = desired.clone();
        let result = blocking(move || nftables::apply(&table::batch(&ruleset, ipv6))).await;
        // The kernel may have no IPv6.
        if !ipv6 || has_ipv6 {
            result?;
        }
    }
    *applied = Some(desired);
    Ok(())
}

/// Removes the rules of an earlier run.
///
/// # Errors
/// If the kernel refuses.
pub fn cleanup() -> Result<(), nftables::Error> {
    for table in [false, true].map(table::table) {
        if nftables::exists(&table).unwrap_or(false) {
            let mut batch = Batch::default();
            batch.delete_table(&table);
            nftables::apply(&batch)?;
        }
    }
    Ok(())
}
