//! Configuration of the `etcd` command: flags, `ETCD_*` environment variables and the configuration file.
//!
//! [`flags::ALL`] is the single table of settings. [`parse`] reads arguments into `settings`, adds the environment or
//! replaces everything with the configuration file, validates the result and builds the typed [`Config`]. Nothing here
//! prints or exits: messages from before logging is set up are returned as [`Notice`]s, and fatal problems as an
//! [`Error`].
//!
//! Invariants: a setting has one source (setting it by both flag and variable is an error, and a file excludes both);
//! an unimplemented setting is never accepted silently.

pub(crate) mod discovery;
mod environment;
mod file;
pub mod flags;
pub(crate) mod gates;
mod help;
mod ignored;
mod parse;
mod rotation;
mod schedule;
mod security;
mod settings;
mod typed;
pub mod url;
mod validate;
pub mod value;
mod yaml;

pub(crate) use discovery::Discovery;
pub(crate) use gocompat::duration;
pub use gocompat::quote::quote;
pub(crate) use help::USAGE;
pub use help::full as help_text;
pub use parse::parse;
pub use rotation::Rotation;
pub(crate) use schedule::Schedule;
pub use security::Security;
pub(crate) use typed::{AutoCompaction, LogFormat, Tracing};
pub use typed::{ClusterState, Config, JOURNAL, Keepalive, LogConfig, LogLevel};
pub use url::Url;

/// A reason to exit instead of starting a server. Each has its own output and exit code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A flag could not be read: the text and the usage go to stderr, exit code 2.
    #[error("{0}")]
    Usage(String),
    /// The settings are inconsistent: logged, exit code 1.
    #[error("{0}")]
    Invalid(String),
    /// The text goes to stderr as it is, exit code 1.
    #[error("{0}")]
    Plain(String),
    /// `--listen-client-urls` was given without `--advertise-client-urls`: logged, exit code 1.
    #[error("--advertise-client-urls is required when --listen-client-urls is set explicitly")]
    NoAdvertisedUrls,
    /// A setting was given by both flag and variable: logged with the variable's name, exit code 1.
    #[error("{} is set in the environment and by its flag", .0)]
    Conflict(String),
    /// The server could not be set up: logged as etcd logs a failed start, exit code 1.
    #[error("{0}")]
    Start(String),
    /// `--help`: exit code 0.
    #[error("help requested")]
    Help,
    /// `--version`: exit code 0.
    #[error("version requested")]
    Version,
}

impl Error {
    /// The exit code etcd ends with.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self {
            Error::Help | Error::Version => 0,
            Error::Usage(_) => 2,
            _ => 1,
        }
    }
}

/// The log level of a [`Notice`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoticeLevel {
    /// Log at info level.
    Info,
    /// Log at warning level.
    Warn,
}

/// A message to log once logging is set up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    /// The log level.
    pub loudness: NoticeLevel,
    /// The message.
    pub message: String,
    /// Structured fields.
    pub fields: Vec<(&'static str, String)>,
}

impl Notice {
    fn new(loudness: NoticeLevel, message: &str, fields: &[(&'static str, &str)]) -> Self {
        let fields = fields
            .iter()
            .map(|(name, value)| (*name, (*value).to_owned()))
            .collect();
        Self {
            loudness,
            message: message.into(),
            fields,
        }
    }
}

#[cfg(test)]
mod tests;
