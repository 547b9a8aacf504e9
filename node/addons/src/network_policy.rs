//! NetworkPolicy: the [`Enforcer`] on each node, and the [`Distributor`] on each server.
//!
//! ```text
//! server: NetworkPolicies, Namespaces, all Pods ─▶ index ─▶ each pod's policies, address groups
//!                                                                ▼
//! node:   Namespaces, own Pods ──────────────────▶ model ─▶ ruleset (pure) ─▶ the nftables tables `pintle-policy`
//!         kubelet: a new pod and its addresses ──▶ gate ─────────┤
//!         container runtime ─────────────────────▶ sandboxes ────┘
//! ```
//! A pod's containers start only when the rules cover it, and it stays isolated until its sandbox is gone. The
//! rules stay while the process is stopped.

mod assignment;
mod bridge;
mod budget;
mod connection;
mod distributor;
mod gate;
mod gateways;
mod group;
mod index;
mod kernel;
mod model;
mod received;
mod ruleset;
pub mod sandboxes;
mod selection;
mod senders;
mod subscription;
mod table;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{Namespace, ObjectReference, Pod};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt as _};
use parking_lot::Mutex;
use reconcile::informer::{self, Key};
use reconcile::{Controller, Error, FailureLog, call, run::until};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::annotations::NodeAnnotations;
use crate::blocking;
use crate::informer::{Changes, Informer};
use crate::switches::Switches;
use crate::warnings::Warnings;
pub use connection::{Connection, POLICIES_PATH};
pub use distributor::Distributor;
use gate::{Gate, Waiter};
use gateways::Gateways;
pub(crate) use kernel::Gap;
use kernel::Kernel;
pub use kernel::cleanup;
use model::{Labels, PodInfo};
use received::Received;
use ruleset::{Cluster, Isolation, Ruleset, SYSTEM_NAMESPACE};
use sandboxes::{LastSandboxes, RunningPods, Runtime, Sandbox};
use selection::{PolicyMap, Selections};
use subscription::Subscription;

/// The Node annotation that says, as a JSON string, why the node cannot enforce policies completely.
pub const PROBLEM_ANNOTATION: &str = "pintle.io/network-policy-problem";
/// How often the tables are checked, since `nft flush ruleset` removes them, and a failed sync is retried.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// How long a new pod waits for each step before it gets an Event.
const GATE_TIMEOUT: Duration = Duration::from_secs(10);

/// The agent that enforces NetworkPolicies for the pods of one node.
pub struct Enforcer {
    node: String,
    dns: IpAddr,
    kubelet: Option<Client>,
    runtime: Option<Box<dyn Runtime>>,
    annotations: NodeAnnotations,
    changes: Changes,
    gate: Mutex<Gate>,
}

/// Why a new pod cannot start yet. The text becomes its Event.
#[derive(Debug, thiserror::Error)]
pub enum Unprotected {
    /// The server has not named the pod, or its rules were not applied.
    #[error("failed to apply NetworkPolicies in time: see the node's log")]
    Timeout,
    /// The pod is isolated, and the node cannot enforce that.
    #[error(transparent)]
    Gap(#[from] Gap),
}

/// The informers that run while any policy exists and the add-on is enabled.
struct Details {
    pods: Informer<PodInfo>,
    namespaces: Informer<Labels>,
    client: Client,
    selections: Selections,
    running: RunningPods,
    last_sandboxes: LastSandboxes,
    gateways: Gateways,
}

/// What one reconcile has found.
#[derive(Default)]
struct Desired {
    ruleset: Ruleset,
    policies: PolicyMap,
    sandboxes: Vec<Sandbox>,
    /// Whether the runtime has not responded, so that the ports of new pods are unknown.
    lacks_sandboxes: bool,
}

impl Enforcer {
    /// `dns` is the cluster IP of DNS.
    #[must_use]
    pub fn new(node: String, dns: IpAddr) -> Self {
        Self {
            node,
            dns,
            kubelet: None,
            runtime: None,
            annotations: NodeAnnotations::default(),
            changes: Changes::default(),
            gate: Mutex::default(),
        }
    }

