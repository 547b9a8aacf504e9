//! Deprecated aliases of released names.

#![allow(deprecated, reason = "aliases refer to each other")]

mod methods;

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

pub(crate) mod in_root {
    /// Renamed to `response`.
    #[deprecated(note = "renamed to `response`")]
    pub mod answer {
        pub use crate::response::*;
    }

    /// Renamed to `request_context`.
    #[deprecated(note = "renamed to `request_context`")]
    pub mod call {
        pub use crate::request_context::*;
    }

    /// Renamed to `auth_chain`.
    #[deprecated(note = "renamed to `auth_chain`")]
    pub mod gate {
        pub use crate::auth_chain::*;
    }
}

pub(crate) mod in_admission {
    /// Renamed to `unstructured`.
    #[deprecated(note = "renamed to `unstructured`")]
    pub mod tree {
        pub use crate::admission::unstructured::*;
    }

    pub use super::in_admission_request::Ask;
}

pub(crate) mod in_admission_request {
    /// Renamed to `PermissionCheck`.
    #[deprecated(note = "renamed to `PermissionCheck`")]
    pub type Ask<'a> = crate::admission::PermissionCheck<'a>;
}

pub(crate) mod in_aggregate {
    /// Renamed to `ReadRequest`.
    #[deprecated(note = "renamed to `ReadRequest`")]
    pub type Asked = crate::aggregate::ReadRequest;

    /// Renamed to `ReadHandler`.
    #[deprecated(note = "renamed to `ReadHandler`")]
    pub type Answerer = crate::aggregate::ReadHandler;

    /// Renamed to `Backend`.
    #[deprecated(note = "renamed to `Backend`")]
    pub type To = crate::aggregate::Backend;
}

pub(crate) mod in_auth_chain {
    use http::HeaderMap;

    use crate::auth_chain::AuthChain;
    use crate::authn::User;
    use crate::authz::{Attributes, Decision};
    use crate::fault::Result;
    use crate::serve::Peer;

    /// Renamed to `AuthChain`.
    #[deprecated(note = "renamed to `AuthChain`")]
    pub type Gate = crate::auth_chain::AuthChain;

    impl AuthChain {
        /// Renamed to `authenticate`.
        ///
        /// # Errors
        /// Those of `authenticate`.
        #[deprecated(note = "renamed to `authenticate`")]
        pub fn who(&self, peer: &Peer, headers: &HeaderMap, path: &str) -> Result<User> {
            self.authenticate(peer, headers, path)
        }

        /// Renamed to `authorize`.
        #[deprecated(note = "renamed to `authorize`")]
        #[must_use]
        pub fn may(&self, what: &Attributes<'_>) -> Decision {
            self.authorize(what)
        }
    }
}

pub(crate) mod in_authn {
    /// Renamed to `set_identity_headers`.
    ///
    /// # Errors
    /// Those of `set_identity_headers`.
    #[deprecated(note = "renamed to `set_identity_headers`")]
    pub fn tell(user: &crate::authn::User, headers: &mut http::HeaderMap) -> Result<(), String> {
        crate::authn::set_identity_headers(user, headers)
    }
}

pub(crate) mod in_authz_review {
    /// Renamed to `FieldError`.
    #[deprecated(note = "renamed to `FieldError`")]
    pub type Wrong = crate::authz::review::FieldError;
}

pub(crate) mod in_cache {
    use crate::cache::{Cache, ObjectShape};

    /// Renamed to `ObjectShape`.
    #[deprecated(note = "renamed to `ObjectShape`")]
    pub type Look = crate::cache::ObjectShape;

    impl Cache {
        /// Renamed to `set_shape`.
        #[deprecated(note = "renamed to `set_shape`")]
        pub fn set_look(&self, folder: &str, look: ObjectShape) {
            self.set_shape(folder, look);
        }
    }
}

pub(crate) mod in_chain_info {
    /// Renamed to `ListQuery`.
    #[deprecated(note = "renamed to `ListQuery`")]
    pub type Asked<'a> = crate::chain::info::ListQuery<'a>;
}

