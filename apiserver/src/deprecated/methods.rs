//! Deprecated aliases of renamed methods.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use http::request::Parts;
use http::{Method, Response};
use serde_json::Value;

use crate::fault::Result;
use crate::metrics::{RequestLabels, Running};
use crate::registry::ServedResource;
use crate::serve::Body;

impl crate::admission::Request<'_> {
    /// Renamed to `is_main_resource`.
    #[deprecated(note = "renamed to `is_main_resource`")]
    #[must_use]
    pub fn is_whole(&self, group: &str, resource: &str) -> bool {
        self.is_main_resource(group, resource)
    }
}

impl crate::admission::Chain {
    /// Renamed to `enforces_quota`.
    #[deprecated(note = "renamed to `enforces_quota`")]
    #[must_use]
    pub fn counts(&self) -> bool {
        self.enforces_quota()
    }
}

impl crate::server::Server {
    /// Renamed to `with_request_timeout`.
    #[deprecated(note = "renamed to `with_request_timeout`")]
    #[must_use]
    pub fn with_longest(self, timeout: Duration) -> Self {
        self.with_request_timeout(timeout)
    }
}

impl crate::shared::Shared {
    /// Renamed to `crds_loaded`.
    #[deprecated(note = "renamed to `crds_loaded`")]
    pub async fn whole(&self) {
        self.crds_loaded().await;
    }
}

impl crate::metrics::Requests {
    /// Renamed to `start`.
    #[deprecated(note = "renamed to `start`")]
    #[must_use]
    pub fn begun(&self, method: &Method) -> Running {
        self.start(method)
    }

    /// Renamed to `record_response`.
    #[deprecated(note = "renamed to `record_response`")]
    pub fn answered(&self, labels: &RequestLabels, code: u16, since: Instant) {
        self.record_response(labels, code, since);
    }
}

impl crate::verb::admit::Admission<'_> {
    /// Renamed to `admit_subresource`.
    ///
    /// # Errors
    /// Those of `admit_subresource`.
    #[deprecated(note = "renamed to `admit_subresource`")]
    pub async fn admit_part(&self, object: &mut Value) -> Result<()> {
        self.admit_subresource(object).await
    }
}

impl crate::service_range::Cidr {
    /// Renamed to `is_allocatable`.
    #[deprecated(note = "renamed to `is_allocatable`")]
    #[must_use]
    pub fn holds(&self, ip: IpAddr) -> bool {
        self.is_allocatable(ip)
    }
}

impl crate::issuer::Published {
    /// Renamed to `respond`.
    #[deprecated(note = "renamed to `respond`")]
    #[must_use]
    pub fn answer(&self, parts: &Parts) -> Option<Response<Body>> {
        self.respond(parts)
    }
}

impl crate::request_context::RequestContext {
    /// Renamed to `loopback`.
    #[deprecated(note = "renamed to `loopback`")]
    #[must_use]
    pub fn of_own(&self, resource: Arc<ServedResource>, namespace: &str, name: &str) -> Self {
        self.loopback(resource, namespace, name)
    }
}
