//! A writer for the Prometheus text exposition format.

use std::fmt::{Display, Write as _};

/// What a metric does.
#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    Counter,
    Gauge,
}

/// Metrics as they are written, one family after the other.
#[derive(Debug, Default)]
pub(super) struct Text(String);

impl Text {
    /// Starts a metric family.
    pub(super) fn family(&mut self, name: &str, kind: Kind, help: &str) -> Family<'_> {
        let kind = match kind {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
        };
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}");
        Family {
            name: name.to_owned(),
            text: &mut self.0,
        }
    }

    /// Returns the rendered text.
    pub(super) fn finish(self) -> String {
        self.0
    }
}

/// The samples of a family.
pub(super) struct Family<'a> {
    name: String,
    text: &'a mut String,
}

impl Family<'_> {
    /// Adds a sample, taken `at` so many milliseconds since 1970; now if that is nothing.
    pub(super) fn put(&mut self, labels: &[(&str, &str)], value: impl Display, at: Option<i64>) {
        self.text.push_str(&self.name);
        for (place, (name, value)) in labels.iter().enumerate() {
            let before = if place == 0 { '{' } else { ',' };
            let value = value
                .replace('\\', "\\\\")
                .replace('"', "\\\"")
                .replace('\n', "\\n");
            let _ = write!(self.text, "{before}{name}=\"{value}\"");
        }
        let after = if labels.is_empty() { "" } else { "}" };
        let _ = write!(self.text, "{after} {value}");
        if let Some(at) = at {
            let _ = write!(self.text, " {at}");
        }
        self.text.push('\n');
    }
}

/// Nanoseconds as seconds.
pub(super) fn seconds(nanoseconds: u64) -> f64 {
    nanoseconds as f64 / 1e9
}
