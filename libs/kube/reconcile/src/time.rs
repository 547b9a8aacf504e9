//! Saturating arithmetic on timestamps.
//!
//! jiff's operators panic on overflow, and objects can hold any date and any number of seconds. Use these
//! functions wherever an operand comes from an object.

use jiff::{SignedDuration, Timestamp};

/// `time + duration`, limited to the range of [`Timestamp`].
#[must_use]
pub fn add(time: Timestamp, duration: SignedDuration) -> Timestamp {
    // No longer duration has a result in range.
    let longest = Timestamp::MIN.duration_until(Timestamp::MAX);
    let duration = duration.clamp(-longest, longest);
    let limit = if duration.is_negative() {
        Timestamp::MIN
    } else {
        Timestamp::MAX
    };
    time.checked_add(duration).unwrap_or(limit)
}

/// `time - duration`, limited to the range of [`Timestamp`].
#[must_use]
pub fn sub(time: Timestamp, duration: SignedDuration) -> Timestamp {
    add(time, duration.checked_neg().unwrap_or(SignedDuration::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_out_of_range_saturate() {
        let (epoch, seconds) = (Timestamp::UNIX_EPOCH, SignedDuration::from_secs);
        assert_eq!(add(epoch, seconds(7)).as_second(), 7);
        assert_eq!(sub(epoch, seconds(7)).as_second(), -7);
        assert_eq!(add(Timestamp::MAX, seconds(1)), Timestamp::MAX);
        assert_eq!(add(epoch, seconds(i64::MAX)), Timestamp::MAX);
        assert_eq!(add(epoch, seconds(i64::MIN)), Timestamp::MIN);
        assert_eq!(sub(epoch, seconds(i64::MAX)), Timestamp::MIN);
        assert_eq!(sub(epoch, seconds(i64::MIN)), Timestamp::MAX);
    }
}