pub(crate) mod in_custom {
    use api::status::field::Error;
    use serde_json::Value;

    use crate::registry::ServedResource;

    /// Renamed to `STORAGE_PREFIX`.
    #[deprecated(note = "renamed to `STORAGE_PREFIX`")]
    pub const FOLDER: &str = crate::custom::STORAGE_PREFIX;

    /// Renamed to `is_crd`.
    #[deprecated(note = "renamed to `is_crd`")]
    #[must_use]
    pub fn is_definition(endpoint: &ServedResource) -> bool {
        crate::custom::is_crd(endpoint)
    }

    /// Renamed to `validate_crd`.
    #[deprecated(note = "renamed to `validate_crd`")]
    #[must_use]
    pub fn check_definition(new: &Value, old: Option<&Value>) -> Vec<Error> {
        crate::custom::validate_crd(new, old)
    }

    /// Whether this is the resource of CRDs.
    #[deprecated(note = "the verbs use the strategy of the kind")]
    #[must_use]
    pub fn is_crd(endpoint: &ServedResource) -> bool {
        (&*endpoint.group, &*endpoint.plural) == (crate::custom::GROUP, crate::custom::PLURAL)
    }

    #[deprecated(note = "moved to `controllers::crd`")]
    pub use crate::controllers::crd::run;

    /// Returns a CRD with the finalizer that holds it until its objects are deleted.
    #[deprecated(note = "part of the CRD strategy")]
    #[must_use]
    pub fn marked(definition: &Value, now: jiff::Timestamp) -> Value {
        let mut marked = definition.clone();
        if !crate::object::is_deleting(definition) {
            crate::kind::crd::begin_termination(&mut marked, now);
        }
        marked
    }
}

pub(crate) mod in_kind {
    /// Renamed to `csr`.
    #[deprecated(note = "renamed to `csr`")]
    pub mod signing {
        pub use crate::kind::csr::*;
    }
}

pub(crate) mod in_metrics {
    /// Renamed to `RequestLabels`.
    #[deprecated(note = "renamed to `RequestLabels`")]
    pub type Asked = crate::metrics::RequestLabels;

    impl crate::metrics::Metrics {
        /// Replaced by `gather`.
        ///
        /// # Errors
        /// Those of `gather`.
        #[deprecated(note = "replaced by `gather`")]
        pub fn render(&self, server: &crate::server::Server) -> prometheus::Result<String> {
            self.gather(&server.served(), &server.cache)
        }
    }
}

pub(crate) mod in_registry {
    use crate::cache::ObjectShape;
    use crate::registry::{Served, ServedResource};

    /// Renamed to `ServedResource`.
    #[deprecated(note = "renamed to `ServedResource`")]
    pub type Endpoint = crate::registry::ServedResource;

    impl ServedResource {
        /// Renamed to `object_shape`.
        #[deprecated(note = "renamed to `object_shape`")]
        #[must_use]
        pub fn look(&self) -> ObjectShape {
            self.object_shape()
        }
    }

    impl Served {
        /// Renamed to `resource_prefixes`.
        #[deprecated(note = "renamed to `resource_prefixes`")]
        pub fn folders(&self) -> impl Iterator<Item = (&str, &ServedResource)> {
            self.resource_prefixes()
        }
    }
}

pub(crate) mod in_request_context {
    /// Renamed to `RequestContext`.
    #[deprecated(note = "renamed to `RequestContext`")]
    pub type Call = crate::request_context::RequestContext;
}

pub(crate) mod in_serve {
    /// Renamed to `Handler`.
    #[deprecated(note = "renamed to `Handler`")]
    pub use crate::serve::Handler as Answer;
}

pub(crate) mod in_storage {
    use crate::storage::{ProgressRequester, Watching};

    /// Renamed to `WatchBatch`.
    #[deprecated(note = "renamed to `WatchBatch`")]
    pub type Told = crate::storage::WatchBatch;

    /// Renamed to `ProgressRequester`.
    #[deprecated(note = "renamed to `ProgressRequester`")]
    pub type Nudge = crate::storage::ProgressRequester;

