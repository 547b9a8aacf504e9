//! Entry point of the `etcd` command: startup, signal handling and exit code.
//!
//! ```text
//! arguments ─► config ─► log ─► listeners ─► data directory ─► member ─► signal ─► exit code
//! ```
//!
//! Each step fails with one clear error: exit code 2 for flags that cannot be parsed, 1 for everything else. A member
//! stopped by a signal re-raises it, as etcd does, so that its parent sees the cause (status 143 for SIGTERM).
//!
//! The function that runs the member is passed in, so this module does not depend on Raft.

mod certificates;
mod exit;
mod panic_hook;
mod ready;

pub use ready::Ready;

use crate::cluster::Initial;
use crate::config::{self, Config, LogConfig, Notice, NoticeLevel};
use crate::datadir::{self, DataDir};
use crate::discovery;
use crate::logging::{self, Json};
use crate::serve::{self, Bound};
use crate::version;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{oneshot, watch};

/// The timeout for the runtime's threads to exit after the member has stopped.
const RUNTIME_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Task polls between checks for I/O events. Each poll may be a range that takes a millisecond, so with tokio's default
/// of 61 a single-key read could wait 61 ms.
const EVENT_INTERVAL: u32 = 8;

/// A member's fatal error, which is logged.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Everything a member gets at its start.
pub struct Start {
    /// The validated configuration.
    pub config: Config,
    /// The data directory, locked.
    pub data: DataDir,
    /// The listeners for clients and metrics, open and not served yet.
    pub bound: Vec<Bound>,
    /// The listeners for other members, open and not served yet.
    pub bound_peers: Vec<Bound>,
    /// Becomes true when shutdown is requested.
    pub stop: watch::Receiver<bool>,
    /// To be notified once clients are served.
    pub ready: Ready,
    /// Receives the member's services once clients are served, for in-process callers.
    pub routes: Option<oneshot::Sender<tonic::service::Routes>>,
}

/// Runs the command; the first argument is the name of the program.
///
/// `member` serves until [`Start::stop`] turns true and then returns.
pub fn run<F, M>(arguments: &[String], environment: &[(String, String)], member: F) -> ExitCode
where
    F: FnOnce(Start) -> M,
    M: Future<Output = Result<(), Failure>>,
{
    let flags = arguments.get(1..).unwrap_or_default();
    let parsed = config::parse(flags, environment);
    let config = match parsed.result {
        Ok(config) => config,
        Err(error) => {
            return exit::configuration(&error, &parsed.log, &parsed.notices, arguments);
        }
    };
    if let Err(error) = logging::install(&config.log) {
        let error = config::Error::Invalid(error.to_string());
        return exit::configuration(&error, &LogConfig::default(), &parsed.notices, arguments);
    }
    panic_hook::install(config.data_dir.clone());
    log_notices(&parsed.notices);
    tracing::info!(args = ?Json(arguments), "Running: ");
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .event_interval(EVENT_INTERVAL)
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => return exit::start(&error.to_string()),
    };
    let outcome = runtime.block_on(supervise(config, member));
    runtime.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);
    match outcome {
        Ok(None) => ExitCode::SUCCESS,
        Ok(Some(signal)) => end_by(signal),
        Err(Ended::Start(error)) => exit::start(&error.to_string()),
        Err(Ended::Running(error)) => exit::running(&error.to_string()),
    }
}

/// The phase in which a member failed.
enum Ended {
    /// The member failed to start.
    Start(Failure),
    /// The member failed while running.
    Running(Failure),
}

/// Logs the messages collected before logging was set up.
fn log_notices(notices: &[Notice]) {
    for notice in notices {
        let fields: serde_json::Map<String, serde_json::Value> = notice
            .fields
            .iter()
            .map(|(name, value)| ((*name).into(), value.as_str().into()))
            .collect();
        let message = notice.message.as_str();
        match (notice.loudness, fields.is_empty()) {
            (NoticeLevel::Info, true) => tracing::info!("{message}"),
            (NoticeLevel::Warn, true) => tracing::warn!("{message}"),
            (NoticeLevel::Info, false) => tracing::info!(fields = ?Json(&fields), "{message}"),
            (NoticeLevel::Warn, false) => tracing::warn!(fields = ?Json(&fields), "{message}"),
        }
    }
}

/// Runs the member until it stops. Returns the signal that stopped it, if any.
async fn supervise<F, M>(config: Config, member: F) -> Result<Option<i32>, Ended>
where
    F: FnOnce(Start) -> M,
    M: Future<Output = Result<(), Failure>>,
{
    let (sender, stop) = watch::channel(false);
    let listen = |kind| signal(kind).map_err(|error| Ended::Start(error.into()));
    let mut terminate = listen(SignalKind::terminate())?;
    let mut interrupt = listen(SignalKind::interrupt())?;
    let mut start = prepare(config, stop).map_err(Ended::Start)?;
    if !start.data.is_initialized() {
        let initial = async {
            discovery::find(&mut start.config).await?;
            Initial::of(&start.config)?;
            Ok::<_, Failure>(())
        };
        tokio::select! {
            found = initial => found.map_err(Ended::Start)?,
            // Nothing runs yet that has to be stopped.
            _ = terminate.recv() => return Ok(Some(SignalKind::terminate().as_raw_value())),
            _ = interrupt.recv() => return Ok(Some(SignalKind::interrupt().as_raw_value())),
        }
    }
    let mut member = std::pin::pin!(member(start));
    let (number, name) = tokio::select! {
        ended = member.as_mut() => return ended.map(|()| None).map_err(Ended::Running),
        _ = terminate.recv() => (SignalKind::terminate().as_raw_value(), "terminated"),
        _ = interrupt.recv() => (SignalKind::interrupt().as_raw_value(), "interrupt"),
    };
    tracing::info!(signal = name, "received signal; shutting down");
    // The member holds a receiver, so this reaches it.
    let _ = sender.send(true);
    member.await.map_err(Ended::Running)?;
    tracing::info!("closed etcd server");
    Ok(Some(number))
}

