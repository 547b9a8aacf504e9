//! Pod Security levels and versions, and the policy that a namespace's labels select.

use std::cmp::Ordering;
use std::fmt;

use api::status::field::{Error, Path};
use serde_json::Value;

/// A Pod Security Standards level, from least to most restrictive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Level {
    /// No restrictions.
    Privileged,
    /// Prevents known privilege escalations.
    Baseline,
    /// Enforces pod hardening best practices.
    Restricted,
}

impl Level {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Privileged => "privileged",
            Self::Baseline => "baseline",
            Self::Restricted => "restricted",
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let all = [Self::Privileged, Self::Baseline, Self::Restricted];
        all.into_iter().find(|level| level.as_str() == text)
    }
}

/// The Kubernetes minor version whose checks apply; `None` is `latest`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Version(pub Option<u64>);

impl Version {
    /// The version `latest`.
    pub(crate) const LATEST: Self = Self(None);

    fn parse(text: &str) -> Option<Self> {
        if text == "latest" {
            return Some(Self::LATEST);
        }
        let minor = text.strip_prefix("v1.")?;
        let is_plain = minor.bytes().all(|byte| byte.is_ascii_digit());
        let is_padded = minor.len() > 1 && minor.starts_with('0');
        let minor = minor.parse().ok().filter(|_| is_plain && !is_padded)?;
        Some(Self(Some(minor)))
    }
}

/// A level and a version, displayed as `baseline:v1.30`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rules {
    /// The Pod Security level.
    pub level: Level,
    /// The Kubernetes version whose checks apply.
    pub version: Version,
}

impl Rules {
    /// No restrictions.
    pub(crate) const PRIVILEGED: Self = Self {
        level: Level::Privileged,
        version: Version::LATEST,
    };
}

impl fmt::Display for Rules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.version.0 {
            None => write!(f, "{}:latest", self.level.as_str()),
            Some(minor) => write!(f, "{}:v1.{minor}", self.level.as_str()),
        }
    }
}

/// A namespace's levels for the modes `enforce`, `audit` and `warn`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Policy {
    /// Violations are rejected.
    pub(crate) enforce: Rules,
    /// Violations are recorded in an audit annotation.
    pub(crate) audit: Rules,
    /// Violations are returned as warnings.
    pub(crate) warn: Rules,
}

const BAD_LEVEL: &str = "must be one of privileged, baseline, restricted";
const BAD_VERSION: &str = "must be \"latest\" or \"v1.x\"";

impl Policy {
    pub(super) const PRIVILEGED: Self = Self {
        enforce: Rules::PRIVILEGED,
        audit: Rules::PRIVILEGED,
        warn: Rules::PRIVILEGED,
    };

    /// Parses a namespace's labels into a policy and validation errors. An invalid level means `restricted` for
    /// `enforce`, and `privileged` for `audit` and `warn`.
    #[must_use]
    pub(crate) fn of(labels: &Value) -> (Self, Vec<Error>) {
        Self::PRIVILEGED.with_labels(labels)
    }

    /// As [`Policy::of`], with this policy for what the labels leave out.
    pub(super) fn with_labels(self, labels: &Value) -> (Self, Vec<Error>) {
        let mut errors = Vec::new();
        if !api::unstructured::map(labels).any(|(key, _)| key.starts_with("pod-security.")) {
            return (self, errors);
        }
        let mut error = |key: &str, value: &str, why: &str| {
            let labels = Path::new("metadata.labels");
            errors.push(Error::invalid(&labels.key(key), value, why));
        };
        let mut read = |mode: &str, mut rules: Rules, otherwise: Level| {
            let mut is_good = false;
            let key = format!("pod-security.kubernetes.io/{mode}");
            let level = labels.get(&key).and_then(Value::as_str);
            if let Some(text) = level {
                let parsed = Level::parse(text);
                is_good = parsed.is_some();
                rules.level = parsed.unwrap_or(otherwise);
                if !is_good {
                    error(&key, text, BAD_LEVEL);
                }
            }
            let key = format!("{key}-version");
            let version = labels.get(&key).and_then(Value::as_str);
            if let Some(text) = version {
                let parsed = Version::parse(text);
                rules.version = parsed.unwrap_or(Version::LATEST);
                if parsed.is_none() {
                    error(&key, text, BAD_VERSION);
                }
            }
            (rules, is_good, level.is_some(), version.is_some())
        };
        let (enforce, is_enforced, ..) = read("enforce", self.enforce, Level::Restricted);
        let (audit, ..) = read("audit", self.audit, Level::Privileged);
        let (mut warn, _, has_level, has_version) = read("warn", self.warn, Level::Privileged);
        if !has_level && is_enforced && enforce.level > warn.level {
            warn.level = enforce.level;
            if !has_version {
                warn.version = enforce.version;
            }
        }
        let policy = Self {
            enforce,
            audit,
            warn,
        };
        (policy, errors)
    }

    /// Whether all modes are at the level `privileged`.
    #[must_use]
    pub(crate) fn is_privileged(&self) -> bool {
        let all = [self.enforce, self.audit, self.warn];
        all.iter().all(|rules| rules.level == Level::Privileged)
    }

    /// Whether pods that satisfied the old policy may violate this one.
    #[must_use]
    pub(crate) fn is_stricter(&self, old: &Self) -> bool {
        let (new, old) = (self.enforce, old.enforce);
        new != old
            && new.level != Level::Privileged
            && (new.version != old.version || new.level.cmp(&old.level) == Ordering::Greater)
    }
}
