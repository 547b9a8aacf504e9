//! Metrics of admission and conversion webhooks, with kube-apiserver's names, labels and buckets.

use std::time::Duration;

use prometheus::{HistogramVec, IntCounterVec};

use crate::metric_table::MetricTable;

const ADMISSION_SECONDS: [f64; 8] = [0.005, 0.025, 0.1, 0.5, 1.0, 2.5, 10.0, 25.0];
const CONVERSION_SECONDS: [f64; 15] = [
    0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 45.0, 60.0,
];
/// Larger status codes are recorded as this, to bound the number of series.
const CODE_MAX: u16 = 600;

#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    admission_seconds: HistogramVec,
    admissions: IntCounterVec,
    rejections: IntCounterVec,
    failed_open: IntCounterVec,
    conversion_seconds: HistogramVec,
    conversions: IntCounterVec,
}

/// How the call of an admission webhook ended.
#[derive(Clone, Copy, Debug)]
pub(crate) enum AdmissionOutcome {
    Allowed,
    /// The call failed with this status code, and the failure policy is `Ignore`.
    FailedOpen(u16),
    /// The request is rejected, with this `error_type` and status code.
    Rejected(&'static str, u16),
}

impl Metrics {
    #[rustfmt::skip]
    pub(crate) fn new(table: &MetricTable) -> Self {
        Self {
            admission_seconds: table.histograms("apiserver_admission_webhook_admission_duration_seconds",
                &["name", "type", "operation", "rejected"], &ADMISSION_SECONDS,
                "Duration of admission webhook calls."),
            admissions: table.counters("apiserver_admission_webhook_request_total",
                &["name", "type", "operation", "code", "rejected"],
                "Admission webhook calls, by outcome."),
            rejections: table.counters("apiserver_admission_webhook_rejection_count",
                &["name", "type", "operation", "error_type", "rejection_code"],
                "Requests rejected because an admission webhook denied them or failed."),
            failed_open: table.counters("apiserver_admission_webhook_fail_open_count",
                &["name", "type"],
                "Failed admission webhook calls that the failure policy ignored."),
            conversion_seconds: table.histograms("apiserver_conversion_webhook_duration_seconds",
                &["result", "failure_type"], &CONVERSION_SECONDS,
                "Duration of conversion webhook calls."),
            conversions: table.counters("apiserver_conversion_webhook_request_total",
                &["result", "failure_type"],
                "Conversion webhook calls, by outcome."),
        }
    }

    /// Records a call of an admission webhook, which is identified by its name, its type and the operation.
    pub(crate) fn admission(&self, labels: [&str; 3], outcome: AdmissionOutcome, took: Duration) {
        let [name, step, operation] = labels;
        let (code, rejected) = match outcome {
            AdmissionOutcome::Allowed => (200, "false"),
            AdmissionOutcome::FailedOpen(code) => (code, "false"),
            AdmissionOutcome::Rejected(_, code) => (code, "true"),
        };
        let code = code.min(CODE_MAX).to_string();
        self.admission_seconds
            .with_label_values(&[name, step, operation, rejected])
            .observe(took.as_secs_f64());
        self.admissions
            .with_label_values(&[name, step, operation, &code, rejected])
            .inc();
        match outcome {
            AdmissionOutcome::Allowed => {}
            AdmissionOutcome::FailedOpen(_) => {
                self.failed_open.with_label_values(&[name, step]).inc();
            }
            AdmissionOutcome::Rejected(error_type, _) => self
                .rejections
                .with_label_values(&[name, step, operation, error_type, &code])
                .inc(),
        }
    }

    /// Records a call of a conversion webhook, with its `failure_type` if it failed.
    pub(crate) fn conversion(&self, failure: Option<&str>, took: Duration) {
        let labels = failure.map_or(["success", ""], |failure| ["failure", failure]);
        self.conversions.with_label_values(&labels).inc();
        self.conversion_seconds
            .with_label_values(&labels)
            .observe(took.as_secs_f64());
    }
}
