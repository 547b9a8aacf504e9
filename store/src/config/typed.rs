//! The typed, validated server configuration.

use super::discovery::{self, Discovery};
use super::gates::Gates;
use super::rotation::Rotation;
use super::security::{self, Security};
use super::settings::Settings;
use super::url::Url;
use super::{Error, Notice, NoticeLevel, duration};
use std::path::PathBuf;
use std::time::Duration;

/// The default quota: 2 GiB.
const QUOTA_DEFAULT_BYTES: u64 = 2 * 1024 * 1024 * 1024;
/// The TTL used when `--auth-token-ttl` is 0.
const AUTH_TOKEN_TTL_DEFAULT: Duration = Duration::from_secs(300);
/// The default interval between progress notifications.
const PROGRESS_NOTIFY_DEFAULT: Duration = Duration::from_secs(600);
/// The minimum of `--raft-read-timeout` and `--raft-write-timeout`.
const PEER_TIMEOUT_MIN: Duration = Duration::from_secs(5);

/// The minimum level that is logged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum LogLevel {
    /// Debug messages and above.
    Debug,
    /// Informational messages.
    #[default]
    Info,
    /// Warnings.
    Warn,
    /// Errors and above.
    Error,
    /// Errors that end the process.
    Fatal,
}

impl LogLevel {
    /// Reads a level as zap does.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "debug" | "DEBUG" => LogLevel::Debug,
            "info" | "INFO" | "" => LogLevel::Info,
            "warn" | "WARN" => LogLevel::Warn,
            "error" | "ERROR" => LogLevel::Error,
            "dpanic" | "DPANIC" | "panic" | "PANIC" | "fatal" | "FATAL" => LogLevel::Fatal,
            _ => return None,
        })
    }
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LogFormat {
    /// One JSON object per line.
    #[default]
    Json,
    /// Columns separated by tabs.
    Console,
}

/// How and where to log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogConfig {
    /// The minimum level that is logged.
    pub level: LogLevel,
    /// The format of log lines.
    pub format: LogFormat,
    /// `default`, `stderr`, `stdout`, [`JOURNAL`] or paths.
    pub outputs: Vec<String>,
    /// The log rotation settings, if enabled.
    pub rotation: Option<Rotation>,
}

/// The name of the output for systemd's journal.
pub const JOURNAL: &str = "systemd/journal";

/// The settings of `--distributed-tracing-…`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tracing {
    /// `host:port` of the collector.
    pub address: String,
    /// The name of the service.
    pub service: String,
    /// The service instance ID; may be empty.
    pub instance: String,
    /// The sampling rate, per million calls without a parent trace.
    pub per_million: u32,
}

impl Default for LogConfig {
    fn default() -> Self {
        let outputs = vec!["default".into()];
        Self {
            level: LogLevel::Info,
            format: LogFormat::Json,
            outputs,
            rotation: None,
        }
    }
}

/// Whether the cluster is set up or joined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterState {
    /// This member bootstraps a new cluster.
    New,
    /// This member joins a running cluster.
    Existing,
}

/// The auto-compaction mode and retention.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AutoCompaction {
    /// Auto compaction is disabled.
    Off,
    /// Retains this much time.
    Periodic(Duration),
    /// Retains this many revisions.
    Revision(i64),
}

/// Keepalive settings of client connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Keepalive {
    /// A client that pings more often loses its connection; zero allows any rate.
    pub min_time: Duration,
    /// The server pings this often; `None` if it never does.
    pub interval: Option<Duration>,
    /// Time after which a client that has not replied to a ping is disconnected.
    pub timeout: Duration,
}

