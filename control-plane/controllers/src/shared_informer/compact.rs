//! The informers of the compact forms that the built-in controllers cache instead of whole objects. Each has a list-watch
//! of its own, and a kind has at most one.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use kube::Client;

use super::{KeepWhole, SharedInformer};
use crate::intern::Interner;
use crate::object::{Kind, Object};
use crate::packed::Packed;
use crate::pod_summary::PodSummary;
use crate::workload::Workload;

impl SharedInformer<Pod> {
    pub(crate) fn summaries(&self) -> &SharedInformer<PodSummary> {
        self.compact(SharedInformer::default)
    }
}

impl<K: Kind> SharedInformer<K> {
    /// For Deployments, ReplicaSets and ReplicationControllers.
    pub(crate) fn workloads(&self) -> &SharedInformer<Workload<K>> {
        self.compact(|| self.linked())
    }

    /// For EndpointSlices and Endpoints.
    pub(crate) fn packed(&self) -> &SharedInformer<Packed<K>> {
        self.compact(|| self.linked())
    }

    /// An informer that stays idle while only its compact form `C` has listeners. That shares values through `interner`.
    pub(crate) fn compact_only<C: Object<Kind = K>>(interner: &Arc<Interner>) -> Self {
        let whole = Self::default();
        whole.compact(|| SharedInformer::<C>::with_interner(interner.clone()));
        whole
    }

    /// A new informer whose listeners keep this one in sync too.
    fn linked<C>(&self) -> SharedInformer<C> {
        let whole = Arc::downgrade(&self.0);
        let keep_whole: KeepWhole =
            Box::new(move |client: &Client| Some(Self(whole.upgrade()?).keep(client)));
        let linked = SharedInformer::<C>::default();
        linked.0.keep_whole.get_or_init(|| keep_whole);
        linked
    }

    fn compact<C: Object<Kind = K>>(
        &self,
        create: impl FnOnce() -> SharedInformer<C>,
    ) -> &SharedInformer<C> {
        let compact = &self.0.compact;
        let informer = compact.get_or_init(|| Box::new(create()));
        informer
            .downcast_ref()
            .expect("a kind has one compact form")
    }
}
