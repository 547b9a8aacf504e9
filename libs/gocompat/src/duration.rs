//! Go durations such as `300ms` or `1h15m30.5s`: `time.ParseDuration` and `Duration.String`.
//!
//! As in Go, a duration is a signed 64-bit count of nanoseconds.

#[cfg(test)]
mod tests;

use std::time::Duration;

use crate::quote::quote_time as quote;

/// A text that is no duration. It displays as Go's message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// It is malformed, or out of range.
    #[error("time: invalid duration {}", quote(.0))]
    Invalid(String),
    /// A number in it has no unit.
    #[error("time: missing unit in duration {}", quote(.0))]
    MissingUnit(String),
    /// This unit in that text is unknown.
    #[error("time: unknown unit {} in duration {}", quote(.0), quote(.1))]
    UnknownUnit(String, String),
    /// It is negative where it must not be.
    #[error("duration {} is negative", quote(.0))]
    Negative(String),
}

/// Parses a duration such as `1h30m`, `-1.5s` or `0` into nanoseconds.
///
/// # Errors
/// Returns Go's message, for example `time: missing unit in duration "5"`.
pub fn parse(text: &str) -> Result<i64, Error> {
    let invalid = || Error::Invalid(text.to_owned());
    let (negative, mut rest) = match text.as_bytes().first() {
        Some(b'-') => (true, &text[1..]),
        Some(b'+') => (false, &text[1..]),
        _ => (false, text),
    };
    if rest == "0" {
        return Ok(0);
    }
    if rest.is_empty() {
        return Err(invalid());
    }
    // The most negative duration has no positive counterpart, so the sum is unsigned.
    let limit = 1_u64 << 63;
    let mut sum: u64 = 0;
    while !rest.is_empty() {
        let whole_len = digits(rest);
        let (whole, after) = rest.split_at(whole_len);
        let (fraction, after) = match after.strip_prefix('.') {
            Some(after) => after.split_at(digits(after)),
            None => ("", after),
        };
        if whole.is_empty() && fraction.is_empty() {
            return Err(invalid());
        }
        let unit_len = after
            .bytes()
            .take_while(|byte| *byte != b'.' && !byte.is_ascii_digit())
            .count();
        let (unit, next) = after.split_at(unit_len);
        if unit.is_empty() {
            return Err(Error::MissingUnit(text.to_owned()));
        }
        let nanos: u64 = match unit {
            "ns" => 1,
            "us" | "µs" | "μs" => 1000,
            "ms" => 1_000_000,
            "s" => 1_000_000_000,
            "m" => 60_000_000_000,
            "h" => 3_600_000_000_000,
            _ => return Err(Error::UnknownUnit(unit.to_owned(), text.to_owned())),
        };
        let value = if whole.is_empty() {
            Some(0)
        } else {
            whole.parse::<u64>().ok()
        };
        sum = value
            .filter(|value| *value <= limit)
            .and_then(|value| value.checked_mul(nanos))
            .filter(|value| *value <= limit)
            .and_then(|value| value.checked_add(part(fraction, nanos)))
            .and_then(|value| sum.checked_add(value))
            .filter(|sum| *sum <= limit)
            .ok_or_else(invalid)?;
        rest = next;
    }
    if negative {
        return Ok(0_i64.wrapping_sub_unsigned(sum));
    }
    i64::try_from(sum).map_err(|_| invalid())
}

/// Parses a duration that must not be negative, such as a timeout or an interval.
///
/// # Errors
/// Returns the error of [`parse`], or says that the duration is negative.
pub fn parse_non_negative(text: &str) -> Result<Duration, Error> {
    u64::try_from(parse(text)?)
        .map(Duration::from_nanos)
        .map_err(|_| Error::Negative(text.to_owned()))
}

fn digits(text: &str) -> usize {
    text.bytes().take_while(u8::is_ascii_digit).count()
}

/// Converts the decimal places of a unit of `nanos` nanoseconds to nanoseconds, rounding down.
fn part(fraction: &str, nanos: u64) -> u64 {
    let mut value: u128 = 0;
    let mut scale: u128 = 1;
    for digit in fraction.bytes().take(18) {
        value = value * 10 + u128::from(digit - b'0');
        scale *= 10;
    }
    u64::try_from(value * u128::from(nanos) / scale).unwrap_or(0)
}

/// Formats nanoseconds as `Duration.String` does: `0s`, `1.5ms`, `1h0m5.5s`.
#[must_use]
pub fn format(nanos: i64) -> String {
    let sign = if nanos < 0 { "-" } else { "" };
    let all = nanos.unsigned_abs();
    if all == 0 {
        return "0s".into();
    }
    if all < 1_000_000_000 {
        let (unit, name) = match all {
            ..1000 => (1, "ns"),
            1000..1_000_000 => (1000, "µs"),
            _ => (1_000_000, "ms"),
        };
        return format!("{sign}{}{name}", decimal(all, unit));
    }
    let minutes = all / 60_000_000_000;
    let seconds = decimal(all % 60_000_000_000, 1_000_000_000);
    match (minutes / 60, minutes % 60) {
        (0, 0) => format!("{sign}{seconds}s"),
        (0, minutes) => format!("{sign}{minutes}m{seconds}s"),
        (hours, minutes) => format!("{sign}{hours}h{minutes}m{seconds}s"),
    }
}

/// Formats `nanos / unit` as a decimal number without trailing zeros.
fn decimal(nanos: u64, unit: u64) -> String {
    let rest = nanos % unit;
    if rest == 0 {
        return (nanos / unit).to_string();
    }
    let width = unit.ilog10() as usize;
    let fraction = format!("{rest:0width$}");
    format!("{}.{}", nanos / unit, fraction.trim_end_matches('0'))
}