/// A member's complete configuration.
#[derive(Debug, Clone)]
pub struct Config {
    /// `--name`.
    pub name: String,
    /// `--data-dir`, or `<name>.etcd`.
    pub data_dir: PathBuf,
    /// Entries between two checkpoints.
    pub snapshot_count: u64,
    /// Entries retained before a checkpoint, for slow followers.
    pub snapshot_catchup_entries: u64,
    /// `--bootstrap-defrag-threshold-megabytes`; zero if unset.
    pub bootstrap_defrag_threshold_megabytes: u64,
    /// The duration of a Raft tick.
    pub heartbeat_interval: Duration,
    /// The election timeout.
    pub election_timeout: Duration,
    /// The idle timeout of a peer connection.
    pub raft_read_timeout: Duration,
    /// The idle timeout of a peer connection while a write is blocked.
    pub raft_write_timeout: Duration,
    /// Whether to fast-forward the first election.
    pub initial_election_tick_advance: bool,
    /// `--pre-vote`.
    pub pre_vote: bool,
    /// `--strict-reconfig-check`.
    pub strict_reconfig_check: bool,
    /// `--listen-peer-urls`.
    pub listen_peer_urls: Vec<Url>,
    /// `--listen-client-urls`.
    pub listen_client_urls: Vec<Url>,
    /// Separate listeners for HTTP clients, if any.
    pub listen_client_http_urls: Vec<Url>,
    /// Additional listeners for metrics and health.
    pub listen_metrics_urls: Vec<Url>,
    /// `--initial-advertise-peer-urls`.
    pub initial_advertise_peer_urls: Vec<Url>,
    /// `--advertise-client-urls`.
    pub advertise_client_urls: Vec<Url>,
    /// `--initial-cluster` as written.
    pub initial_cluster: String,
    /// `--initial-cluster-state`.
    pub initial_cluster_state: ClusterState,
    /// `--initial-cluster-token`.
    pub initial_cluster_token: String,
    /// The storage quota; `None` if it is disabled.
    pub quota_backend_bytes: Option<u64>,
    /// The maximum number of operations in a transaction.
    pub max_txn_ops: u64,
    /// The maximum number of bytes in a request.
    pub max_request_bytes: u64,
    /// The maximum number of streams on one connection.
    pub max_concurrent_streams: u32,
    /// `--max-learners`.
    pub max_learners: i64,
    /// Keepalive settings of client connections.
    pub keepalive: Keepalive,
    /// `--socket-reuse-port`.
    pub socket_reuse_port: bool,
    /// `--socket-reuse-address`.
    pub socket_reuse_address: bool,
    /// `--enable-grpc-gateway`.
    pub enable_grpc_gateway: bool,
    /// `--feature-gates`.
    pub gates: Gates,
    /// `--auto-compaction-*`.
    pub auto_compaction: AutoCompaction,
    /// The maximum number of revisions removed at once by a compaction.
    pub compaction_batch_limit: u64,
    /// The delay between two such batches.
    pub compaction_sleep_interval: Duration,
    /// The interval of the periodic corruption check; 0 disables it.
    pub corrupt_check_time: Duration,
    /// The interval of the compaction hash check.
    pub compact_hash_check_time: Duration,
    /// The time between two progress notifications on an idle watch.
    pub watch_progress_notify_interval: Duration,
    /// The origins whose web pages may use the store; `*` allows all.
    pub cors: Vec<String>,
    /// Allowed Host headers; empty or `*` allows all.
    pub host_whitelist: Vec<String>,
    /// Whether requests are measured by histograms too.
    pub metrics_extensive: bool,
    /// A request that takes longer is logged.
    pub warning_unary_request_duration: Duration,
    /// An entry that takes longer to apply is logged.
    pub warning_apply_duration: Duration,
    /// Whether to start a new one-member cluster from the existing data.
    pub force_new_cluster: bool,
    /// Whether writes are acknowledged before they are durable.
    pub unsafe_no_fsync: bool,
    /// The discovery settings; `None` for static bootstrap.
    pub discovery: Option<Discovery>,
    /// `--wal-dir`, if set.
    pub wal_dir: Option<PathBuf>,
    /// `--enable-v2`.
    pub enable_v2: bool,
    /// `--memory-mlock`.
    pub memory_mlock: bool,
    /// The tracing settings, if enabled.
    pub tracing: Option<Tracing>,
    /// `--archive-dir`, if set.
    pub archive_dir: Option<PathBuf>,
    /// The scheduled snapshots, if there are any.
    pub schedule: Option<super::Schedule>,
    /// `--audit-log-path`, if set, and its rotation.
    pub audit_log: Option<(PathBuf, Rotation)>,
    /// TLS for clients.
    pub client_security: Security,
    /// TLS between members.
    pub peer_security: Security,
    /// `--auth-token`, as written.
    pub auth_token: String,
    /// How long an unused simple token lives.
    pub auth_token_ttl: Duration,
    /// `--bcrypt-cost`.
    pub bcrypt_cost: u32,
    /// The validity of self-signed certificates, in years.
    pub self_signed_years: u64,
    /// Logging settings.
    pub log: LogConfig,
}

