//! Timestamps and durations.
//!
//! CEL's timestamps end with the last second of the year 9999, a day after those of `jiff`. Calendar arithmetic
//! therefore shifts dates by whole 400-year cycles, after which the Gregorian calendar repeats, weekdays included.

use std::fmt;

use jiff::civil::{Date, DateTime};
use jiff::tz::{Offset, TimeZone};

use crate::error::{Error, Result, error, fail};

pub(crate) const NANOS_PER_SECOND: i64 = 1_000_000_000;
const CYCLE_SECONDS: i64 = 146_097 * 86_400;
/// 0001-01-01T00:00:00Z and 9999-12-31T23:59:59Z.
const SECONDS: std::ops::RangeInclusive<i64> = -62_135_596_800..=253_402_300_799;

/// An instant, and the UTC offset with which it is printed.
#[derive(Clone, Copy, Debug)]
pub struct Timestamp {
    seconds: i64,
    nanos: u32,
    offset: i32,
}

impl Timestamp {
    pub(crate) const EPOCH: Self = Self {
        seconds: 0,
        nanos: 0,
        offset: 0,
    };

    /// Nanoseconds since 1970.
    pub(crate) fn unix_nanos(self) -> i128 {
        i128::from(self.seconds) * i128::from(NANOS_PER_SECOND) + i128::from(self.nanos)
    }

    pub(crate) fn unix_seconds(self) -> i64 {
        self.seconds
    }

    /// Whether this is the first instant, Go's zero time.
    pub(crate) fn is_zero(self) -> bool {
        self.seconds == *SECONDS.start() && self.nanos == 0
    }

    /// A later or earlier instant; `None` outside the years 1 to 9999.
    pub(crate) fn plus(self, nanos: i128) -> Option<Self> {
        let total = self.unix_nanos() + nanos;
        let seconds = i64::try_from(total.div_euclid(NANOS_PER_SECOND.into())).ok()?;
        let nanos = total.rem_euclid(NANOS_PER_SECOND.into()) as u32;
        SECONDS.contains(&seconds).then_some(Self {
            seconds,
            nanos,
            ..self
        })
    }

    /// The year, and a date and time that are right in all but the year, at an offset from UTC.
    pub(crate) fn civil(self, offset: i64) -> (i64, DateTime) {
        let local = self.seconds.saturating_add(offset);
        let shifted = jiff::Timestamp::new(local.rem_euclid(CYCLE_SECONDS), self.nanos as i32)
            .unwrap_or_default();
        let civil = Offset::UTC.to_datetime(shifted);
        (
            i64::from(civil.year()) + 400 * local.div_euclid(CYCLE_SECONDS),
            civil,
        )
    }

    /// The UTC offset in seconds at this instant, of an IANA time zone or of `+hh:mm`.
    pub(crate) fn offset_in(self, zone: &str) -> Result<i64> {
        if let Some((hours, minutes)) = zone.split_once(':') {
            let (hours, minutes) = (atoi(hours)?, atoi(minutes)?);
            let minutes = if zone.starts_with('-') {
                minutes.wrapping_neg()
            } else {
                minutes
            };
            return Ok(hours
                .wrapping_mul(60)
                .wrapping_add(minutes)
                .wrapping_mul(60));
        }
        if matches!(zone, "" | "UTC" | "Local") {
            return Ok(0);
        }
        if zone.contains("..") || zone.starts_with(['/', '\\']) {
            return fail!("time: invalid location name");
        }
        // The lookup ignores case, which Go's does not.
        let found = TimeZone::get(zone)
            .ok()
            .filter(|found| found.iana_name() == Some(zone));
        let found = found.ok_or_else(|| error!("unknown time zone {zone}"))?;
        let instant = jiff::Timestamp::from_second(self.seconds).unwrap_or(jiff::Timestamp::MAX);
        Ok(found.to_offset(instant).seconds().into())
    }

