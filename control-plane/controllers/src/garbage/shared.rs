//! The resources that the garbage collector reads from the other controllers' informers: those that change most often.
//!
//! Such an informer differs from a watch of metadata in two ways, and neither may cause a deletion. It assumes that a delete
//! request has taken effect, and it reports no object that it cannot decode.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use async_trait::async_trait;
use kube::Resource as _;
use kube::core::ObjectMeta;
use reconcile::discovery::Resource;

use super::Collector;
use super::identity::Observed;
use crate::object::{Metadata, Object};
use crate::shared_informer::{SharedInformer, Subscription};

/// A shared informer of any kind.
#[async_trait]
pub(super) trait Source: Sync {
    fn serves(&self, resource: &Resource) -> bool;
    /// Feeds the graph until the subscription is dropped.
    fn subscribe(&self, collector: &Arc<Collector>, resource: Resource) -> Subscription;
    async fn listed(&self);
    fn unreported(&self) -> Vec<ObjectMeta>;
}

impl Collector {
    /// The shared informer of a resource.
    pub(super) fn source(&self, resource: &Resource) -> Option<&dyn Source> {
        let informers = &self.informers;
        let sources: [&dyn Source; 7] = [
            &informers.pods,
            &informers.deployments,
            &informers.replica_sets,
            &informers.slices,
            &informers.endpoints,
            // No controller deletes these, so their deletion is never assumed.
            &informers.nodes,
            &informers.leases,
        ];
        sources.into_iter().find(|it| it.serves(resource))
    }

    /// Waits until the graph has all dependents of these resources. There is no timeout, since a large cluster's pods can
    /// take minutes to list, and a dependent that is overlooked is deleted instead of orphaned.
    pub(super) async fn complete_graph(&self) {
        let catalog = self.catalog.borrow().clone();
        for resource in &catalog.preferred {
            if let Some(source) = self.source(resource) {
                source.listed().await;
            }
        }
        self.observe_undecodable();
    }

    /// Adds the dependents that cannot be decoded to the graph. A live read removes them again.
    pub(super) fn observe_undecodable(&self) {
        let catalog = self.catalog.borrow().clone();
        for resource in &catalog.preferred {
            let unreported = self.source(resource).map(Source::unreported);
            for metadata in unreported.iter().flatten() {
                let observed = Observed::of(resource, metadata.into());
                let mut graph = self.graph.lock();
                let known = graph.node(&observed.identity.uid);
                // This metadata lacks the finalizers of a deletion in progress.
                if !observed.owners.is_empty() && known.is_none_or(|it| !it.deleting) {
                    let effects = graph.observe(&observed);
                    drop(graph);
                    self.apply(effects);
                }
            }
        }
    }
}

#[async_trait]
impl<K: Object> Source for SharedInformer<K> {
    fn serves(&self, resource: &Resource) -> bool {
        resource.plural == K::Kind::plural(&())
            && resource.api_version() == K::Kind::api_version(&())
    }

    fn subscribe(&self, collector: &Arc<Collector>, resource: Resource) -> Subscription {
        let client = &collector.client;
        let collector = collector.clone();
        self.listen(client, move |change| {
            let observed = |metadata| Observed::of(&resource, metadata);
            let old = change.old.as_deref().map(reported_metadata);
            let new = change.new.as_deref().map(reported_metadata);
            let effects = match (old, new) {
                (old, Some(new)) if old.is_none_or(|old| affects_graph(old, new)) => {
                    collector.graph.lock().observe(&observed(new))
                }
                (Some(old), None) => {
                    let identity = observed(old).identity;
                    collector.graph.lock().observe_deletion(&identity)
                }
                _ => return,
            };
            collector.apply(effects);
        })
    }

    async fn listed(&self) {
        self.synced().await;
    }

    fn unreported(&self) -> Vec<ObjectMeta> {
        self.undecodable()
    }
}

/// The metadata without an assumed deletion. The delete request may have removed the `orphan` or `foregroundDeletion`
/// finalizer that the cached object still has.
fn reported_metadata(object: &impl Object) -> Metadata<'_> {
    let mut metadata = object.metadata();
    metadata.is_deleting &= !object.is_deletion_assumed();
    metadata
}

fn affects_graph(old: Metadata<'_>, new: Metadata<'_>) -> bool {
    (old.owners, old.finalizers, old.is_deleting) != (new.owners, new.finalizers, new.is_deleting)
}
