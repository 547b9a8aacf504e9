//! Hard eviction thresholds (`evictionHard`): the minimum available memory, disk space, inodes and PIDs.

pub(crate) mod policy;

use std::collections::BTreeMap;

use policy::{Amount, Policy, Signal};

/// An eviction threshold: the minimum amount of a resource that must stay available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ThresholdValue {
    /// An absolute quantity.
    Amount(i64),
    /// A percentage of capacity.
    Percent(i64),
}

impl ThresholdValue {
    /// The threshold as a quantity, for a capacity of `all`.
    #[must_use]
    pub fn of(self, all: i64) -> i64 {
        match self {
            Self::Amount(amount) => amount,
            Self::Percent(percent) => all / 100 * percent + all % 100 * percent / 100,
        }
    }
}

/// The hard eviction thresholds. Below them, new pods are rejected and running ones evicted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Thresholds {
    /// `memory.available`, in bytes.
    pub memory: ThresholdValue,
    /// `nodefs.available`, in bytes.
    pub disk: ThresholdValue,
    /// `nodefs.inodesFree`.
    pub files: ThresholdValue,
    /// `pid.available`.
    pub processes: ThresholdValue,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self {
            memory: ThresholdValue::Amount(100 << 20),
            disk: ThresholdValue::Percent(10),
            files: ThresholdValue::Percent(5),
            processes: ThresholdValue::Percent(5),
        }
    }
}

impl Thresholds {
    /// Parses a map from eviction signal to threshold. An omitted signal has no threshold, as in Kubernetes. The `imagefs`
    /// and `containerfs` signals have no field here, and percentages are rounded up.
    ///
    /// # Errors
    ///
    /// If a signal or its threshold is invalid.
    pub fn read(signals: &BTreeMap<String, String>) -> Result<Self, String> {
        let mut policy = Policy::default();
        for (signal, threshold) in signals {
            if let Some(signal) = Signal::parse(signal.trim()).map_err(|error| error.to_string())? {
                let amount =
                    Amount::threshold(threshold.trim()).map_err(|error| error.to_string())?;
                policy.hard.insert(signal, amount);
            }
        }
        Ok(policy.thresholds())
    }

    /// Parses a flag's value: `memory.available<100Mi,nodefs.available<10%`.
    ///
    /// # Errors
    ///
    /// As [`Thresholds::read`], or if the syntax is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        let parts = text.split(',').filter(|part| !part.is_empty());
        let split = |part: &str| match part.split_once('<') {
            Some((signal, value)) => Ok((signal.to_owned(), value.to_owned())),
            None => Err(format!("{part:?} is not of the form <signal><<quantity>")),
        };
        Self::read(&parts.map(split).collect::<Result<_, _>>()?)
    }
}

#[test]
fn the_eviction_hard_flag_is_parsed() {
    assert_eq!(
        Thresholds::parse(
            "memory.available<100Mi,nodefs.available<10%,nodefs.inodesFree<5%,pid.available<5%"
        ),
        Ok(Thresholds::default())
    );
    let none = Thresholds::parse("").unwrap();
    assert_eq!(
        (none.disk, none.memory.of(1 << 30)),
        (ThresholdValue::Amount(0), 0)
    );
    assert_eq!(ThresholdValue::Percent(10).of(255), 25);
    for invalid in [
        "memory.available",
        "moon.available<1",
        "memory.available<x",
        "nodefs.available<101%",
    ] {
        assert!(Thresholds::parse(invalid).is_err(), "{invalid}");
    }
}