    /// RFC 3339 as Go reads it: the hour may have one digit, and the fraction may follow a comma.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (local, offset) = match text.strip_suffix('Z') {
            Some(local) => (local, 0),
            None => {
                let (local, zone) = text.split_at_checked(text.len().checked_sub(6)?)?;
                let (hours, minutes) = zone.strip_prefix(['+', '-'])?.split_once(':')?;
                let offset = number(hours, 2, 24)? * 3600 + number(minutes, 2, 60)? * 60;
                (
                    local,
                    if zone.starts_with('-') {
                        -offset
                    } else {
                        offset
                    },
                )
            }
        };
        let local = Self::parse_local(local)?;
        Some(Self {
            seconds: local.seconds - i64::from(offset),
            offset,
            ..local
        })
    }

    /// A date and time without an offset, taken as UTC.
    pub(crate) fn parse_local(text: &str) -> Option<Self> {
        let (date, time) = text.split_once('T')?;
        let (clock, fraction) = time.split_once(['.', ',']).unwrap_or((time, "0"));
        let (hour, rest) = clock.split_once(':')?;
        let (minute, second) = rest.split_once(':')?;
        let hour = number(hour, 2, 23).or(number(hour, 1, 9))?;
        let seconds = hour * 3600 + number(minute, 2, 59)? * 60 + number(second, 2, 59)?;
        if fraction.is_empty() || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let digits = fraction.bytes().chain(std::iter::repeat(b'0')).take(9);
        let nanos = digits.fold(0, |nanos, digit| nanos * 10 + u32::from(digit - b'0'));
        Some(Self {
            seconds: Self::parse_date(date)?.seconds + i64::from(seconds),
            nanos,
            offset: 0,
        })
    }

    /// The start of a day in UTC, from `2006-01-02`.
    pub(crate) fn parse_date(text: &str) -> Option<Self> {
        let (year, rest) = text.split_once('-')?;
        let (month, day) = rest.split_once('-')?;
        let date = Date::new(
            number(year, 4, 9999)? as i16,
            number(month, 2, 12)? as i8,
            number(day, 2, 31)? as i8,
        );
        let seconds = date
            .ok()?
            .duration_since(Date::constant(1970, 1, 1))
            .as_secs();
        Some(Self {
            seconds,
            ..Self::EPOCH
        })
    }
}

/// RFC 3339 with as many fractional digits as needed.
impl fmt::Display for Timestamp {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (year, civil) = self.civil(self.offset.into());
        write!(out, "{year:04}-{}", civil.strftime("%m-%dT%H:%M:%S"))?;
        if self.nanos > 0 {
            write!(
                out,
                ".{}",
                format!("{:09}", self.nanos).trim_end_matches('0')
            )?;
        }
        let minutes = self.offset.abs() / 60;
        match self.offset {
            0 => out.write_str("Z"),
            offset => write!(
                out,
                "{}{:02}:{:02}",
                if offset < 0 { '-' } else { '+' },
                minutes / 60,
                minutes % 60
            ),
        }
    }
}

/// A duration in a unit of so many nanoseconds, rounded as in Go: whole units and the rest are converted separately.
pub(crate) fn duration_in(nanos: i64, unit: i64) -> f64 {
    (nanos / unit) as f64 + (nanos % unit) as f64 / unit as f64
}

/// A value of the OpenAPI format `duration`: Go's syntax, or whole numbers with units such as `3 days 2h`.
pub(crate) fn parse_openapi_duration(text: &str) -> Option<i64> {
    const UNITS: [(&[&str], &str, i64); 8] = [
        (&["ns"], "nano", 1),
        (&["us", "µs"], "micro", 1_000),
        (&["ms"], "milli", 1_000_000),
        (&["s"], "sec", NANOS_PER_SECOND),
        (&["m"], "min", 60 * NANOS_PER_SECOND),
        (&["h", "hr"], "hour", 3_600 * NANOS_PER_SECOND),
        (&["d"], "day", 86_400 * NANOS_PER_SECOND),
        (&["w", "wk"], "week", 604_800 * NANOS_PER_SECOND),
    ];
    if let Ok(nanos) = gocompat::duration::parse(text) {
        return Some(nanos);
    }
    let mut total = None;
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (count, tail) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit())?);
        let (count, tail) = (count.parse::<i64>().ok()?, tail.trim_start());
        rest = tail.trim_start_matches(|c: char| c.is_ascii_alphabetic() || c == 'µ');
        let word = tail[..tail.len() - rest.len()].to_lowercase();
        if let Some((.., unit)) = UNITS
            .iter()
            .find(|(short, long, _)| short.contains(&&*word) || word.starts_with(long))
        {
            total = Some(count.wrapping_mul(*unit).wrapping_add(total.unwrap_or(0)));
        }
        rest = rest.trim_start();
    }
    total
}

/// Go's `strconv.Atoi`.
pub(crate) fn atoi(text: &str) -> Result<i64> {
    gocompat::strconv::parse_int(text.as_bytes(), 10)
        .map_err(|cause| Error::new(cause.to_string().replacen("ParseInt", "Atoi", 1)))
}

/// A number of exactly so many digits, up to a maximum.
fn number(text: &str, digits: usize, max: i32) -> Option<i32> {
    let well_formed = text.len() == digits && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse()
        .ok()
        .filter(|number| well_formed && *number <= max)
}
