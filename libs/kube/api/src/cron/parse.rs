//! The parser of cron expressions. Its error texts are those of robfig/cron, which reach users through validation.

use jiff::SignedDuration;
use jiff::tz::TimeZone;

use super::{Fields, Times};
use crate::go::{self, AtoiError};

/// What is wrong with a schedule.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Problem {
    #[error("empty spec string")]
    Empty,
    /// robfig/cron panics, and Kubernetes reports the panic.
    #[error("invalid schedule format: runtime error: slice bounds out of range [:-1]")]
    OnlyZone,
    #[error("provided bad location {0}: unknown time zone {0}")]
    UnknownPrefix(String),
    #[error("unknown time zone {0}")]
    UnknownZone(String),
    #[error("failed to parse duration {0}: {1}")]
    Duration(String, String),
    #[error("unrecognized descriptor: {0}")]
    Descriptor(String),
    #[error("expected exactly 5 fields, found {0}: [{1}]")]
    Count(usize, String),
    #[error("{fault}: {item}")]
    Item { item: String, fault: Fault },
    #[error("failed to parse int from {0}: {1}")]
    Number(String, AtoiError),
}

/// What is wrong with an item of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Fault {
    #[error("too many hyphens")]
    Hyphens,
    #[error("too many slashes")]
    Slashes,
    #[error("negative number ({0}) not allowed")]
    Negative(i64),
    #[error("beginning of range ({0}) below minimum ({1})")]
    Below(u64, u64),
    #[error("end of range ({0}) above maximum ({1})")]
    Above(u64, u64),
    #[error("beginning of range ({0}) beyond end of range ({1})")]
    Reversed(u64, u64),
    #[error("step of range should be a positive number")]
    ZeroStep,
}

impl Fault {
    fn of(self, item: &str) -> Problem {
        let item = item.to_owned();
        Problem::Item { item, fault: self }
    }
}

const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];
const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// The values that one of the five columns accepts.
struct Column {
    min: u64,
    max: u64,
    /// Names for the values from `min` on.
    names: &'static [&'static str],
}

const MINUTE: Column = Column::new(0, 59, &[]);
const HOUR: Column = Column::new(0, 23, &[]);
const DAY: Column = Column::new(1, 31, &[]);
const MONTH: Column = Column::new(1, 12, &MONTHS);
const WEEKDAY: Column = Column::new(0, 6, &WEEKDAYS);

/// An item of a column without its step.
#[derive(Clone, Copy, PartialEq)]
enum Span {
    /// `*` or `?`.
    Any,
    /// `5`. With a step, it stands for the values from 5 on.
    One(u64),
    /// `5-7`.
    Between(u64, u64),
}

/// The values that a column selects.
#[derive(Default)]
struct Selection {
    bits: u64,
    /// Whether an item is `*` or `?`. With a step above 1, as in `*/2`, it counts as a restriction.
    has_wildcard: bool,
}

/// Parses a schedule, and its `TZ=` or `CRON_TZ=` prefix if it has one.
pub(super) fn schedule(text: &str) -> Result<(Option<TimeZone>, Times), Problem> {
    if text.is_empty() {
        return Err(Problem::Empty);
    }
    let Some(rest) = text.strip_prefix("TZ=").or(text.strip_prefix("CRON_TZ=")) else {
        return Ok((None, times(text)?));
    };
    let (name, rest) = rest.split_once(' ').ok_or(Problem::OnlyZone)?;
    let zone = time_zone(name).map_err(|_| Problem::UnknownPrefix(name.to_owned()))?;
    Ok((Some(zone), times(rest.trim())?))
}

/// Looks up a time zone as Go's `time.LoadLocation` does.
pub(crate) fn time_zone(name: &str) -> Result<TimeZone, Problem> {
    let zone = match name {
        "" | "UTC" => Some(TimeZone::UTC),
        "Local" => Some(TimeZone::system()),
        _ if name.starts_with(['/', '\\']) || name.contains("..") => None,
        // jiff ignores case, Go does not.
        _ => TimeZone::get(name)
            .ok()
            .filter(|zone| zone.iana_name() == Some(name)),
    };
    zone.ok_or_else(|| Problem::UnknownZone(name.to_owned()))
}