impl Config {
    /// Creates the typed configuration from checked settings.
    pub(super) fn new(
        mut settings: Settings,
        log: LogConfig,
        notices: &mut Vec<Notice>,
    ) -> Result<Self, Error> {
        let name = settings.text("name").to_owned();
        let data_dir = match settings.text("data-dir") {
            "" => {
                let dir = format!("{name}.etcd");
                let message = "'data-dir' was empty; using default";
                notices.push(Notice::new(
                    NoticeLevel::Warn,
                    message,
                    &[("data-dir", &dir)],
                ));
                PathBuf::from(dir)
            }
            dir => PathBuf::from(dir),
        };
        let advertised = settings.urls("initial-advertise-peer-urls").to_vec();
        let default_cluster = "default=http://localhost:2380";
        if name != "default" && settings.text("initial-cluster") == default_cluster {
            let own = advertised.iter().map(|url| format!("{name}={url}"));
            let own = own.collect::<Vec<_>>().join(",");
            settings.replace_text("initial-cluster", own);
        }
        let nanos = |name| Duration::from_nanos(u64::try_from(settings.int(name)).unwrap_or(0));
        let millis = |name| Duration::from_millis(settings.uint(name));
        let or_default = |given: Duration, default| if given.is_zero() { default } else { given };
        let interval = nanos("grpc-keepalive-interval");
        let timeout = nanos("grpc-keepalive-timeout");
        let pings = !interval.is_zero() && !timeout.is_zero();
        let keepalive = Keepalive {
            min_time: nanos("grpc-keepalive-min-time"),
            interval: pings.then_some(interval),
            timeout,
        };
        let mut peer_timeout = |name: &'static str| {
            let configured = nanos(name);
            if configured < PEER_TIMEOUT_MIN {
                let message = format!("{name} increased to minimum value: 5s");
                notices.push(Notice::new(NoticeLevel::Info, &message, &[]));
            }
            configured.max(PEER_TIMEOUT_MIN)
        };
        let audit_rotation = Rotation::parse(settings.text("audit-log-rotation-config-json"))?;
        Ok(Self {
            schedule: super::schedule::of(&settings, &data_dir)?,
            audit_log: Some(settings.text("audit-log-path"))
                .filter(|path| !path.is_empty())
                .map(|path| (path.into(), audit_rotation)),
            data_dir,
            snapshot_count: settings.uint("snapshot-count"),
            snapshot_catchup_entries: settings.uint("snapshot-catchup-entries"),
            bootstrap_defrag_threshold_megabytes: settings
                .uint("bootstrap-defrag-threshold-megabytes"),
            heartbeat_interval: millis("heartbeat-interval"),
            election_timeout: millis("election-timeout"),
            raft_read_timeout: peer_timeout("raft-read-timeout"),
            raft_write_timeout: peer_timeout("raft-write-timeout"),
            initial_election_tick_advance: settings.bool("initial-election-tick-advance"),
            pre_vote: settings.bool("pre-vote"),
            strict_reconfig_check: settings.bool("strict-reconfig-check"),
            listen_peer_urls: settings.urls("listen-peer-urls").to_vec(),
            listen_client_urls: settings.urls("listen-client-urls").to_vec(),
            listen_client_http_urls: settings.urls("listen-client-http-urls").to_vec(),
            listen_metrics_urls: settings.urls("listen-metrics-urls").to_vec(),
            initial_advertise_peer_urls: advertised,
            advertise_client_urls: settings.urls("advertise-client-urls").to_vec(),
            initial_cluster: settings.text("initial-cluster").into(),
            initial_cluster_state: match settings.text("initial-cluster-state") {
                "existing" => ClusterState::Existing,
                _ => ClusterState::New,
            },
            initial_cluster_token: settings.text("initial-cluster-token").into(),
            quota_backend_bytes: quota(settings.int("quota-backend-bytes")),
            max_txn_ops: settings.uint("max-txn-ops"),
            max_request_bytes: settings.uint("max-request-bytes"),
            max_concurrent_streams: u32::try_from(settings.uint("max-concurrent-streams"))
                .unwrap_or(u32::MAX),
            max_learners: settings.int("max-learners"),
            keepalive,
            socket_reuse_port: settings.bool("socket-reuse-port"),
            socket_reuse_address: settings.bool("socket-reuse-address"),
            enable_grpc_gateway: settings.bool("enable-grpc-gateway"),
            gates: settings.gates(),
            auto_compaction: auto_compaction(&settings)?,
            compaction_batch_limit: u64::try_from(settings.int("compaction-batch-limit"))
                .ok()
                .filter(|limit| *limit > 0)
                .unwrap_or(1000),
            compaction_sleep_interval: nanos("compaction-sleep-interval"),
            corrupt_check_time: nanos("corrupt-check-time"),
            compact_hash_check_time: nanos("compact-hash-check-time"),
            watch_progress_notify_interval: or_default(
                nanos("watch-progress-notify-interval"),
                PROGRESS_NOTIFY_DEFAULT,
            ),
            cors: settings.list("cors").to_vec(),
            host_whitelist: settings.list("host-whitelist").to_vec(),
            metrics_extensive: settings.text("metrics") == "extensive",
            warning_unary_request_duration: or_default(
                nanos("warning-unary-request-duration"),
                Duration::from_millis(300),
            ),
            warning_apply_duration: nanos("warning-apply-duration"),
            force_new_cluster: settings.bool("force-new-cluster"),
            unsafe_no_fsync: settings.bool("unsafe-no-fsync"),
            discovery: discovery::of(&settings),
            wal_dir: Some(settings.text("wal-dir"))
                .filter(|dir| !dir.is_empty())
                .map(PathBuf::from),
            enable_v2: settings.bool("enable-v2"),
            memory_mlock: settings.bool("memory-mlock"),
            tracing: settings
                .bool("enable-distributed-tracing")
                .then(|| tracing(&settings)),
            archive_dir: Some(settings.text("archive-dir"))
                .filter(|dir| !dir.is_empty())
                .map(PathBuf::from),
            client_security: security::clients(&settings)?,
            peer_security: security::peers(&settings)?,
            auth_token: settings.text("auth-token").into(),
            auth_token_ttl: or_default(
                Duration::from_secs(settings.uint("auth-token-ttl")),
                AUTH_TOKEN_TTL_DEFAULT,
            ),
            bcrypt_cost: u32::try_from(settings.uint("bcrypt-cost")).unwrap_or(u32::MAX),
            self_signed_years: settings.uint("self-signed-cert-validity"),
            log,
            name,
        })
    }

    /// Returns the largest gRPC message that a client may send: the largest request plus framing overhead.
    #[must_use]
    pub(crate) fn max_receive_bytes(&self) -> usize {
        usize::try_from(self.max_request_bytes)
            .unwrap_or(usize::MAX)
            .saturating_add(512 * 1024)
    }
}

