//! The log of `pintle up` and `pintle join`: on stderr, in one format and at one level for all roles.

use telemetry::log::{Format, Formatter};
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::prelude::*;

/// Libraries whose debug messages describe each frame or page, and may contain credentials.
const QUIET: &[&str] = &[
    "h2",
    "hickory",
    "hyper",
    "kube_client",
    "netlink",
    "reqwest",
    "rustls",
    "sled",
    "tonic",
    "tower",
    "tungstenite",
];

/// Warns at every start that etcd's default tokens are unsigned. This store's clients have certificates instead.
const TOKEN_SCHEME: &str = "store::auth::scheme";

/// The least severe messages that are logged.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(crate) enum Level {
    Error,
    Warn,
    Info,
    Debug,
}

/// The flags that configure the log.
#[derive(clap::Args)]
pub(crate) struct LogFlags {
    /// Least severe messages to log, for all roles in this process
    #[arg(long, value_name = "LEVEL", default_value = "warn", ignore_case = true)]
    log_level: Level,
    /// Format of the log on stderr, for all roles and daemons
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    log_format: Format,
}

impl LogFlags {
    /// Starts logging. Only the first call in a process has an effect.
    pub(crate) fn init(&self) {
        self.log_format.choose();
        let level = match self.log_level {
            Level::Error => LevelFilter::ERROR,
            Level::Warn => LevelFilter::WARN,
            Level::Info => LevelFilter::INFO,
            Level::Debug => LevelFilter::DEBUG,
        };
        init(level, BoxMakeWriter::new(std::io::stderr));
    }
}

/// Starts logging to `writer`.
pub(crate) fn init(level: LevelFilter, writer: BoxMakeWriter) {
    let quiet = QUIET
        .iter()
        .map(|name| (*name, level.min(LevelFilter::WARN)));
    let mut filter = Targets::new().with_default(level).with_targets(quiet);
    if level == LevelFilter::WARN {
        filter = filter.with_target(TOKEN_SCHEME, LevelFilter::ERROR);
    }
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(writer)
        .with_ansi(false)
        .event_format(Formatter);
    let _ = tracing_subscriber::registry()
        .with(filter)
        .with(lines)
        .try_init();
}
