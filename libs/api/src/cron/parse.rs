//! The parser of cron expressions. Its error texts are those of robfig/cron, which reach users through validation.

use jiff::SignedDuration;
use jiff::tz::TimeZone;

use super::{Fields, Times};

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
pub(super) fn schedule(text: &str) -> Result<(Option<TimeZone>, Times), String> {
    if text.is_empty() {
        return Err("empty spec string".to_owned());
    }
    let Some(rest) = text.strip_prefix("TZ=").or(text.strip_prefix("CRON_TZ=")) else {
        return Ok((None, times(text)?));
    };
    let Some((name, rest)) = rest.split_once(' ') else {
        // robfig/cron panics here, and Kubernetes reports the panic.
        let panic = "runtime error: slice bounds out of range [:-1]";
        return Err(format!("invalid schedule format: {panic}"));
    };
    let zone = time_zone(name).map_err(|error| format!("provided bad location {name}: {error}"))?;
    Ok((Some(zone), times(rest.trim())?))
}

/// Looks up a time zone as Go's `time.LoadLocation` does.
pub(crate) fn time_zone(name: &str) -> Result<TimeZone, String> {
    let zone = match name {
        "" | "UTC" => Some(TimeZone::UTC),
        "Local" => Some(TimeZone::system()),
        _ if name.starts_with(['/', '\\']) || name.contains("..") => None,
        // jiff ignores case, Go does not.
        _ => TimeZone::get(name)
            .ok()
            .filter(|zone| zone.iana_name() == Some(name)),
    };
    zone.ok_or_else(|| format!("unknown time zone {name}"))
}

fn times(text: &str) -> Result<Times, String> {
    if let Some(every) = text.strip_prefix("@every ") {
        let nanoseconds = crate::wire::parse_duration(every)
            .map_err(|error| format!("failed to parse duration {text}: {error}"))?;
        let seconds = SignedDuration::from_nanos(nanoseconds).as_secs();
        return Ok(Times::Every(SignedDuration::from_secs(seconds.max(1))));
    }
    let text = match text {
        "@yearly" | "@annually" => "0 0 1 1 *",
        "@monthly" => "0 0 1 * *",
        "@weekly" => "0 0 * * 0",
        "@daily" | "@midnight" => "0 0 * * *",
        "@hourly" => "0 * * * *",
        _ if text.starts_with('@') => return Err(format!("unrecognized descriptor: {text}")),
        _ => text,
    };
    let all: Vec<&str> = text.split_whitespace().collect();
    let [minutes, hours, days, months, weekdays] = all[..] else {
        return Err(format!(
            "expected exactly 5 fields, found {}: [{}]",
            all.len(),
            all.join(" ")
        ));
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
    fn parse(&self, text: &str) -> Result<Selection, String> {
        let mut selection = Selection::default();
        for item in text.split(',').filter(|item| !item.is_empty()) {
            let (span, step) = self.syntax(item)?;
            selection.bits |= self
                .bits(span, step)
                .map_err(|fault| format!("{fault}: {item}"))?;
            selection.has_wildcard |= span == Span::Any && matches!(step, None | Some(1));
        }
        Ok(selection)
    }

    /// Splits an item into its span and its step.
    fn syntax(&self, item: &str) -> Result<(Span, Option<u64>), String> {
        let (span, step) = item
            .split_once('/')
            .map_or((item, None), |(span, step)| (span, Some(step)));
        let span = match Vec::from_iter(span.split('-'))[..] {
            ["*" | "?", ..] => Span::Any,
            [only] => Span::One(self.value(only)?),
            [first, last] => Span::Between(self.value(first)?, self.value(last)?),
            _ => {
                self.value(span.split('-').next().unwrap_or_default())?;
                return Err(format!("too many hyphens: {item}"));
            }
        };
        match step {
            Some(step) if step.contains('/') => Err(format!("too many slashes: {item}")),
            _ => Ok((span, step.map(number).transpose()?)),
        }
    }

    /// Returns the set of the values that an item selects.
    fn bits(&self, span: Span, step: Option<u64>) -> Result<u64, String> {
        let Self { min, max, .. } = *self;
        let (start, end) = match (span, step) {
            (Span::Any, _) => (min, max),
            (Span::One(only), None) => (only, only),
            (Span::One(start), Some(_)) => (start, max),
            (Span::Between(start, end), _) => (start, end),
        };
        match step.unwrap_or(1) {
            _ if start < min => Err(format!(
                "beginning of range ({start}) below minimum ({min})"
            )),
            _ if end > max => Err(format!("end of range ({end}) above maximum ({max})")),
            _ if start > end => Err(format!(
                "beginning of range ({start}) beyond end of range ({end})"
            )),
            0 => Err("step of range should be a positive number".to_owned()),
            step => Ok((start..=end)
                .filter(|value| (value - start) % step == 0)
                .map(|value| 1 << value)
                .sum()),
        }
    }

    fn value(&self, text: &str) -> Result<u64, String> {
        let lower = text.to_lowercase();
        let named = (self.min..)
            .zip(self.names)
            .find(|(_, name)| **name == lower);
        named.map_or_else(|| number(text), |(value, _)| Ok(value))
    }
}

fn number(text: &str) -> Result<u64, String> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let is_number = !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit());
    let error = |reason: &str| {
        let quoted = crate::status::text::quote(text);
        format!("failed to parse int from {text}: strconv.Atoi: parsing {quoted}: {reason}")
    };
    if !is_number {
        return Err(error("invalid syntax"));
    }
    let found: i64 = text.parse().map_err(|_| error("value out of range"))?;
    u64::try_from(found).map_err(|_| format!("negative number ({found}) not allowed: {text}"))
}
