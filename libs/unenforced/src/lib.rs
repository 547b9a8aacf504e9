//! Warnings about flags and config fields that are accepted but have no effect.
//!
//! A role declares them in a table of [`Rule`]s. [`parse`] marks them in `--help` and finds those on the command
//! line, [`Warnings::add_fields`] finds those of a config file, and [`Warnings::log`] reports them at start. What
//! depends on a value or on another flag is added with [`Warnings::add`] or [`Warnings::add_given`].

mod fields;
mod flags;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Display;

pub use flags::parse;

/// Settings that have no effect, for one reason.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    names: &'static str,
    instead: &'static str,
    unless: Option<&'static str>,
    /// Whether these are flags that the role's parser does not declare.
    is_undeclared: bool,
}

/// Declares that settings have no effect. `names` are separated by spaces: flags without their dashes, or dotted
/// paths of config fields, each of which covers the fields below it. `instead` says what happens.
#[must_use]
pub const fn no_effect(names: &'static str, instead: &'static str) -> Rule {
    Rule {
        names,
        instead,
        unless: None,
        is_undeclared: false,
    }
}

/// Declares flags of the original program that the role's parser lacks. [`parse`] accepts each with any value or
/// none, warns as for [`no_effect`], and leaves them out of `--help`. The command must have no positional arguments.
#[must_use]
pub const fn accepted(names: &'static str, instead: &'static str) -> Rule {
    Rule {
        is_undeclared: true,
        ..no_effect(names, instead)
    }
}

/// The logging, metrics and debugging flags that the Kubernetes components have in common.
#[rustfmt::skip]
pub const COMPONENT_FLAGS: [Rule; 4] = [
    accepted("vmodule", "-v sets the level of the whole log"),
    accepted("log-flush-frequency log-json-info-buffer-size log-json-split-stream log-text-info-buffer-size log-text-split-stream", "the log goes unbuffered to stderr, and -v sets its level"),
    accepted("allow-metric-labels allow-metric-labels-manifest disabled-metrics show-hidden-metrics-for-version", "the set of metrics is fixed"),
    accepted("contention-profiling", "/debug/pprof is not served").unless("false"),
];

/// The flags with which the Kubernetes components tune their API client.
#[rustfmt::skip]
pub const CLIENT_FLAGS: [Rule; 2] = [
    accepted("kube-api-qps kube-api-burst", "requests to the API server are not rate-limited"),
    accepted("kube-api-content-type", "requests and responses are JSON").unless("application/json"),
];

impl Rule {
    /// Names the value that matches the actual behaviour, and so needs no warning.
    #[must_use]
    pub const fn unless(mut self, value: &'static str) -> Self {
        self.unless = Some(value);
        self
    }

    fn names(&self) -> impl Iterator<Item = &'static str> {
        self.names.split_whitespace()
    }
}

/// The warnings of one process.
#[derive(Clone, Debug, Default)]
pub struct Warnings {
    /// The flags on the command line, with their values.
    given: BTreeMap<String, Vec<String>>,
    lines: Vec<String>,
}

impl Warnings {
    /// Adds a warning; `setting` is the subject of the sentence.
    pub fn add(&mut self, setting: impl Display, instead: impl Display) {
        self.lines
            .push(format!("{setting} has no effect: {instead}"));
    }

    /// Adds a warning about a config field.
    pub fn add_field(&mut self, path: impl Display, instead: impl Display) {
        self.add(format_args!("config field {path}"), instead);
    }

    /// Adds a warning for each of these flags, separated by spaces, that is on the command line.
    pub fn add_given(&mut self, names: &str, instead: &str) {
        for name in names.split_whitespace() {
            if self.is_given(name) {
                self.add(format_args!("--{name}"), instead);
            }
        }
    }

    /// Whether a flag is on the command line with a value that is not empty.
    #[must_use]
    pub fn is_given(&self, name: &str) -> bool {
        self.values(name).iter().any(|value| !value.is_empty())
    }

    /// The values of a flag as the command line has them.
    #[must_use]
    pub fn values(&self, name: &str) -> &[String] {
        self.given.get(name).map_or(&[], Vec::as_slice)
    }

    /// Adds the warnings of another source.
    pub fn extend(&mut self, other: &Self) {
        self.lines.extend_from_slice(&other.lines);
    }

    /// The warnings, in the order in which they were added.
    #[must_use]
    pub fn lines(&self) -> &[String] {
        &self.lines
    }

    /// Logs each at WARN.
    pub fn log(&self) {
        for line in &self.lines {
            tracing::warn!("{line}");
        }
    }
}
