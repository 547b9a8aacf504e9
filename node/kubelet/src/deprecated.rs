//! Deprecated aliases of released names.

#![allow(deprecated, reason = "aliases refer to each other")]

use std::sync::Arc;

use tokio::sync::Notify;

pub(crate) mod in_events {
    #[deprecated(note = "moved to `reconcile::events::EventType`")]
    pub use reconcile::events::EventType as Kind;

    /// Replaced by [`reconcile::events::Event`].
    #[deprecated(note = "replaced by `reconcile::events::Event`")]
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    pub struct Event {
        /// The object that the event is about.
        pub object: Object,
        /// The event's type.
        pub kind: Kind,
        /// The cause, as one word.
        pub reason: String,
        /// The description for people.
        pub message: String,
    }

    /// Replaced by k8s-openapi's `ObjectReference`.
    #[deprecated(note = "replaced by k8s-openapi's `ObjectReference`")]
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct Object {
        /// `Pod` or `Node`.
        pub kind: String,
        /// Empty for nodes.
        pub namespace: String,
        /// The object's name.
        pub name: String,
        /// The object's UID.
        pub uid: String,
        /// The container that is meant, if any.
        pub field_path: String,
    }
}

pub(crate) mod in_root {
    /// The former name of [`downward_api`](crate::downward_api).
    #[deprecated(note = "renamed to `downward_api`")]
    pub mod fields {
        pub use crate::downward_api::*;
    }

    /// The former name of [`worker_state`](crate::worker_state).
    #[deprecated(note = "renamed to `worker_state`")]
    pub mod memory {
        pub use crate::worker_state::*;

        /// The former name of [`PodWorkerState`].
        #[deprecated(note = "renamed to `PodWorkerState`")]
        pub type Memory = PodWorkerState;
    }
}

pub(crate) mod in_observed {
    /// The former name of [`RuntimePodStatus`](crate::observed::RuntimePodStatus).
    #[deprecated(note = "renamed to `RuntimePodStatus`")]
    pub type Observed = crate::observed::RuntimePodStatus;

    /// The former name of [`RuntimeContainer`](crate::observed::RuntimeContainer).
    #[deprecated(note = "renamed to `RuntimeContainer`")]
    pub type Found = crate::observed::RuntimeContainer;
}

pub(crate) mod in_status {
    /// The former name of [`StatusInputs`](crate::status::StatusInputs).
    #[deprecated(note = "renamed to `StatusInputs`")]
    pub type Facts<'a> = crate::status::StatusInputs<'a>;
}

pub(crate) mod in_thresholds {
    /// The former name of [`ThresholdValue`](crate::thresholds::ThresholdValue).
    #[deprecated(note = "renamed to `ThresholdValue`")]
    pub use crate::thresholds::ThresholdValue as Least;
}

pub(crate) mod in_volume {
    /// The former name of [`VolumeLocation`](crate::volume::VolumeLocation).
    #[deprecated(note = "renamed to `VolumeLocation`")]
    pub use crate::volume::VolumeLocation as Place;

    /// The former name of [`VolumeLocations`](crate::volume::VolumeLocations).
    #[deprecated(note = "renamed to `VolumeLocations`")]
    pub type Places = crate::volume::VolumeLocations;
}

pub(crate) mod in_objects {
    /// The former name of [`Watched`](crate::objects::Watched).
    #[deprecated(note = "renamed to `Watched`")]
    pub type Followed<K> = crate::objects::Watched<K>;

    /// The former name of [`SyncTimeout`](crate::objects::SyncTimeout).
    #[deprecated(note = "renamed to `SyncTimeout`")]
    pub use crate::objects::SyncTimeout as Late;
}

pub(crate) mod in_worker_state {
    /// The former name of [`ProbeResults`](crate::worker_state::ProbeResults).
    #[deprecated(note = "renamed to `ProbeResults`")]
    pub type Verdicts = crate::worker_state::ProbeResults;
}

pub(crate) mod in_container {
    /// The former name of [`ContainerInputs`](crate::container::ContainerInputs).
    #[deprecated(note = "renamed to `ContainerInputs`")]
    pub type Parts<'a> = crate::container::ContainerInputs<'a>;
}

impl crate::machine::Machine {
    /// The former name of [`Self::detect`].
    #[deprecated(note = "renamed to `detect`")]
    #[must_use]
    pub fn look(settings: &crate::Settings, runtime: &str) -> Self {
        Self::detect(settings, runtime)
    }
}

impl<K> crate::objects::Objects<K>
where
    K: kube::Resource<Scope = k8s_openapi::NamespaceResourceScope, DynamicType = ()>,
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned + Send + Sync + 'static,
{
    /// The former name of [`Self::watch`].
    #[deprecated(note = "renamed to `watch`")]
    pub fn follow(
        &self,
        namespace: &str,
        name: &str,
        listener: &Arc<Notify>,
    ) -> Arc<crate::objects::Watched<K>> {
        self.watch(namespace, name, listener)
    }
}

impl crate::pressure::Free {
    /// The former name of [`Self::detect`].
    #[deprecated(note = "renamed to `detect`")]
    #[must_use]
    pub fn look(root: &std::path::Path) -> Self {
        Self::detect(root)
    }

    /// The former name of [`Self::below_thresholds`].
    #[deprecated(note = "renamed to `below_thresholds`")]
    #[must_use]
    pub fn short(&self, thresholds: &crate::thresholds::Thresholds) -> Vec<crate::pressure::Kind> {
        self.below_thresholds(thresholds)
    }
}

impl crate::pressure::Pressures {
    /// The former name of [`Self::record`].
    #[deprecated(note = "renamed to `record`")]
    pub fn note(&self, exceeded: &[crate::pressure::Kind], now: jiff::Timestamp) {
        self.record(exceeded, now)
    }
}
