//! Node IPAM controller: allocates each node's pod CIDR from the cluster CIDR.
//!
//! Source of the rules: Kubernetes, `pkg/controller/nodeipam/ipam/range_allocator.go`.

pub mod range;

use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Node;
use kube::Client;
use reconcile::events::{EventType, Recorder};
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::shared_informer::Change;
use crate::shared_informers::SharedInformers;
use crate::work::work;
pub use range::Range;

const NAME: &str = "node-ipam-controller";
/// One after the other, so that none is given twice.
const WORKERS: usize = 1;

/// The controller that allocates pod CIDRs.
#[derive(Debug)]
pub struct NodeIpam {
    informers: SharedInformers,
    ranges: Vec<Range>,
}

impl NodeIpam {
    /// Gives out parts of these ranges, one of each to every node.
    #[must_use]
    pub fn new(informers: &SharedInformers, ranges: Vec<Range>) -> Self {
        let informers = informers.clone();
        Self { informers, ranges }
    }

    async fn sync(&self, client: &Client, events: &Recorder, name: String) -> Result<Next, Error> {
        let Some(node) = self.informers.nodes.find("", &name) else {
            return Ok(Next::Done);
        };
        if !given(&node).is_empty() {
            return Ok(Next::Done);
        }
        let all = self.informers.nodes.all();
        let taken: Vec<String> = all.iter().flat_map(|(_, node)| given(node)).collect();
        let free: Option<Vec<String>> = self.ranges.iter().map(|it| it.free(&taken)).collect();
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
}

fn given(node: &Node) -> Vec<String> {
    let spec = node.spec.clone().unwrap_or_default();
    let all = spec.pod_cidrs.unwrap_or_default();
    if all.is_empty() {
        spec.pod_cidr.into_iter().collect()
    } else {
        all
    }
}

#[async_trait]
impl Controller for NodeIpam {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let queue = Arc::new(Queue::default().named("cidrallocator_node"));
        let add = queue.clone();
        let _nodes = self
            .informers
            .nodes
            .listen(&client, move |change: &Change<Node>| {
                if change
                    .new
                    .as_ref()
                    .is_some_and(|node| given(node).is_empty())
                {
                    add.add(change.key.name.clone());
                }
            });
        self.informers.nodes.synced().await;
        let events = Recorder::new(&client, "cidrAllocator");
        work(&stop, &queue, WORKERS, NAME, |name| {
            self.sync(&client, &events, name)
        })
        .await
    }
}