    impl ProgressRequester {
        /// Renamed to `request_progress`.
        #[deprecated(note = "renamed to `request_progress`")]
        pub fn ask(&self) {
            self.request_progress();
        }
    }

    impl Watching {
        /// Renamed to `progress_requester`.
        #[deprecated(note = "renamed to `progress_requester`")]
        #[must_use]
        pub fn nudge(&self) -> ProgressRequester {
            self.progress_requester()
        }
    }
}

pub(crate) mod in_storage_keys {
    /// Renamed to `resource_prefix`.
    #[deprecated(note = "renamed to `resource_prefix`")]
    #[must_use]
    pub fn folder(group: &str, resource: &str) -> String {
        crate::storage::keys::resource_prefix(group, resource)
    }
}

pub(crate) mod in_verb {
    /// Renamed to `managed_fields`.
    #[deprecated(note = "renamed to `managed_fields`")]
    pub mod owners {
        pub use crate::verb::managed_fields::*;
    }

    /// Renamed to `strategy`.
    #[deprecated(note = "renamed to `strategy`")]
    pub mod rules {
        pub use crate::verb::strategy::*;
    }
}

pub(crate) mod in_verb_create {
    use serde_json::Value;

    use crate::cache::Cache;
    use crate::fault::Result;
    use crate::request_context::RequestContext;

    /// Renamed to `create_with_managed_fields`.
    ///
    /// # Errors
    /// Those of `create_with_managed_fields`.
    #[deprecated(note = "renamed to `create_with_managed_fields`")]
    pub async fn tracked(cache: &Cache, call: &RequestContext, object: Value) -> Result<Value> {
        crate::verb::create::create_with_managed_fields(cache, call, object).await
    }
}

pub(crate) mod in_verb_decode {
    use crate::fault::Result;
    use crate::request_context::RequestContext;
    use crate::verb::decode::Expected;

    /// Renamed to `apply_field_validation`.
    ///
    /// # Errors
    /// Those of `apply_field_validation`.
    #[deprecated(note = "renamed to `apply_field_validation`")]
    pub fn tell(
        call: &RequestContext,
        expected: &Expected<'_>,
        problems: Vec<String>,
    ) -> Result<()> {
        crate::verb::decode::apply_field_validation(call, expected, problems)
    }

    /// Renamed to `bad_request`.
    #[deprecated(note = "renamed to `bad_request`")]
    pub use crate::verb::decode::bad_request as refuse;
}

pub(crate) mod in_verb_deletion {
    /// Renamed to `DeleteStrategy`.
    #[deprecated(note = "renamed to `DeleteStrategy`")]
    pub type Manners = crate::verb::deletion::DeleteStrategy;

    /// Renamed to `PreconditionError`.
    #[deprecated(note = "renamed to `PreconditionError`")]
    pub type Unmet = crate::verb::deletion::PreconditionError;
}

pub(crate) mod in_verb_update {
    use serde_json::Value;

    use crate::cache::Cache;
    use crate::fault::Result;
    use crate::request_context::RequestContext;
    use crate::verb::store::{Change, Found};

    /// Renamed to `update_with_managed_fields`.
    ///
    /// # Errors
    /// Those of `update_with_managed_fields`.
    #[deprecated(note = "renamed to `update_with_managed_fields`")]
    pub fn tracked(
        cache: &Cache,
        call: &RequestContext,
        found: &Found,
        new: Value,
    ) -> Result<Change> {
        crate::verb::update::update_with_managed_fields(cache, call, found, new)
    }
}

pub(crate) mod in_kind_service {
    use serde_json::Value;

    use crate::cache::Cache;
    use crate::fault::Result;
    use crate::request_context::RequestContext;
    use crate::verb::allocation;

    #[deprecated(note = "moved to `controllers::kubernetes_service`")]
    pub use crate::controllers::kubernetes_service::{run, run_with};
    #[deprecated(note = "moved to `flags`")]
    pub use crate::flags::Reconciler;

