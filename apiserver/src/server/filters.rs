//! The optional parts of the filter chain: auditing, flow control and feature gates.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use api::status::field::{Error, Path};
use bytes::Bytes;
use http::HeaderValue;
use http::request::Parts;

use super::Server;
use super::request::is_long;
use crate::audit::{self, Auditor, Record, Source};
use crate::chain::body;
use crate::chain::budget::Held;
use crate::chain::delivery::Delivery;
use crate::chain::info::Info;
use crate::chain::query::Query;
use crate::fault::{Result, Status};
use crate::feature_gates::FeatureGates;
use crate::flow_control::FlowControl;

pub(super) const AUDIT_ID: &str = "audit-id";

#[derive(Default)]
pub(crate) struct Filters {
    pub(crate) auditor: Option<Arc<Auditor>>,
    pub(crate) flow_control: Option<FlowControl>,
    pub(crate) gates: FeatureGates,
    /// Set until the bootstrap FlowSchemas and priority levels have been written.
    pub(crate) is_bootstrapping: AtomicBool,
}

impl Server {
    pub(crate) fn with_filters(mut self, filters: Filters) -> Self {
        self.filters = filters;
        self
    }

    /// Returns the request's Audit-ID, which is the client's if it sent one, and its record if auditing is on.
    pub(super) fn begin_audit(
        &self,
        parts: &mut Parts,
        info: &Info,
    ) -> (HeaderValue, Option<Arc<Record>>) {
        let given = parts.headers.get(AUDIT_ID).filter(|id| !id.is_empty());
        let id = given.cloned().unwrap_or_else(|| {
            let id = HeaderValue::from_str(&crate::object::generate_uid());
            id.expect("a UUID is a valid header value")
        });
        let Some(auditor) = &self.filters.auditor else {
            return (id, None);
        };
        // An extension API server gets the header, too, so that its events can be matched with these.
        parts.headers.insert(AUDIT_ID, id.clone());
        let source = if is_long(info) {
            Source::LongRunning
        } else if self.served().route(&info.path).is_some() {
            Source::Aggregated
        } else {
            Source::Local
        };
        let record = Record::new(auditor.clone(), parts, info, source);
        (id, Some(Arc::new(record)))
    }

    /// Replaces gzip if the gate `APIResponseCompression` is off.
    pub(super) fn allowed(&self, delivery: Delivery) -> Delivery {
        match delivery {
            Delivery::Gzip if !self.filters.gates.is_enabled("APIResponseCompression") => {
                Delivery::Plain
            }
            delivery => delivery,
        }
    }

    /// Rejects a streaming list if the gate `WatchList` is off.
    pub(super) fn check_watch_list(&self, query: &Query) -> Result<()> {
        if self.filters.gates.is_enabled("WatchList") || query.get("sendInitialEvents").is_none() {
            return Ok(());
        }
        let error = Error::forbidden(
            &Path::new("sendInitialEvents"),
            "sendInitialEvents is forbidden for watch unless the WatchList feature gate is enabled",
        );
        Err(Status::invalid("meta.k8s.io", "ListOptions", "", &[error]))
    }
}

/// Reads a request's body, and shows it to auditing.
pub(super) async fn read_body<B>(body: B, held: &mut Held) -> Result<Bytes>
where
    B: http_body::Body<Data = Bytes> + Unpin,
    B::Error: std::fmt::Display,
{
    let bytes = body::read(body, held).await?;
    audit::request_body(&bytes);
    Ok(bytes)
}
