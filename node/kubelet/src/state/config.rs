//! A kubelet's whole configuration.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use api::quantity::{Format, Quantity};
use serde_json::{Value, json};

use crate::base::capacity::Capacity;
use crate::rules::sysctls::Allowlist;
use crate::settings::Settings;
use crate::state::image::provider::config::Provider;
use crate::state::log_links::LogLinks;
use crate::thresholds::policy::{Amount, Policy, Signal};

/// [`Settings`], and the options that it has no field for. [`crate::run::configure_all`] builds one from a command
/// line.
#[derive(Clone, Debug)]
pub struct Config {
    /// The options that an embedding program may change.
    pub settings: Settings,
    /// The number of processes that each pod may have.
    pub(crate) pod_pids_limit: Option<i64>,
    /// The score that the process gives itself.
    pub(crate) oom_score_adj: Option<i32>,
    pub(crate) hardening: Hardening,
    pub(crate) tuning: Tuning,
    /// Where an issued serving certificate is kept, if not in `pki` in the root directory.
    pub(crate) cert_dir: Option<PathBuf>,
    pub(crate) log_links: Option<LogLinks>,
    pub(crate) external_ips: Vec<IpAddr>,
}

/// The restrictions that the HTTPS server enforces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Hardening {
    pub(crate) tls_min_version: Option<tls::Version>,
    pub(crate) tls_cipher_suites: Vec<tls::Suite>,
    pub(crate) stream_idle_timeout: Option<Duration>,
    pub(crate) handlers: Handlers,
}

/// What the HTTPS server serves. Each variant leaves out more than the one before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Handlers {
    #[default]
    All,
    /// `enableSystemLogHandler` is off.
    NoSystemLogs,
    /// `enableDebuggingHandlers` is off.
    NoDebugging,
    /// `enableServer` is off.
    NoServer,
}

impl Config {
    /// Reports these as the Node's `ExternalIP` addresses.
    #[must_use]
    pub fn with_external_ips(self, ips: Vec<IpAddr>) -> Self {
        Self {
            external_ips: ips,
            ..self
        }
    }

    /// Keeps a link to each container's log in `directory`, as in `/var/log/containers`. `pod_logs` is the path under
    /// which their readers find [`Settings::pod_logs_dir`].
    pub fn link_logs(&mut self, directory: PathBuf, pod_logs: PathBuf) {
        self.log_links = Some(LogLinks {
            directory,
            pod_logs,
        });
    }
}

/// The options for eviction, images, logs, sysctls, cloud providers and the node's capacity.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Tuning {
    pub(crate) eviction: Policy,
    pub(crate) image_gc: ImageGc,
    pub(crate) log_rotation: LogRotation,
    pub(crate) sysctls: Allowlist,
    pub(crate) provider_id: Option<String>,
    /// Whether a cloud controller manager initializes the Node and owns its addresses.
    pub(crate) has_cloud_provider: bool,
    pub(crate) credential_providers: Vec<Provider>,
    pub(crate) server_tls_bootstrap: bool,
    pub(crate) capacity: Capacity,
}

/// When unused images are removed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ImageGc {
    /// The disk usage at which that starts; 100 for never.
    pub(crate) high_percent: u8,
    /// The disk usage at which it stops.
    pub(crate) low_percent: u8,
    pub(crate) minimum_age: Duration,
    /// How long an image may stay unused, however empty the disk is.
    pub(crate) maximum_age: Option<Duration>,
}

/// When the logs of containers are rotated.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LogRotation {
    /// In bytes; negative for never.
    pub(crate) max_size: i64,
    /// Including the file that is being written.
    pub(crate) max_files: usize,
    pub(crate) interval: Duration,
}

impl From<Settings> for Config {
    fn from(settings: Settings) -> Self {
        Self {
            settings,
            pod_pids_limit: None,
            oom_score_adj: None,
            hardening: Hardening::default(),
            tuning: Tuning::default(),
            cert_dir: None,
            log_links: None,
            external_ips: Vec::new(),
        }
    }
}

impl Tuning {
    /// These options as fields of a `KubeletConfiguration`.
    pub(crate) fn fields(&self) -> Value {
        fn by_signal<T>(values: &BTreeMap<Signal, T>, text: impl Fn(&T) -> String) -> Value {
            values
                .iter()
                .map(|(signal, it)| (signal.name(), text(it)))
                .collect()
        }
        let (eviction, images, logs) = (&self.eviction, &self.image_gc, &self.log_rotation);
        json!({
            "evictionHard": by_signal(&eviction.hard, Amount::to_string),
            "evictionSoft": by_signal(&eviction.soft, |it| it.0.to_string()),
            "evictionSoftGracePeriod": by_signal(&eviction.soft, |it| go_duration(it.1)),
            "evictionMinimumReclaim": by_signal(&eviction.minimum_reclaim, Amount::to_string),
            "evictionMaxPodGracePeriod": eviction.max_pod_grace_period,
            "evictionPressureTransitionPeriod": go_duration(eviction.transition_period),
            "imageGCHighThresholdPercent": images.high_percent,
            "imageGCLowThresholdPercent": images.low_percent,
            "imageMinimumGCAge": go_duration(images.minimum_age),
            "imageMaximumGCAge": go_duration(images.maximum_age.unwrap_or_default()),
            "containerLogMaxSize": Quantity::new(logs.max_size, Format::BinarySi).to_string(),
            "containerLogMaxFiles": logs.max_files,
            "containerLogMonitorInterval": go_duration(logs.interval),
            "allowedUnsafeSysctls": self.sysctls,
            "providerID": self.provider_id.as_deref().unwrap_or_default(),
            "serverTLSBootstrap": self.server_tls_bootstrap,
        })
    }
}

impl Default for ImageGc {
    fn default() -> Self {
        Self {
            high_percent: 85,
            low_percent: 80,
            minimum_age: Duration::from_secs(120),
            maximum_age: None,
        }
    }
}

impl Default for LogRotation {
    fn default() -> Self {
        Self {
            max_size: 10 << 20,
            max_files: 5,
            interval: Duration::from_secs(10),
        }
    }
}

/// A duration as a `KubeletConfiguration` has it.
pub(crate) fn go_duration(time: Duration) -> String {
    gocompat::duration::format(time.as_nanos().try_into().unwrap_or(i64::MAX))
}