fn times(text: &str) -> Result<Times, Problem> {
    if let Some(every) = text.strip_prefix("@every ") {
        let nanoseconds = crate::wire::parse_duration(every)
            .map_err(|error| Problem::Duration(text.to_owned(), error.to_string()))?;
        let seconds = SignedDuration::from_nanos(nanoseconds).as_secs();
        return Ok(Times::Every(SignedDuration::from_secs(seconds.max(1))));
    }
    let text = match text {
        "@yearly" | "@annually" => "0 0 1 1 *",
        "@monthly" => "0 0 1 * *",
        "@weekly" => "0 0 * * 0",
        "@daily" | "@midnight" => "0 0 * * *",
        "@hourly" => "0 * * * *",
        _ if text.starts_with('@') => return Err(Problem::Descriptor(text.to_owned())),
        _ => text,
    };
    let all: Vec<&str> = text.split_whitespace().collect();
    let [minutes, hours, days, months, weekdays] = all[..] else {
        return Err(Problem::Count(all.len(), all.join(" ")));
    };
    let (minutes, hours) = (MINUTE.parse(minutes)?, HOUR.parse(hours)?);
    let (days, months, weekdays) = (
        DAY.parse(days)?,
        MONTH.parse(months)?,
        WEEKDAY.parse(weekdays)?,
    );
    Ok(Times::At(Fields {
        minutes: minutes.bits,
        hours: hours.bits,
        days: days.bits,
        months: months.bits,
        weekdays: weekdays.bits,
        needs_both: days.has_wildcard || weekdays.has_wildcard,
    }))
}

impl Column {
    const fn new(min: u64, max: u64, names: &'static [&'static str]) -> Self {
        Self { min, max, names }
    }

    /// Parses a list of items such as `1,5-7,*/10`.
    fn parse(&self, text: &str) -> Result<Selection, Problem> {
        let mut selection = Selection::default();
        for item in text.split(',').filter(|item| !item.is_empty()) {
            let (span, step) = self.syntax(item)?;
            selection.bits |= self.bits(span, step).map_err(|fault| fault.of(item))?;
            selection.has_wildcard |= span == Span::Any && matches!(step, None | Some(1));
        }
        Ok(selection)
    }

    /// Splits an item into its span and its step.
    fn syntax(&self, item: &str) -> Result<(Span, Option<u64>), Problem> {
        let (span, step) = item
            .split_once('/')
            .map_or((item, None), |(span, step)| (span, Some(step)));
        let span = match Vec::from_iter(span.split('-'))[..] {
            ["*" | "?", ..] => Span::Any,
            [only] => Span::One(self.value(only)?),
            [first, last] => Span::Between(self.value(first)?, self.value(last)?),
            _ => {
                self.value(span.split('-').next().unwrap_or_default())?;
                return Err(Fault::Hyphens.of(item));
            }
        };
        match step {
            Some(step) if step.contains('/') => Err(Fault::Slashes.of(item)),
            _ => Ok((span, step.map(number).transpose()?)),
        }
    }

    /// Returns the set of the values that an item selects.
    fn bits(&self, span: Span, step: Option<u64>) -> Result<u64, Fault> {
        let Self { min, max, .. } = *self;
        let (start, end) = match (span, step) {
            (Span::Any, _) => (min, max),
            (Span::One(only), None) => (only, only),
            (Span::One(start), Some(_)) => (start, max),
            (Span::Between(start, end), _) => (start, end),
        };
        match step.unwrap_or(1) {
            _ if start < min => Err(Fault::Below(start, min)),
            _ if end > max => Err(Fault::Above(end, max)),
            _ if start > end => Err(Fault::Reversed(start, end)),
            0 => Err(Fault::ZeroStep),
            step => Ok((start..=end)
                .filter(|value| (value - start) % step == 0)
                .map(|value| 1 << value)
                .sum()),
        }
    }

    fn value(&self, text: &str) -> Result<u64, Problem> {
        let lower = text.to_lowercase();
        let named = (self.min..)
            .zip(self.names)
            .find(|(_, name)| **name == lower);
        named.map_or_else(|| number(text), |(value, _)| Ok(value))
    }
}

fn number(text: &str) -> Result<u64, Problem> {
    let found = go::atoi(text).map_err(|error| Problem::Number(text.to_owned(), error))?;
    u64::try_from(found).map_err(|_| Fault::Negative(found).of(text))
}
