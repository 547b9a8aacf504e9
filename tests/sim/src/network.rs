//! The links between members: slow, lossy, cut, one way or both.

use std::collections::BTreeSet;

use crate::random::Random;
use crate::timeline::{MS, Time};

/// The network conditions of a run.
#[derive(Clone, Debug)]
pub(crate) struct Conditions {
    /// The mean delay above the minimum.
    pub(crate) delay: Time,
    /// Lost messages, per mille.
    pub(crate) lost: u64,
    /// Duplicated messages, per mille.
    pub(crate) doubled: u64,
    /// Very late messages, per mille.
    pub(crate) late: u64,
}

impl Conditions {
    /// Nothing is lost.
    pub(crate) fn reliable() -> Self {
        Self {
            delay: MS / 2,
            lost: 0,
            doubled: 0,
            late: 0,
        }
    }
}

/// The minimum delay.
const DELAY_MIN: Time = 100;
/// The mean delay of messages of a member whose links are slow.
const DELAY_SLOW: Time = 30 * MS;
/// The mean delay of a late message.
const DELAY_LATE: Time = 600 * MS;

/// The simulated network between members.
#[derive(Debug)]
pub(crate) struct Network {
    /// Applies to all links that are not cut.
    pub(crate) weather: Conditions,
    /// Links that let nothing through, as (from, to).
    cut: BTreeSet<(u64, u64)>,
    /// Members whose messages take long.
    slow: BTreeSet<u64>,
    random: Random,
}

impl Network {
    /// Links without a cut.
    pub(crate) fn new(conditions: Conditions, random: Random) -> Self {
        Self {
            weather: conditions,
            cut: BTreeSet::new(),
            slow: BTreeSet::new(),
            random,
        }
    }

    /// Cuts one direction.
    pub(crate) fn cut(&mut self, from: u64, to: u64) {
        self.cut.insert((from, to));
    }

    /// Delays all messages from a member.
    pub(crate) fn slow(&mut self, from: u64) {
        self.slow.insert(from);
    }

    /// Removes all cuts and slow links.
    pub(crate) fn heal(&mut self) {
        self.cut.clear();
        self.slow.clear();
    }

    /// Whether a link is cut.
    pub(crate) fn is_cut(&self, from: u64, to: u64) -> bool {
        self.cut.contains(&(from, to))
    }

    /// The delay of each delivery of a message: none, one or two.
    pub(crate) fn delays(&mut self, from: u64, to: u64) -> Vec<Time> {
        if self.is_cut(from, to) || self.random.chance(self.weather.lost) {
            return Vec::new();
        }
        let mut delays = vec![self.delay(from)];
        if self.random.chance(self.weather.doubled) {
            delays.push(self.delay(from));
        }
        delays
    }

    fn delay(&mut self, from: u64) -> Time {
        let mean = match self.random.chance(self.weather.late) {
            true => DELAY_LATE,
            false if self.slow.contains(&from) => DELAY_SLOW,
            false => self.weather.delay,
        };
        DELAY_MIN + self.random.with_mean(mean)
    }
}
