//! The log of the Kubernetes roles: text, or one JSON object per line with Kubernetes' keys.
//!
//! ```text
//! {"ts":1767225600123.456,"level":"warn","caller":"kubelet::state::image","msg":"failed to pull","v":0,"err":"timeout"}
//! ```
//! `tracing-subscriber`'s JSON format cannot have these keys.

mod subjects;
#[cfg(test)]
mod tests;

use std::fmt;
use std::io::Write as _;
use std::sync::OnceLock;
use std::time::SystemTime;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

use crate::text::shortened;

static FORMAT: OnceLock<Format> = OnceLock::new();

/// The format of a process's log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "they would lengthen every role's --help")]
#[non_exhaustive]
pub enum Format {
    // Go tools write an unset field as an empty string.
    #[default]
    #[serde(alias = "")]
    Text,
    Json,
}

/// The flag `--logging-format`, and the `logging` field of a component's config file.
#[derive(Clone, Copy, Debug, Default, Deserialize, clap::Args)]
#[command(about = None, long_about = None)]
#[non_exhaustive]
pub struct Logging {
    /// Format of the log on stderr (default: text)
    #[arg(long, value_name = "FORMAT")]
    #[serde(rename = "format")]
    pub logging_format: Option<Format>,
}

/// Formats events in the process's [`Format`].
#[derive(Clone, Copy, Debug)]
pub struct Formatter;

#[derive(Serialize)]
struct Line<'a> {
    /// Unix time in milliseconds.
    ts: f64,
    level: &'static str,
    caller: &'a str,
    msg: Value,
    /// The least `-v` that shows it. As in Kubernetes, an error has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    v: Option<u8>,
    #[serde(flatten)]
    fields: Map<String, Value>,
}

impl Format {
    /// The format of this process.
    #[must_use]
    pub fn current() -> Self {
        FORMAT.get().copied().unwrap_or_default()
    }

    /// Makes it the format of this process, unless one has been chosen.
    pub fn choose(self) {
        FORMAT.get_or_init(|| self);
    }

    /// Converts another process's line, which may be text or truncated.
    #[must_use]
    pub fn relayed(self, caller: &str, line: String) -> String {
        let is_object =
            || line.starts_with('{') && serde_json::from_str::<IgnoredAny>(&line).is_ok();
        if self == Self::Text || is_object() {
            return line;
        }
        // A line of text has its level after the time.
        let level = line
            .split_whitespace()
            .nth(1)
            .and_then(|it| it.parse().ok());
        Line::new(level.unwrap_or(Level::INFO), caller, line).encode()
    }
}

impl Logging {
    /// [Chooses](Format::choose) the format, if one is set.
    pub fn apply(self) {
        if let Some(format) = self.logging_format {
            format.choose();
        }
    }
}

/// Starts logging to stderr at the verbosity `v`, unless the process has a subscriber.
pub fn init(v: u8) {
    let level = match v {
        0 => Level::WARN,
        1..=2 => Level::INFO,
        3..=5 => Level::DEBUG,
        _ => Level::TRACE,
    };
    let subscriber = tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .with_max_level(level)
        .event_format(Formatter);
    let _ = subscriber.try_init();
}

/// Prints the error that ends a command, as `prefix: error` or in JSON.
pub fn fatal(prefix: &str, error: impl fmt::Display) {
    let line = match Format::current() {
        Format::Text => format!("{prefix}: {error}"),
        Format::Json => {
            let mut line = Line::new(Level::ERROR, "main", "command failed".to_owned());
            line.insert("error", error.to_string());
            line.encode()
        }
    };
    // A failed write to stderr cannot be reported anywhere.
    let _ = writeln!(std::io::stderr(), "{line}");
}

impl<S, N> FormatEvent<S, N> for Formatter
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        if Format::current() == Format::Text {
            return subjects::write_text(context, writer, event);
        }
        let metadata = event.metadata();
        let mut line = Line::new(*metadata.level(), metadata.target(), String::new());
        event.record(&mut line);
        for (name, value) in subjects::of(context, event) {
            line.insert(name, value);
        }
        writeln!(writer, "{}", line.encode())
    }
}

impl<'a> Line<'a> {
    fn new(level: Level, caller: &'a str, message: String) -> Self {
        let (level, v) = match level {
            Level::ERROR => ("error", None),
            Level::WARN => ("warn", Some(0)),
            Level::INFO => ("info", Some(1)),
            Level::DEBUG => ("debug", Some(3)),
            _ => ("trace", Some(6)),
        };
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        Self {
            ts: now.as_micros() as f64 / 1e3,
            level,
            caller,
            msg: message.into(),
            v,
            fields: Map::new(),
        }
    }

    fn insert(&mut self, name: &str, value: impl Into<Value>) {
        let key = match name {
            "message" if self.msg == "" => {
                self.msg = value.into();
                return;
            }
            "error" => "err".to_owned(),
            // Some parsers reject a repeated key.
            "ts" | "level" | "caller" | "msg" | "v" => format!("{name}_"),
            _ => name.to_owned(),
        };
        self.fields.insert(key, value.into());
    }

    fn encode(&self) -> String {
        serde_json::to_string(self).expect("all keys are strings")
    }
}

impl Visit for Line<'_> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.insert(field.name(), shortened(format!("{value:?}")));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.insert(field.name(), shortened(value.to_owned()));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.insert(field.name(), value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.insert(field.name(), value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.insert(field.name(), value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.insert(field.name(), value);
    }
}