    /// The allocations made for a write, and those to release after it.
    #[deprecated(note = "the verbs run the allocator of the kind's strategy")]
    #[derive(Debug, Default)]
    pub struct Claims {
        reserved: Value,
        old: Value,
        new: Value,
    }

    impl Claims {
        /// Releases what the Service no longer uses, after the write has succeeded.
        pub async fn settle(self, cache: &Cache, ctx: &RequestContext) {
            allocation::release(cache, ctx, &self.old, &self.new).await;
        }

        /// Releases the new allocations after the write has failed.
        pub async fn undo(self, cache: &Cache, ctx: &RequestContext) {
            allocation::release(cache, ctx, &self.reserved, &Value::Null).await;
        }
    }

    /// Allocates the ClusterIPs and node ports that a Service lacks. Does nothing for other kinds.
    ///
    /// # Errors
    /// A requested value is unavailable, or the store cannot be written.
    #[deprecated(note = "the verbs run the allocator of the kind's strategy")]
    pub async fn claim(
        cache: &Cache,
        ctx: &RequestContext,
        old: Option<&Value>,
        new: &mut Value,
    ) -> Result<Claims> {
        let old = old.unwrap_or(&Value::Null);
        Ok(match allocation::reserve(cache, ctx, new, old).await? {
            Value::Null => Claims::default(),
            reserved => Claims {
                reserved,
                old: old.clone(),
                new: new.clone(),
            },
        })
    }

    /// Releases the ClusterIPs and node ports of a deleted Service.
    #[deprecated(note = "the verbs run the allocator of the kind's strategy")]
    pub async fn release(cache: &Cache, ctx: &RequestContext, service: &Value) {
        allocation::release(cache, ctx, service, &Value::Null).await;
    }
}

pub(crate) mod in_health {
    #[deprecated(note = "moved to `server::health`")]
    pub use crate::server::health::respond as answer;

    /// Renamed to `BootstrapStatus`.
    #[deprecated(note = "renamed to `BootstrapStatus`")]
    pub type Made = crate::health::BootstrapStatus;
}

pub(crate) mod in_authz_rbac_escalation {
    /// Renamed to `EscalationError`.
    #[deprecated(note = "renamed to `EscalationError`")]
    pub type Refused = crate::authz::rbac::escalation::EscalationError;

    /// Renamed to `changes_only_gc_fields`.
    #[deprecated(note = "renamed to `changes_only_gc_fields`")]
    pub use crate::authz::rbac::escalation::changes_only_gc_fields as is_for_collection;
}

pub(crate) mod in_authz_rbac_covers {
    /// Renamed to `subrule_count`.
    #[deprecated(note = "renamed to `subrule_count`")]
    pub use crate::authz::rbac::covers::subrule_count as effort;
}

pub(crate) mod in_documents {
    /// Renamed to `respond`.
    #[deprecated(note = "renamed to `respond`")]
    pub use crate::documents::respond as answer;
}

pub(crate) mod in_server_health {
    /// Renamed to `respond`.
    #[deprecated(note = "renamed to `respond`")]
    pub use crate::server::health::respond as answer;
}

pub(crate) mod in_verb_review {
    /// Renamed to `respond`.
    #[deprecated(note = "renamed to `respond`")]
    pub use crate::verb::review::respond as answer;
}

pub(crate) mod in_verb_scale {
    /// Renamed to `respond`.
    #[deprecated(note = "renamed to `respond`")]
    pub use crate::verb::scale::respond as answer;
}

pub(crate) mod in_verb_delete {
    /// Renamed to `remove_admitted`.
    #[deprecated(note = "renamed to `remove_admitted`")]
    pub use crate::verb::delete::remove_admitted as remove_judged;
}

// These types were released with auto traits that private fields have since taken away.
impl std::panic::UnwindSafe for crate::cache::Bucket {}
impl std::panic::RefUnwindSafe for crate::cache::Event {}
impl std::panic::UnwindSafe for crate::custom::Custom {}
impl std::panic::RefUnwindSafe for crate::custom::Custom {}
