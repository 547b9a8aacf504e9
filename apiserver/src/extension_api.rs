//! Extension APIs: what an APIService registers, and how a request reaches the server or component behind it.
//!
//! ```text
//! request ─▶ authentication, authorization ─▶ route ─┬─▶ remote: TLS to the Service, with identity headers
//!                                                    └─▶ inner: a function call
//! ```
//!
//! The controllers in `aggregate` keep the routes up to date. `registration` and `available` are pure.

pub(crate) mod available;
mod handler;
mod inner;
pub(crate) mod registration;
pub(crate) mod remote;
pub(crate) mod swagger;

use std::sync::Arc;

use api::discovery::Extension;
use jiff::Timestamp;
use serde_json::Value;
use tokio::sync::watch;

use available::Availability;
pub(crate) use handler::respond;
#[cfg(test)]
pub(crate) use inner::ReadHandler;
pub use inner::{Inner, ReadRequest};
pub use remote::Remote;

use crate::flags::Flags;
use crate::object::time;
use crate::service_resolver as resolver;

/// The group of APIServices.
pub(crate) const GROUP: &str = "apiregistration.k8s.io";

/// The route to an aggregated group version.
#[derive(Debug, PartialEq)]
pub struct Route {
    /// The group version's discovery information.
    pub api: Extension,
    /// Its entry in the OpenAPI index, if it has one.
    pub open_api: Option<Value>,
    /// The backend that serves it.
    pub to: Backend,
}

/// The backend of an aggregated group version.
#[derive(Clone, Debug)]
pub enum Backend {
    /// An in-process component.
    Inner(Inner),
    /// The APIService's backend, and whether it is available.
    Service(Arc<Remote>, bool),
}

impl PartialEq for Backend {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Inner(one), Self::Inner(other)) => Arc::ptr_eq(&one.answer, &other.answer),
            (Self::Service(one, is_available), Self::Service(other, was_available)) => {
                Arc::ptr_eq(one, other) && is_available == was_available
            }
            _ => false,
        }
    }
}

/// The settings of the aggregation layer, and the group versions served in process.
#[derive(Debug)]
pub struct Aggregation {
    /// The client certificate presented to extension API servers.
    identity: tls::Settings,
    /// Whether to connect to endpoints instead of the ClusterIP (`--enable-aggregator-routing`).
    pub(crate) by_endpoint: bool,
    pub(crate) inner: watch::Sender<Vec<Inner>>,
}

impl Aggregation {
    /// Creates the aggregation layer from the settings of the flags.
    #[must_use]
    pub fn new(flags: &Flags) -> Self {
        let path = |file: &Option<std::path::PathBuf>| file.clone().unwrap_or_default();
        Self {
            identity: tls::Settings {
                cert: path(&flags.proxy_client_cert_file),
                key: path(&flags.proxy_client_key_file),
                ..tls::Settings::default()
            },
            by_endpoint: flags.enable_aggregator_routing,
            inner: watch::Sender::default(),
        }
    }

    /// Registers an in-process group version, which is served unless an APIService assigns it to another server.
    pub fn add(&self, inner: Inner) {
        self.inner.send_modify(|all| all.push(inner));
    }
}

/// Marks a new local APIService as available.
pub(crate) fn prepare_create(object: &mut Value, now: Timestamp) {
    if object["spec"]["service"].is_null() {
        available::set(object, &Availability::local(), &time(now));
    }
}