/// Opens listeners and data directory.
///
/// # Errors
/// An address is in use, a certificate cannot be generated, or the directory is unusable.
pub fn prepare(mut config: Config, stop: watch::Receiver<bool>) -> Result<Start, Failure> {
    let urls = |urls: &[config::Url]| urls.iter().map(ToString::to_string).collect::<Vec<_>>();
    let listen = urls(&config.listen_peer_urls);
    tracing::info!("listen-peer-urls" = ?Json(&listen), "configuring peer listeners");
    certificates::for_peers(&mut config)?;
    let bound_peers = serve::bind_peers(&config)?;
    let listen = urls(&config.listen_client_urls);
    tracing::info!("listen-client-urls" = ?Json(&listen), "configuring client listeners");
    certificates::for_clients(&mut config)?;
    let mut bound = serve::bind(&config)?;
    bound.extend(serve::bind_metrics(&config)?);
    let data = DataDir::open(&config.data_dir, config.wal_dir.as_deref())?;
    warn_of_foreign_files(&config, &data);
    if let Some(error) = datadir::loose_mode(&config.data_dir) {
        tracing::warn!(error, "check file permission");
    }
    let dir = data.path().display();
    if data.is_initialized() {
        tracing::info!("data-dir" = %dir, "dir-type" = "member", "server has already been initialized");
    } else {
        tracing::info!("data-dir" = %dir, "dir-type" = "empty", "Initialize and start etcd server");
    }
    log_startup(&config, &data);
    let ready = Ready::new(&bound);
    Ok(Start {
        config,
        data,
        bound,
        bound_peers,
        stop,
        ready,
        routes: None,
    })
}

/// Warns once of each entry that the store ignores, except where the configuration puts its own output, and the records
/// and replaced data that a Pintle server keeps with its store.
fn warn_of_foreign_files(config: &Config, data: &DataDir) {
    let outputs = config.log.outputs.iter().map(Path::new);
    let outputs = outputs.chain(config.archive_dir.as_deref());
    let outputs = outputs.chain(config.schedule.iter().map(|it| it.dir.as_path()));
    let outputs = outputs.chain(config.audit_log.iter().map(|it| it.0.as_path()));
    let outputs: Vec<_> = outputs.flat_map(std::path::absolute).collect();
    for path in data.foreign() {
        let holds_output = |path: PathBuf| outputs.iter().any(|output| output.starts_with(&path));
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_servers = name.starts_with("pintle.") || name == "replaced";
        if !is_servers && !std::path::absolute(path).is_ok_and(holds_output) {
            tracing::warn!(
                filename = %path.strip_prefix(data.path()).unwrap_or(path).display(),
                "data-dir" = %data.path().display(),
                "found invalid file under data directory"
            );
        }
    }
}

/// Logs the startup configuration.
fn log_startup(config: &Config, data: &DataDir) {
    let urls = |urls: &[config::Url]| urls.iter().map(ToString::to_string).collect::<Vec<_>>();
    tracing::info!(
        "etcd-version" = version::SERVER,
        "pintle-version" = version::PINTLE,
        "git-sha" = version::git_sha(),
        "member-initialized" = data.is_initialized(),
        name = config.name,
        "data-dir" = %config.data_dir.display(),
        "heartbeat-interval" = ?config.heartbeat_interval,
        "election-timeout" = ?config.election_timeout,
        "snapshot-count" = config.snapshot_count,
        "snapshot-catchup-entries" = config.snapshot_catchup_entries,
        "initial-advertise-peer-urls" = ?Json(&urls(&config.initial_advertise_peer_urls)),
        "advertise-client-urls" = ?Json(&urls(&config.advertise_client_urls)),
        "listen-peer-urls" = ?Json(&urls(&config.listen_peer_urls)),
        "listen-client-urls" = ?Json(&urls(&config.listen_client_urls)),
        "listen-metrics-urls" = ?Json(&urls(&config.listen_metrics_urls)),
        "initial-cluster" = config.initial_cluster,
        "initial-cluster-token" = config.initial_cluster_token,
        "quota-backend-bytes" = config.quota_backend_bytes.unwrap_or_default(),
        "max-request-bytes" = config.max_request_bytes,
        "pre-vote" = config.pre_vote,
        "feature-gates" = config.gates.text(),
        "auto-compaction" = ?config.auto_compaction,
        "v2-deprecation" = "write-only",
        "starting an etcd server"
    );
    if config.bootstrap_defrag_threshold_megabytes > 0 {
        let bytes = config
            .bootstrap_defrag_threshold_megabytes
            .saturating_mul(1024 * 1024);
        tracing::info!(
            "bootstrap-defrag-threshold-bytes" = bytes,
            reason = "space is reclaimed as it becomes free",
            "Skipping defragmentation"
        );
    }
}

/// Re-raises the signal to end the process. That has no effect on a container's PID 1, to which the kernel delivers
/// only handled signals.
fn end_by(signal: i32) -> ExitCode {
    let _ = std::io::stderr().flush();
    if rustix::process::getpid() == rustix::process::Pid::INIT {
        return ExitCode::SUCCESS;
    }
    match signal_hook::low_level::emulate_default_handler(signal) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => exit::start(&error.to_string()),
    }
}
