//! The eviction policy: all signals, hard and soft thresholds, and their periods.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use api::quantity::{Format, Quantity};

/// An eviction signal, in the order of urgency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Signal {
    Memory,
    /// The memory available within the limit of all pods together. The thresholds of [`Signal::Memory`] apply.
    AllocatableMemory,
    Pids,
    NodeBytes,
    NodeInodes,
    ImageBytes,
    ImageInodes,
}

/// A quantity, or a percentage of a signal's capacity.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Amount {
    Quantity(i64, Format),
    Percent(f64),
}

/// When pods are evicted.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Policy {
    pub(crate) hard: BTreeMap<Signal, Amount>,
    /// Each with the time for which it must be met.
    pub(crate) soft: BTreeMap<Signal, (Amount, Duration)>,
    pub(crate) minimum_reclaim: BTreeMap<Signal, Amount>,
    /// In seconds, for soft evictions. If negative, the pod's own grace period applies.
    pub(crate) max_pod_grace_period: i64,
    /// How long a pressure condition outlasts its cause.
    pub(crate) transition_period: Duration,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("unknown eviction signal {0:?}")]
    Signal(String),
    #[error("{0:?} is neither a quantity of at least 0 nor a percentage")]
    Amount(String),
}

impl Signal {
    const CONFIGURABLE: [Self; 6] = [
        Self::Memory,
        Self::Pids,
        Self::NodeBytes,
        Self::NodeInodes,
        Self::ImageBytes,
        Self::ImageInodes,
    ];

    /// `None` for a `containerfs` signal, which cannot be configured in Kubernetes either.
    pub(crate) fn parse(name: &str) -> Result<Option<Self>, Error> {
        match Self::CONFIGURABLE.into_iter().find(|it| it.name() == name) {
            None if !name.starts_with("containerfs.") => Err(Error::Signal(name.to_owned())),
            found => Ok(found),
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory.available",
            Self::AllocatableMemory => "allocatableMemory.available",
            Self::Pids => "pid.available",
            Self::NodeBytes => "nodefs.available",
            Self::NodeInodes => "nodefs.inodesFree",
            Self::ImageBytes => "imagefs.available",
            Self::ImageInodes => "imagefs.inodesFree",
        }
    }

    /// The starved resource, as requests and messages name it.
    pub(crate) fn resource(self) -> &'static str {
        match self {
            Self::Memory | Self::AllocatableMemory => "memory",
            Self::Pids => "pids",
            Self::NodeBytes | Self::ImageBytes => "ephemeral-storage",
            Self::NodeInodes | Self::ImageInodes => "inodes",
        }
    }

    /// Whether it counts bytes. Pods cannot request the other resources.
    pub(crate) fn is_bytes(self) -> bool {
        !matches!(self, Self::Pids | Self::NodeInodes | Self::ImageInodes)
    }
}

impl Amount {
    /// Parses a threshold, which `100%` turns off.
    pub(crate) fn threshold(text: &str) -> Result<Self, Error> {
        match text {
            "100%" => Ok(Self::Percent(0.0)),
            _ => text.parse(),
        }
    }

    pub(crate) fn of(self, capacity: i64) -> Quantity {
        match self {
            Self::Quantity(value, format) => Quantity::new(value, format),
            Self::Percent(percent) => {
                Quantity::new((capacity as f64 * percent / 100.0) as i64, Format::BinarySi)
            }
        }
    }
}

impl FromStr for Amount {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let amount = match text.strip_suffix('%') {
            Some(number) => number
                .parse()
                .ok()
                .filter(|it| (0.0..=100.0).contains(it))
                .map(Self::Percent),
            None => Quantity::parse(text)
                .ok()
                .filter(|it| it.sign().is_ge())
                .map(|it| Self::Quantity(it.value(), it.format())),
        };
        amount.ok_or_else(|| Error::Amount(text.to_owned()))
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Quantity(value, format) => write!(out, "{}", Quantity::new(value, format)),
            Self::Percent(percent) => write!(out, "{percent}%"),
        }
    }
}

impl Default for Policy {
    /// A policy without thresholds.
    fn default() -> Self {
        Self {
            hard: BTreeMap::new(),
            soft: BTreeMap::new(),
            minimum_reclaim: BTreeMap::new(),
            max_pod_grace_period: 0,
            transition_period: Duration::from_secs(300),
        }
    }
}

impl Policy {
    /// The hard thresholds of a kubelet that is given none.
    pub(crate) fn default_hard() -> BTreeMap<Signal, Amount> {
        BTreeMap::from([
            (
                Signal::Memory,
                Amount::Quantity(100 << 20, Format::BinarySi),
            ),
            (Signal::Pids, Amount::Percent(5.0)),
            (Signal::NodeBytes, Amount::Percent(10.0)),
            (Signal::NodeInodes, Amount::Percent(5.0)),
            (Signal::ImageBytes, Amount::Percent(15.0)),
            (Signal::ImageInodes, Amount::Percent(5.0)),
        ])
    }
}
