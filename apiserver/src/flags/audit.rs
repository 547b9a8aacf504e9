//! The flags of auditing.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Args, ValueEnum};
use gocompat::duration::parse_non_negative as duration;

const VERSION: &str = "audit.k8s.io/v1";

#[derive(Args, Clone, Debug)]
pub(crate) struct AuditFlags {
    /// Policy file that selects the requests to audit, and in how much detail
    #[arg(long)]
    pub(crate) audit_policy_file: Option<String>,
    /// File to write audit events to; - means standard output
    #[arg(long)]
    pub(crate) audit_log_path: Option<String>,
    /// Days for which rotated audit logs are kept; 0 means no limit
    #[arg(long, default_value_t = 366)]
    pub(crate) audit_log_maxage: u32,
    /// Number of rotated audit logs that are kept; 0 means no limit
    #[arg(long, default_value_t = 100)]
    pub(crate) audit_log_maxbackup: usize,
    /// Size in MiB at which the audit log is rotated; 0 disables rotation
    #[arg(long, default_value_t = 100)]
    pub(crate) audit_log_maxsize: u32,
    /// Compress rotated audit logs with gzip
    #[arg(long, default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub(crate) audit_log_compress: bool,
    /// Format of the audit log
    #[arg(long, default_value = "json", value_parser = ["json", "legacy"])]
    pub(crate) audit_log_format: String,
    #[command(flatten)]
    pub(crate) log: LogFlags,
    /// Kubeconfig file with the URL and credentials of a webhook that receives audit events
    #[arg(long)]
    pub(crate) audit_webhook_config_file: Option<PathBuf>,
    /// Delay before the first retry of a failed request to the audit webhook
    #[arg(long, alias = "audit-webhook-batch-initial-backoff", default_value = "10s", value_parser = duration)]
    pub(crate) audit_webhook_initial_backoff: Duration,
    #[command(flatten)]
    pub(crate) webhook: WebhookFlags,
}

impl AuditFlags {
    pub(crate) fn policy_file(&self) -> Option<&str> {
        self.audit_policy_file
            .as_deref()
            .filter(|it| !it.is_empty())
    }

    pub(crate) fn log_path(&self) -> Option<&str> {
        self.audit_log_path.as_deref().filter(|it| !it.is_empty())
    }

    pub(crate) fn has_backend(&self) -> bool {
        self.log_path().is_some() || self.audit_webhook_config_file.is_some()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Mode {
    Batch,
    Blocking,
    BlockingStrict,
}

/// How events reach one backend.
#[derive(Clone, Debug)]
pub(crate) struct Delivery {
    pub(crate) mode: Mode,
    pub(crate) buffer_size: usize,
    pub(crate) max_size: usize,
    pub(crate) max_wait: Duration,
    /// Batches per second, and their burst.
    pub(crate) throttle: Option<(f64, u32)>,
    /// The most bytes of an event, and of a batch.
    pub(crate) truncate: Option<(usize, usize)>,
}

/// Declares the flags that both backends have, with one backend's defaults.
macro_rules! backend_flags {
    ($flags:ident, $backend:literal, $mode:literal, $size:literal, $wait:literal, $throttle:literal, $qps:literal, $burst:literal) => {
        #[derive(Args, Clone, Debug)]
        pub(crate) struct $flags {
            /// Whether responses wait for their audit events; blocking-strict also fails a request whose first event is lost
            #[arg(id = concat!("audit-", $backend, "-mode"), long = concat!("audit-", $backend, "-mode"), value_name = "MODE", value_enum, default_value = $mode)]
            mode: Mode,
            /// Events that wait in batch mode before further ones are dropped
            #[arg(id = concat!("audit-", $backend, "-batch-buffer-size"), long = concat!("audit-", $backend, "-batch-buffer-size"), value_name = "EVENTS", default_value = "10000")]
            batch_buffer_size: u32,
            /// Maximum events per batch
            #[arg(id = concat!("audit-", $backend, "-batch-max-size"), long = concat!("audit-", $backend, "-batch-max-size"), value_name = "EVENTS", default_value = $size)]
            batch_max_size: usize,
            /// Time after which a batch is written even if it is not full
            #[arg(id = concat!("audit-", $backend, "-batch-max-wait"), long = concat!("audit-", $backend, "-batch-max-wait"), value_name = "DURATION", default_value = $wait, value_parser = duration)]
            batch_max_wait: Duration,
            /// Limit the rate of batches
            #[arg(id = concat!("audit-", $backend, "-batch-throttle-enable"), long = concat!("audit-", $backend, "-batch-throttle-enable"), value_name = "BOOL", default_value = $throttle, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
            batch_throttle_enable: bool,
            /// Average batches per second, if throttled
            #[arg(id = concat!("audit-", $backend, "-batch-throttle-qps"), long = concat!("audit-", $backend, "-batch-throttle-qps"), value_name = "RATE", default_value = $qps)]
            batch_throttle_qps: f64,
            /// Batches that may be written in a burst, if throttled
            #[arg(id = concat!("audit-", $backend, "-batch-throttle-burst"), long = concat!("audit-", $backend, "-batch-throttle-burst"), value_name = "BATCHES", default_value = $burst)]
            batch_throttle_burst: u32,
            /// Limit the size of events and batches
            #[arg(id = concat!("audit-", $backend, "-truncate-enabled"), long = concat!("audit-", $backend, "-truncate-enabled"), value_name = "BOOL", default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
            truncate_enabled: bool,
            /// Size above which a batch is split, if truncating
            #[arg(id = concat!("audit-", $backend, "-truncate-max-batch-size"), long = concat!("audit-", $backend, "-truncate-max-batch-size"), value_name = "BYTES", default_value = "10485760")]
            truncate_max_batch_size: usize,
            /// Size above which an event loses its objects, or else is dropped, if truncating
            #[arg(id = concat!("audit-", $backend, "-truncate-max-event-size"), long = concat!("audit-", $backend, "-truncate-max-event-size"), value_name = "BYTES", default_value = "102400")]
            truncate_max_event_size: usize,
            /// API version of the events
            #[arg(id = concat!("audit-", $backend, "-version"), long = concat!("audit-", $backend, "-version"), value_name = "VERSION", default_value = VERSION, value_parser = [VERSION])]
            _version: String,
        }

        impl $flags {
            pub(crate) fn delivery(&self) -> Delivery {
                let throttle = (self.batch_throttle_qps, self.batch_throttle_burst);
                let truncate = (self.truncate_max_event_size, self.truncate_max_batch_size);
                Delivery {
                    mode: self.mode,
                    buffer_size: self.batch_buffer_size as usize,
                    max_size: self.batch_max_size,
                    max_wait: self.batch_max_wait,
                    throttle: self.batch_throttle_enable.then_some(throttle),
                    truncate: self.truncate_enabled.then_some(truncate),
                }
            }
        }
    };
}

backend_flags!(LogFlags, "log", "blocking", "1", "0s", "false", "0", "0");
backend_flags!(
    WebhookFlags,
    "webhook",
    "batch",
    "400",
    "30s",
    "true",
    "10",
    "15"
);
