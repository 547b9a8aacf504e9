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
