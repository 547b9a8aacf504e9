//! Deprecated aliases of released names.

#![allow(deprecated, reason = "aliases refer to each other")]

mod methods;

pub(crate) mod in_view_requests {
    use api::resource_list::ResourceList;
    use reconcile::pod_resources::{RawList, parse};

    /// Moved to [`parse`].
    #[deprecated(note = "moved to `reconcile::pod_resources::parse`")]
    #[must_use]
    pub fn read(list: Option<&RawList>) -> ResourceList {
        parse(list)
    }
}

pub(crate) mod in_root {
    /// The former name of `cluster_event`.
    #[deprecated(note = "renamed to `cluster_event`")]
    pub mod news {
        pub use crate::cluster_event::*;

        /// The former name of `ClusterEvent`.
        #[deprecated(note = "renamed to `ClusterEvent`")]
        pub use crate::cluster_event::ClusterEvent as News;
    }
}

pub(crate) mod in_cycle {
    /// The former name of `SearchState`.
    #[deprecated(note = "renamed to `SearchState`")]
    pub type Turn = crate::cycle::SearchState;

    /// The former name of `FitError`.
    #[deprecated(note = "renamed to `FitError`")]
    pub type Unfit = crate::cycle::FitError;

    /// The former name of `RejectedNode`.
    #[deprecated(note = "renamed to `RejectedNode`")]
    pub type Refused = crate::cycle::RejectedNode;
}

pub(crate) mod in_plugin {
    /// The former name of `MAX_SCORE`.
    #[deprecated(note = "renamed to `MAX_SCORE`")]
    pub const BEST: i64 = crate::plugin::MAX_SCORE;

    /// The former name of `Unschedulable`.
    #[deprecated(note = "renamed to `Unschedulable`")]
    pub type Refusal = crate::plugin::Unschedulable;
}

pub(crate) mod in_preempt {
    /// The former name of `PreemptionFailed`.
    #[deprecated(note = "renamed to `PreemptionFailed`")]
    pub type Helpless = crate::preempt::PreemptionFailed;
}

pub(crate) mod in_queue {
    /// The former name of `UnschedulablePlugins`.
    #[deprecated(note = "renamed to `UnschedulablePlugins`")]
    pub type Refusers = crate::queue::UnschedulablePlugins;

    /// The former name of `Backoff`.
    #[deprecated(note = "renamed to `Backoff`")]
    pub type Pauses = crate::queue::Backoff;
}

pub(crate) mod in_snapshot {
    /// The former name of `NodeInfo`.
    #[deprecated(note = "renamed to `NodeInfo`")]
    pub type Host = crate::snapshot::NodeInfo;
}
