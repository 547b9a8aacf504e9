//! Auditing: records who did what as `audit.k8s.io/v1` events, in a log file or at a webhook.
//!
//! ```text
//! request ─ authenticate ─ policy ─▶ RequestReceived ─ … ─▶ ResponseStarted (long-running) ─▶ ResponseComplete
//!                └─ 401 ─ policy ─▶ ResponseStarted
//! event ─▶ a queue per backend ─▶ its worker ─▶ log file, webhook
//! ```
//!
//! The [`Record`] of a request is task-local, so the functions here need no handle, and do nothing if it has none.
//!
//! Source of the rules: Kubernetes, `k8s.io/apiserver/pkg/audit`.

mod backend;
mod event;
mod objects;
mod policy;
mod record;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use futures::future::{Either, join_all};
use prometheus::{IntCounter, IntCounterVec};
use serde_json::Value;

use self::backend::{Backend, Output};
use self::policy::Policy;
pub(crate) use self::record::{Record, Source};
use crate::annotations;
use crate::authn::User;
use crate::config_file::ConfigError;
use crate::fault::{Result, Status};
use crate::flags::audit::AuditFlags;
use crate::metric_table::MetricTable;

/// How long shutdown waits for buffered events to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

tokio::task_local! {
    static CURRENT: Arc<Record>;
}

/// The audit policy and backends.
pub(crate) struct Auditor {
    policy: Policy,
    backends: Vec<Backend>,
    events: IntCounter,
    levels: IntCounterVec,
    rejected: IntCounter,
}

impl Auditor {
    /// Loads the policy and starts the backends. Returns `None` unless there are both.
    pub(crate) fn new(
        flags: &AuditFlags,
        metrics: &MetricTable,
    ) -> std::result::Result<Option<Self>, Box<dyn std::error::Error + Send + Sync>> {
        let policy = flags.policy_file().map(Policy::load).transpose();
        let policy =
            policy.map_err(|error| ConfigError::context("loading audit policy file", error))?;
        let Some(policy) = policy.filter(|_| flags.has_backend()) else {
            return Ok(None);
        };
        let help = "Audit events that were lost, by backend.";
        let lost = metrics.counters("apiserver_audit_error_total", &["plugin"], help);
        let mut backends = Vec::new();
        if let Some(path) = flags.log_path() {
            let output = Output::log(path, flags)?;
            backends.push(Backend::start(output, flags.log.delivery(), &lost)?);
        }
        if let Some(path) = &flags.audit_webhook_config_file {
            let output = Output::webhook(path, flags.audit_webhook_initial_backoff)?;
            backends.push(Backend::start(output, flags.webhook.delivery(), &lost)?);
        }
        Ok(Some(Self {
            policy,
            backends,
            events: metrics.counter(
                "apiserver_audit_event_total",
                "Audit events sent to the backends.",
            ),
            levels: metrics.counters(
                "apiserver_audit_level_total",
                &["level"],
                "Requests by the level that the audit policy gave them.",
            ),
            rejected: metrics.counter(
                "apiserver_audit_requests_rejected_total",
                "Requests that failed because their audit event was lost.",
            ),
        }))
    }

    /// Writes the events that are still buffered.
    pub(crate) async fn flush(&self) {
        let flushing = join_all(self.backends.iter().map(Backend::flush));
        if tokio::time::timeout(FLUSH_TIMEOUT, flushing).await.is_err() {
            tracing::warn!("failed to write the last audit events before shutdown");
        }
    }
}

/// Runs a request's future with its record, if it has one.
pub(crate) fn scope<F: Future>(
    record: Option<&Arc<Record>>,
    future: F,
) -> impl Future<Output = F::Output> + use<F> {
    match record {
        None => Either::Left(future),
        Some(record) => {
            // The level is not known before authentication; the record drops what it does not allow.
            let future = annotations::collect(true, &record.annotations, future);
            Either::Right(Box::pin(CURRENT.scope(record.clone(), future)))
        }
    }
}

/// Applies the policy to the authenticated user, and emits `RequestReceived`.
pub(crate) async fn authenticated(user: &User) -> Result<()> {
    let Ok(record) = CURRENT.try_with(Arc::clone) else {
        return Ok(());
    };
    match Box::pin(record.received(user)).await {
        true => Ok(()),
        false => Err(Status::internal("failed to store audit event")),
    }
}

/// Records the user that the request impersonates, and the mode of a constrained impersonation.
pub(crate) fn impersonated(user: &User, mode: &str) {
    let _ = CURRENT.try_with(|record| record.impersonated(user, mode));
}

/// Records the body of a patch or a delete.
pub(crate) fn request_body(body: &[u8]) {
    let _ = CURRENT.try_with(|record| record.request_body(body));
}

/// Records the decoded and defaulted object of a create or an update.
pub(crate) fn request_object(object: &Value) {
    let _ = CURRENT.try_with(|record| record.request_object(object));
}

/// Whether the audit event of the current request may hold its objects.
pub(crate) fn records_bodies() -> bool {
    CURRENT.try_with(|record| record.has_bodies()) == Ok(true)
}