    /// Reads the node's pods, policies and address groups with the kubelet's client, instead of the controller's.
    #[must_use]
    pub fn with_kubelet(mut self, client: Client) -> Self {
        self.kubelet = Some(client);
        self
    }

    /// Keeps pods isolated for as long as this runtime has their sandboxes.
    #[must_use]
    pub fn with_runtime(mut self, runtime: impl Runtime + 'static) -> Self {
        self.runtime = Some(Box::new(runtime));
        self
    }

    /// Reports in [`PROBLEM_ANNOTATION`].
    #[must_use]
    pub fn with_annotations(mut self, annotations: NodeAnnotations) -> Self {
        self.annotations = annotations;
        self
    }

    /// Returns when the rules cover a new pod with these addresses.
    ///
    /// # Errors
    /// If they do not in time, or cannot.
    pub async fn protect(
        &self,
        client: &Client,
        pod: &Pod,
        ips: &[String],
    ) -> Result<(), Unprotected> {
        let mut info = PodInfo::of(pod.clone());
        info.ips = ips.iter().filter_map(|ip| ip.parse().ok()).collect();
        let info = Arc::new(info);
        loop {
            let listed = if self.gate.lock().waives_list {
                None
            } else {
                // After a failure, the node's policies are the best that is known.
                let listed = has_policies(client, &info.namespace).await;
                Some(listed.unwrap_or_default())
            };
            let covered = self.gate.lock().enter(info.clone(), listed);
            self.changes.notify();
            match timeout(GATE_TIMEOUT, covered).await {
                Ok(Ok(outcome)) => return Ok(outcome?),
                // The gate wants the pod to come again with a list.
                Ok(Err(_)) => {}
                Err(_) => return Err(Unprotected::Timeout),
            }
        }
    }

