//! Node IPAM controller: allocates each node's pod CIDR from the cluster CIDR.
//!
//! Source of the rules: Kubernetes, `pkg/controller/nodeipam/ipam/range_allocator.go`. Unlike there, the CIDR of a deleted
//! Node is reserved for its return for as long as pods have addresses in it.

pub(crate) mod range;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use async_trait::async_trait;
use ipnet::IpNet;
use k8s_openapi::api::core::v1::Node;
use kube::Client;
use parking_lot::Mutex;
use reconcile::events::{EventType, Recorder};
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::pod_summary::PodSummary;
use crate::shared_informer::Change;
use crate::shared_informers::SharedInformers;
use crate::work::work;
use crate::{pods, resync};
use range::LeftBehind;
pub(crate) use range::Range;

const NAME: &str = "node-ipam-controller";
/// A single worker, so that no CIDR is allocated twice.
const WORKERS: usize = 1;

/// The controller that allocates pod CIDRs.
#[derive(Debug)]
pub(crate) struct NodeIpam {
    informers: SharedInformers,
    ranges: Vec<Range>,
}

/// The pod CIDRs of all nodes, by node name.
type Allocated = Mutex<HashMap<String, Vec<IpNet>>>;

/// The number of pods by the name of their node, which may be gone.
#[derive(Default)]
struct PodCounts(Mutex<HashMap<String, usize>>);

impl PodCounts {
    fn update(&self, change: &Change<PodSummary>) {
        let old = change.old.as_deref().map(pods::node).unwrap_or_default();
        let new = change.new.as_deref().map(pods::node).unwrap_or_default();
        if old == new {
            return;
        }
        let mut counts = self.0.lock();
        if let Some(count) = counts.get_mut(old) {
            *count -= 1;
            if *count == 0 {
                counts.remove(old);
            }
        }
        if !new.is_empty() {
            *counts.entry(new.to_owned()).or_default() += 1;
        }
    }

    /// The nodes that have pods, but no CIDR.
    fn unallocated(&self, allocated: &Allocated) -> Vec<String> {
        let counts = self.0.lock();
        let allocated = allocated.lock();
        counts
            .keys()
            .filter(|node| !allocated.contains_key(*node))
            .cloned()
            .collect()
    }
}

impl NodeIpam {
    /// Allocates one pod CIDR from each of these cluster CIDRs to every node.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers, ranges: Vec<Range>) -> Self {
        let informers = informers.clone();
        Self { informers, ranges }
    }

    async fn sync(
        &self,
        client: &Client,
        events: &Recorder,
        allocated: &Allocated,
        pod_counts: &PodCounts,
        name: String,
    ) -> Result<Next, Error> {
        let Some(node) = self.informers.nodes.find("", &name) else {
            return Ok(Next::Done);
        };
        if !pod_cidrs(&node).is_empty() {
            return Ok(Next::Done);
        }
        let taken: Vec<IpNet> = allocated.lock().values().flatten().copied().collect();
        let left = self.left_behind(&node, &pod_counts.unallocated(allocated));
        let free = |range: &Range| range.choose(&taken, &left);
        let free: Option<Vec<String>> = self.ranges.iter().map(free).collect();
        let Some(free) = free else {
            let message = format!("Node {name} status is now: CIDRNotAvailable");
            events.record(&*node, EventType::Normal, "CIDRNotAvailable", message);
            return Err(Error::Malformed(
                "no free pod CIDR left in the cluster CIDR".to_owned(),
            ));
        };
        let patch = json!({"spec": {"podCIDR": free.first(), "podCIDRs": free}});
        self.informers.nodes.patch(client, &*node, &patch).await?;
        Ok(Next::Done)
    }

    fn left_behind(&self, node: &Node, unallocated: &[String]) -> LeftBehind {
        let hosts = node
            .status
            .iter()
            .flat_map(|it| it.addresses.iter().flatten());
        let hosts: Vec<IpAddr> = hosts.filter_map(|it| it.address.parse().ok()).collect();
        let pods = &self.informers.pods;
        let mut left = LeftBehind::default();
        for pod in unallocated.iter().flat_map(|name| pods.on_node(name)) {
            // Those of `hostNetwork` pods may lie in the cluster CIDR too.
            let addresses = pod.ips.iter().copied().filter(|ip| !hosts.contains(ip));
            let addresses = addresses.map(IpNet::from);
            if Some(pod.node.as_str()) == node.metadata.name.as_deref() {
                left.own.extend(addresses);
            } else {
                left.others.extend(addresses);
            }
        }
        left
    }
}

fn pod_cidrs(node: &Node) -> &[String] {
    let Some(spec) = &node.spec else { return &[] };
    let all = spec.pod_cidrs.as_deref().filter(|all| !all.is_empty());
    all.unwrap_or(spec.pod_cidr.as_slice())
}

#[async_trait]
impl Controller for NodeIpam {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let queue = Arc::new(Queue::default().named("cidrallocator_node"));
        let allocated = Arc::new(Allocated::default());
        let (add, record) = (queue.clone(), allocated.clone());
        let on_change = move |change: &Change<Node>| {
            let name = &change.key.name;
            match change.new.as_deref().map(pod_cidrs) {
                None => drop(record.lock().remove(name)),
                Some([]) => {
                    record.lock().remove(name);
                    add.add(name.clone());
                }
                Some(cidrs) => {
                    let cidrs = cidrs.iter().filter_map(|text| range::parse(text));
                    record.lock().insert(name.clone(), cidrs.collect());
                }
            }
        };
        let _nodes = self.informers.nodes.listen(&client, on_change);
        let pod_counts = Arc::new(PodCounts::default());
        let counts = pod_counts.clone();
        let _pods = self
            .informers
            .pods
            .listen(&client, move |change| counts.update(change));
        self.informers.nodes.synced().await;
        self.informers.pods.synced().await;
        let events = Recorder::new(&client, "cidrAllocator");
        let keys = || {
            resync::names(
                self.informers
                    .nodes
                    .keys_where(|it| pod_cidrs(it).is_empty()),
            )
        };
        work(&stop, &queue, WORKERS, NAME, keys, |name| {
            self.sync(&client, &events, &allocated, &pod_counts, name)
        })
        .await
    }
}
