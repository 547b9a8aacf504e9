//! Deprecated aliases of released names.

#![allow(deprecated, reason = "aliases refer to each other")]

pub(crate) mod functions;
pub(crate) mod whole_pods;

pub(crate) mod in_cron_job_schedule {
    /// Moved to [`api::cron`].
    #[deprecated(note = "moved to `api::cron`")]
    pub mod schedule {
        pub use api::cron::Schedule;
    }
}

pub(crate) mod in_resource_quota_evaluation {
    /// Replaced by [`api::quota::Evaluator`].
    #[deprecated(note = "replaced by `api::quota::Evaluator`")]
    pub mod source {
        use api::quota::Evaluator;

        /// An API resource that a quota tracks.
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct Source {
            /// The API group.
            pub group: String,
            /// The plural resource name.
            pub plural: String,
        }

        impl Source {
            pub(super) fn of(evaluator: &Evaluator) -> Self {
                let (group, plural) = evaluator.resource();
                Self {
                    group: group.to_owned(),
                    plural: plural.to_owned(),
                }
            }

            /// Whether this is the resource `plural` of the core group.
            #[must_use]
            pub fn is_core(&self, plural: &str) -> bool {
                self.group.is_empty() && self.plural == plural
            }

            /// The quota resource name of its object count.
            #[must_use]
            pub fn count(&self) -> String {
                format!("count/{}", api::status::full(&self.group, &self.plural))
            }
        }

        /// The API resource that consumes the quota resource `name`.
        #[must_use]
        pub fn source(name: &str) -> Option<Source> {
            let quota = serde_json::json!({"spec": {"hard": {name: "0"}}});
            api::quota::evaluators(&quota).first().map(Source::of)
        }

        /// Whether `name` is an extended resource.
        #[must_use]
        pub fn is_extended(name: &str) -> bool {
            name.contains('/') && !name.contains("kubernetes.io/") && !name.starts_with("requests.")
        }
    }

    /// Moved to [`api::quota`] and [`api::resource_list`].
    #[deprecated(note = "moved to `api::quota` and `api::resource_list`")]
    pub mod usage {
        use std::collections::BTreeSet;
        use std::sync::Arc;

        pub use api::resource_list::ResourceList as Amounts;
        use jiff::Timestamp;
        use serde_json::Value;

        use super::source::Source;

        /// Replaced by [`api::resource_list::from_json`].
        #[must_use]
        pub fn amounts(list: Option<&Value>) -> Amounts {
            list.map(api::resource_list::from_json).unwrap_or_default()
        }

        /// Replaced by [`api::quota::evaluators`].
        #[must_use]
        pub fn sources(quota: &Value) -> BTreeSet<Source> {
            api::quota::evaluators(quota)
                .iter()
                .map(Source::of)
                .collect()
        }

        /// Replaced by [`api::quota::status()`] and [`api::quota::status_differs`].
        pub fn status(
            quota: &Value,
            objects: impl Fn(&Source) -> Option<Vec<Arc<Value>>>,
            now: Timestamp,
        ) -> Option<Value> {
            let status = api::quota::status(quota, |it| objects(&Source::of(it)), now);
            api::quota::status_differs(quota, &status).then_some(status)
        }
    }
}

pub(crate) mod moved_modules {
    /// Renamed to [`crate::shared_informer`].
    #[deprecated(note = "renamed to `shared_informer`")]
    pub mod feed {
        pub use crate::shared_informer::{SharedInformer as Feed, *};
    }

    /// Renamed to [`crate::shared_informers`].
    #[deprecated(note = "renamed to `shared_informers`")]
    pub mod feeds {
        pub use crate::shared_informers::SharedInformers as Feeds;
    }

    /// Moved to [`reconcile::events`].
    #[deprecated(note = "moved to `reconcile::events`")]
    pub mod events {
        pub use reconcile::events::{EventType as Type, Recorder};
    }
}

pub(crate) mod in_autoscaler {
    /// The former name of `behavior`.
    #[deprecated(note = "renamed to `behavior`")]
    pub mod pace {
        pub use crate::autoscaler::behavior::*;
    }
}

pub(crate) mod in_autoscaler_behavior {
    /// The former name of `ScalingHistory`.
    #[deprecated(note = "renamed to `ScalingHistory`")]
    pub type Past = crate::autoscaler::behavior::ScalingHistory;
}

pub(crate) mod in_job {
    /// The former name of `state`.
    #[deprecated(note = "renamed to `state`")]
    pub mod look {
        pub use crate::job::state::*;

        /// The former name of `JobState`.
        #[deprecated(note = "renamed to `JobState`")]
        pub type Look<'a> = crate::job::state::JobState<'a>;
    }
}

pub(crate) mod in_daemon_set_plan {
    /// The former name of `DaemonSetState`.
    #[deprecated(note = "renamed to `DaemonSetState`")]
    pub type Look<'a> = crate::daemon_set::plan::DaemonSetState<'a>;
}

pub(crate) mod in_stateful_set_plan {
    /// The former name of `StatefulSetState`.
    #[deprecated(note = "renamed to `StatefulSetState`")]
    pub type Look<'a> = crate::stateful_set::plan::StatefulSetState<'a>;
}

pub(crate) mod in_endpoints {
    /// The former name of `EndpointsController`.
    #[deprecated(note = "renamed to `EndpointsController`")]
    pub type EndpointsLoop = crate::endpoints::EndpointsController;
}
