//! The former names of functions and methods.

use jiff::Timestamp;
use k8s_openapi::api::batch::v1::JobSpec;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Node, Taint};
use kube::Client;
use reconcile::Error;

use crate::job::indexes::Indexes;
use crate::object::Kind;

impl crate::node_lifecycle::health::Health {
    /// Renamed to [`Self::observe`].
    #[deprecated(note = "renamed to `observe`")]
    pub fn see(&mut self, node: &Node, lease: Option<&Lease>, now: Timestamp) {
        self.observe(node, lease, now);
    }

    /// Renamed to [`Self::is_renewed`].
    #[deprecated(note = "renamed to `is_renewed`")]
    #[must_use]
    pub fn is_news(&self, lease: &Lease) -> bool {
        self.is_renewed(lease)
    }
}

pub(crate) mod in_node_lifecycle_taints {
    use super::*;

    /// Renamed to [`crate::node_lifecycle::taints::with_no_execute`].
    #[deprecated(note = "renamed to `with_no_execute`")]
    #[must_use]
    pub fn driving_away(node: &Node, now: Timestamp) -> Option<Vec<Taint>> {
        crate::node_lifecycle::taints::with_no_execute(node, now)
    }

    /// Renamed to [`crate::node_lifecycle::taints::without_no_execute`].
    #[deprecated(note = "renamed to `without_no_execute`")]
    #[must_use]
    pub fn letting_stay(node: &Node) -> Option<Vec<Taint>> {
        crate::node_lifecycle::taints::without_no_execute(node)
    }

    /// Renamed to [`crate::node_lifecycle::taints::has_no_execute`].
    #[deprecated(note = "renamed to `has_no_execute`")]
    #[must_use]
    pub fn is_driving_away(node: &Node) -> bool {
        crate::node_lifecycle::taints::has_no_execute(node)
    }
}

pub(crate) mod in_job_policy {
    use super::*;

    /// Renamed to [`crate::job::policy::match_success_policy`].
    #[deprecated(note = "renamed to `match_success_policy`")]
    #[must_use]
    pub fn is_enough(spec: &JobSpec, succeeded: &Indexes) -> Option<String> {
        crate::job::policy::match_success_policy(spec, succeeded)
    }
}

impl crate::namespace::conditions::Outcome {
    /// Renamed to [`Self::add_remaining`].
    #[deprecated(note = "renamed to `add_remaining`")]
    pub fn remain(&mut self, plural: &str, group: &str, objects: usize) {
        self.add_remaining(plural, group, objects);
    }
}

impl crate::node_ipam::Range {
    /// Renamed to [`Self::with_node_mask`].
    #[deprecated(note = "renamed to `with_node_mask`")]
    pub fn with_part(self, part: u8) -> Result<Self, String> {
        self.with_node_mask(part)
    }
}

impl<K: Kind> crate::shared_informer::SharedInformer<K> {
    /// Renamed to [`Self::replace_subresource`].
    #[deprecated(note = "renamed to `replace_subresource`")]
    pub async fn replace_part(&self, client: &Client, object: &K, part: &str) -> Result<K, Error> {
        self.replace_subresource(client, object, part).await
    }
}