    async fn enforce(&self, client: Client) -> Result<(), Error> {
        let switches = Switches::watch(&self.changes, &client);
        let mut subscription = None;
        let mut details = None;
        let failures = FailureLog::default();
        let mut warnings = Warnings::new(&client, "network-policy");
        let mut kernel = loop {
            match blocking(Kernel::read).await {
                Ok(kernel) => break kernel,
                Err(error) => failures.warn("read the NetworkPolicy rules of", &self.node, error),
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        };
        loop {
            let received = self.received(&switches, &mut subscription, &client).await;
            // Before the rules are computed, so that they cover every pod that is due.
            let due = self.gate.lock().take_due(received.as_ref());
            let was_isolating = !kernel.isolation.is_empty();
            let desired = if let Some(received) = received.filter(|it| was_isolating || !it.is_idle)
            {
                let details = details.get_or_insert_with(|| self.start_details(&client));
                self.compute(received, details, &kernel.isolation, &failures)
                    .await
            } else {
                details = None;
                self.gate.lock().prune(|_| false);
                Desired::default()
            };
            let checks_senders = desired.ruleset.checks_senders;
            if checks_senders {
                let forgers = blocking(bridge::forgers).await;
                report_forgers(&forgers, &desired.sandboxes, &mut warnings);
            }
            self.report(&desired.ruleset, &desired.policies, &mut warnings);
            let synced = kernel.sync(desired.ruleset).await;
            failures.track("apply NetworkPolicies", &self.node, &synced);
            let problem = kernel.gap().map(|gap| gap.to_string());
            self.annotations.set(PROBLEM_ANNOTATION, problem.as_ref());
            if synced.is_ok() && !desired.lacks_sandboxes {
                admit(due, &desired.sandboxes, &kernel).await;
            } else {
                self.gate.lock().waiting.extend(due);
            }
            let is_idle = synced.is_ok() && !was_isolating && !checks_senders;
            self.changes
                .wait((!is_idle).then_some(CHECK_INTERVAL))
                .await;
        }
    }

    /// Waits until the policies are known. Returns `None` while the add-on is disabled.
    async fn received(
        &self,
        switches: &Switches,
        subscription: &mut Option<Subscription>,
        client: &Client,
    ) -> Option<Received> {
        let kubelet = self.kubelet.as_ref().unwrap_or(client);
        while switches.is_enabled("network-policy").await {
            let start = || Subscription::start(&self.node, kubelet.clone(), self.changes.clone());
            if let Some(received) = subscription.get_or_insert_with(start).received() {
                return Some(received);
            }
            self.changes.wait(None).await;
        }
        *subscription = None;
        None
    }

    fn start_details(&self, client: &Client) -> Details {
        let (changes, all) = (&self.changes, informer::config);
        let labels = |namespace: Namespace| namespace.labels().clone();
        let kubelet = self.kubelet.as_ref().unwrap_or(client);
        let own = all().fields(&format!("spec.nodeName={}", self.node));
        Details {
            client: client.clone(),
            selections: Selections::default(),
            running: RunningPods::default(),
            last_sandboxes: LastSandboxes::default(),
            gateways: Gateways::default(),
            pods: changes.watch(Api::all(kubelet.clone()), own, PodInfo::of),
            namespaces: changes.watch(Api::all(client.clone()), all(), labels),
        }
    }

    async fn compute(
        &self,
        received: Received,
        details: &mut Details,
        before: &Isolation,
        failures: &FailureLog,
    ) -> Desired {
        details.pods.synced().await;
        details.namespaces.synced().await;
        let sandboxes = self.list_sandboxes(failures).await;
        // After the policies: in the order opposite to that in which a namespace's deletion removes them.
        let mut pods = self.known_pods(details);
        if let Some(sandboxes) = &sandboxes {
            pods = details.running.merge(pods, sandboxes);
        }
        details
            .selections
            .watch_for(&pods, &received, &details.client, &self.changes);
        let settled = details.settled_addresses(&pods, &received);
        let policies = details.selections.select(&mut pods, &received);
        let namespaces = details.namespaces_of(&pods);
        let cluster = Cluster::new(pods, namespaces, received.groups, self.dns);
        let listed = Vec::from_iter(policies.clone());
        let mut ruleset = blocking(move || cluster.ruleset(&listed)).await;
        let (is_admitted, client) = (ruleset.admits_gateway(), &details.client);
        ruleset.gateways = details
            .gateways
            .addresses(is_admitted, client, &self.changes)
            .await;
        let running = sandboxes.as_deref();
        sandboxes::keep_isolated(&mut ruleset, before, &settled, running);
        let is_exempt = |name: &str| {
            let labels = labels_of(&details.namespaces, name);
            labels.is_some_and(|it| {
                it.get(senders::EXEMPTION_LABEL)
                    .is_some_and(|it| it == "true")
            })
        };
        ruleset.ports = details
            .last_sandboxes
            .ports(&ruleset.isolation(), running, is_exempt);
        ruleset.checks_senders = !received.is_idle || !ruleset.is_empty();
        ruleset.is_bridge_unfiltered = !bridge::is_filtered();
        Desired {
            ruleset,
            policies,
            lacks_sandboxes: sandboxes.is_none(),
            sandboxes: sandboxes.unwrap_or_default(),
        }
    }

    /// `None` if the runtime does not respond, which must not keep new policies from taking effect.
    async fn list_sandboxes(&self, failures: &FailureLog) -> Option<Vec<Sandbox>> {
        let Some(runtime) = &self.runtime else {
            return Some(Vec::new());
        };
        let listed = runtime.sandboxes().await;
        failures.track("list the pod sandboxes of", &self.node, &listed);
        listed.ok()
    }

    /// The pods that the informer has or the kubelet has announced.
    fn known_pods(&self, details: &Details) -> Vec<Arc<PodInfo>> {
        let mut pods: Vec<Arc<PodInfo>> = details.pods.all().into_iter().map(|it| it.1).collect();
        let is_listed = |new: &PodInfo| {
            let listed = details.pods.get(&new.key());
            listed.is_some_and(|it| it.uid == new.uid && it.ips == new.ips)
        };
        let announced = self.gate.lock().prune(is_listed);
        for new in announced {
            let listed = details.pods.get(&new.key()).filter(|it| it.uid == new.uid);
            let labels = listed.map_or_else(|| new.labels.clone(), |it| it.labels.clone());
            // A pod whose status still has one of these addresses has lost it.
            pods.retain(|it| it.uid != new.uid && !it.ips.iter().any(|ip| new.ips.contains(ip)));
            pods.push(Arc::new(PodInfo {
                labels,
                ..PodInfo::clone(&new)
            }));
        }
        pods
    }

    /// Records an Event for each policy that exceeds a limit.
    fn report(&self, ruleset: &Ruleset, policies: &PolicyMap, warnings: &mut Warnings) {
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
}

impl Details {
    /// The addresses of the pods that have an object, and whose policies are current.
    fn settled_addresses(&self, pods: &[Arc<PodInfo>], received: &Received) -> BTreeSet<IpAddr> {
        let has_object = |pod: &PodInfo| {
            self.pods
                .get(&pod.key())
                .is_some_and(|it| it.uid == pod.uid)
        };
        pods.iter()
            .filter(|it| received.is_current_for(it) && has_object(it))
            .flat_map(|it| it.ips.clone())
            .collect()
    }

    /// The labels of the namespaces that have a peer on this node.
    fn namespaces_of(&self, pods: &[Arc<PodInfo>]) -> BTreeMap<String, Arc<Labels>> {
        let with_labels = |name: &str| Some((name.to_owned(), labels_of(&self.namespaces, name)?));
        let names = pods.iter().map(|it| &*it.namespace);
        names
            .chain([SYSTEM_NAMESPACE])
            .filter_map(with_labels)
            .collect()
    }
}

#[async_trait]
impl Controller for Enforcer {
    fn name(&self) -> &'static str {
        "network-policy"
    }

    /// `client` must be allowed to list and watch NetworkPolicies, Namespaces and the ConfigMap of [`crate::switches`].
    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        until(&stop, self.enforce(client)).await
    }
}

async fn has_policies(client: &Client, namespace: &str) -> Result<bool, Error> {
    let api: Api<NetworkPolicy> = Api::namespaced(client.clone(), namespace);
    let list = call::within(GATE_TIMEOUT, api.list_metadata(&ListParams::default())).await?;
    Ok(!list.items.is_empty())
}

fn labels_of(namespaces: &Informer<Labels>, name: &str) -> Option<Arc<Labels>> {
    namespaces.get(&Key {
        namespace: String::new(),
        name: name.to_owned(),
    })
}

/// Records an Event for the pod at each of these ports.
fn report_forgers(ports: &[String], sandboxes: &[Sandbox], warnings: &mut Warnings) {
    let is_forger = |it: &&Sandbox| it.port.as_ref().is_some_and(|it| ports.contains(it));
    for sandbox in sandboxes.iter().filter(is_forger) {
        let object = ObjectReference {
            api_version: Some("v1".to_owned()),
            kind: Some("Pod".to_owned()),
            namespace: Some(sandbox.pod.namespace.clone()),
            name: Some(sandbox.pod.name.clone()),
            uid: Some(sandbox.uid.clone()),
            ..ObjectReference::default()
        };
        let message = format!(
            "Dropped packets that were not plain IP from the pod's own address, since they could pass \
             NetworkPolicies. A pod that routes has to masquerade, unless it has no egress policy and its namespace \
             has the label {}=true",
            senders::EXEMPTION_LABEL
        );
        warnings.add(&object, "ForgedSource", message);
    }
}

/// Lets the pods start that the rules cover.
async fn admit(due: Vec<Waiter>, sandboxes: &[Sandbox], kernel: &Kernel) {
    for waiter in due {
        let is_isolated = waiter
            .pod
            .ips
            .iter()
            .any(|ip| kernel.isolation.contains(*ip));
        if let Some(gap) = kernel.gap().filter(|_| is_isolated) {
            let _ = waiter.done.send(Err(gap));
            continue;
        }
        // The kubelet asks again for each container, and then the connections are the pod's own.
        let unused = sandboxes
            .iter()
            .find(|it| it.uid == waiter.pod.uid && !it.has_containers);
        if let Some(sandbox) = unused
            && !kernel.isolation.is_empty()
        {
            for address in &sandbox.ips {
                kernel.forget_connections(*address).await;
            }
        }
        // A pod that has stopped waiting needs no response.
        let _ = waiter.done.send(Ok(()));
    }
}
