//! Intervals of costs and sizes, with saturating arithmetic.

use std::ops::{Add, Mul};

use crate::library::scaled;

/// The least and the most that an evaluation can cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CostEstimate {
    /// The lower bound.
    pub min: u64,
    /// The upper bound.
    pub max: u64,
}

pub(super) type Bounds = CostEstimate;

impl CostEstimate {
    pub(super) const UNKNOWN: Self = Self::up_to(u64::MAX);

    pub(super) const fn exactly(value: u64) -> Self {
        Self {
            min: value,
            max: value,
        }
    }

    pub(super) const fn up_to(max: u64) -> Self {
        Self { min: 0, max }
    }

    pub(super) fn union(self, other: Self) -> Self {
        Self {
            min: self.min.min(other.min),
            max: self.max.max(other.max),
        }
    }

    pub(super) fn map(self, function: impl Fn(u64) -> u64) -> Self {
        Self {
            min: function(self.min),
            max: function(self.max),
        }
    }

    pub(super) fn scaled(self, factor: f64) -> Self {
        self.map(|bound| scaled(bound, factor))
    }
}

impl Add for CostEstimate {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            min: self.min.saturating_add(other.min),
            max: self.max.saturating_add(other.max),
        }
    }
}

impl Add<u64> for CostEstimate {
    type Output = Self;

    fn add(self, fixed: u64) -> Self {
        self + Self::exactly(fixed)
    }
}

impl Mul for CostEstimate {
    type Output = Self;

    fn mul(self, other: Self) -> Self {
        Self {
            min: self.min.saturating_mul(other.min),
            max: self.max.saturating_mul(other.max),
        }
    }
}
