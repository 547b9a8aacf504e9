//! Deprecated aliases of released names.

#![allow(deprecated, reason = "aliases refer to each other")]

pub(crate) mod in_admission_resources {
    /// Moved to the crate `api`.
    #[deprecated(note = "moved to `api::resource_list` and `api::pod_resources`")]
    pub mod resources {
        use api::pod_resources::{self, Field, JsonPod, Options, Resize};
        pub use api::resource_list::{
            ResourceList as Amounts, add, equal, from_json as amounts, mask, max as raise,
            quantity, to_json as to_value,
        };
        use serde_json::Value;

        fn total(pod: &Value, field: &str, options: Options<'_>) -> Amounts {
            let field = if field == "requests" {
                Field::Requests
            } else {
                Field::Limits
            };
            pod_resources::total(&JsonPod::new(pod), field, options)
        }

        /// Replaced by [`pod_resources::total`] with [`Options::CONTAINERS_ONLY`].
        #[must_use]
        pub fn by_containers(pod: &Value, field: &str) -> Amounts {
            total(pod, field, Options::CONTAINERS_ONLY)
        }

        /// Replaced by [`pod_resources::has_pod_level`].
        #[must_use]
        pub fn has_pod_level(pod: &Value) -> bool {
            pod_resources::has_pod_level(&JsonPod::new(pod))
        }

        /// Replaced by [`pod_resources::total`] with the default options.
        #[must_use]
        pub fn requested(pod: &Value) -> Amounts {
            total(pod, "requests", Options::default())
        }

        /// Replaced by [`pod_resources::total`] with [`Resize::ContainerStatus`].
        #[must_use]
        pub fn held(pod: &Value, field: &str) -> Amounts {
            total(
                pod,
                field,
                Options {
                    resize: Resize::ContainerStatus,
                    ..Options::default()
                },
            )
        }
    }
}

pub(crate) mod in_admission_quota {
    #[deprecated(note = "moved to `api::quota`")]
    pub use api::quota::Evaluator;
    use jiff::Timestamp;
    use serde_json::Value;

    /// Moved to [`api::quota::evaluators`].
    #[deprecated(note = "moved to `api::quota::evaluators`")]
    #[must_use]
    pub fn sources(quota: &Value) -> Vec<Evaluator> {
        api::quota::evaluators(quota)
    }

    /// Moved to [`api::quota::status()`].
    #[deprecated(note = "moved to `api::quota::status`")]
    pub fn usage(
        quota: &Value,
        objects: impl Fn(&str, &str) -> Option<Vec<Value>>,
        now: Timestamp,
    ) -> Value {
        let objects = |evaluator: &Evaluator| {
            let (group, resource) = evaluator.resource();
            objects(group, resource)
        };
        api::quota::status(quota, objects, now)
    }

    /// Moved to [`api::quota::status_differs`].
    #[deprecated(note = "moved to `api::quota::status_differs`")]
    #[must_use]
    pub fn differs(quota: &Value, status: &Value) -> bool {
        api::quota::status_differs(quota, status)
    }
}
