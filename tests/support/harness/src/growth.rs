//! Tells whether the use of a resource levels off, from its samples in three consecutive periods.
//!
//! Only the floor of a period counts, which is its lowest sample. Whatever is given back within a period leaves the
//! floor alone, however high it peaks, while a leak lifts every sample. So a period must be longer than the slowest
//! cycle of the resource, and growth that begins in the last period is not seen.

#[cfg(test)]
mod tests;

/// A single rise at the end may be this many tolerances, as when a server becomes a leader.
const STEP_TOLERANCES: u64 = 4;

/// The lowest sample of each period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Floors {
    first: u64,
    second: u64,
    third: u64,
}

impl Floors {
    /// Returns `None` unless there are three periods, each with a sample.
    #[must_use]
    pub fn of(periods: &[Vec<u64>]) -> Option<Self> {
        let [first, second, third] = periods else {
            return None;
        };
        Some(Self {
            first: *first.iter().min()?,
            second: *second.iter().min()?,
            third: *third.iter().min()?,
        })
    }

    /// Whether the floor rose twice by more than `tolerance`, or ended far above both earlier ones.
    #[must_use]
    pub fn is_growing(&self, tolerance: u64) -> bool {
        let early_rise = self.second.saturating_sub(self.first);
        let late_rise = self.third.saturating_sub(self.first.max(self.second));
        early_rise.min(late_rise) > tolerance || late_rise > STEP_TOLERANCES * tolerance
    }
}