/// Reads the tracing settings, whose rate is already validated.
fn tracing(settings: &Settings) -> Tracing {
    let text = |name| settings.text(name).to_owned();
    let rate = settings.int("distributed-tracing-sampling-rate");
    Tracing {
        address: text("distributed-tracing-address"),
        service: text("distributed-tracing-service-name"),
        instance: text("distributed-tracing-instance-id"),
        per_million: u32::try_from(rate).unwrap_or_default(),
    }
}

/// The quota in bytes; `None` if there is no limit.
fn quota(configured: i64) -> Option<u64> {
    match configured {
        0 => Some(QUOTA_DEFAULT_BYTES),
        configured => u64::try_from(configured).ok(),
    }
}

/// Reads the retention: a bare number counts hours or revisions, anything else is a duration.
/// As in etcd a duration is taken in revision mode too, as that many nanoseconds' worth.
fn auto_compaction(settings: &Settings) -> Result<AutoCompaction, Error> {
    let revisions = settings.text("auto-compaction-mode") == "revision";
    let text = match settings.text("auto-compaction-retention") {
        "" => "0",
        text => text,
    };
    let plain = text.parse::<i64>().ok().filter(|number| *number >= 0);
    let amount = match plain {
        Some(number) if revisions => number,
        Some(hours) => hours.saturating_mul(3_600_000_000_000),
        None => duration::parse(text)
            .map_err(|why| Error::Start(format!("error parsing CompactionRetention: {why}")))?,
    };
    Ok(match u64::try_from(amount) {
        Ok(0) | Err(_) => AutoCompaction::Off,
        Ok(_) if revisions => AutoCompaction::Revision(amount),
        Ok(nanos) => AutoCompaction::Periodic(Duration::from_nanos(nanos)),
    })
}
