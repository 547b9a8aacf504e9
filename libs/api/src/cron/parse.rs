//! The parser of cron expressions. Its error texts are those of robfig/cron, which reach users through validation.

use jiff::SignedDuration;
use jiff::tz::TimeZone;

use super::{Fields, Times};

const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];
const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// The values that a field accepts.
struct Bounds {
    min: u64,
    max: u64,
    /// Names for the values from `min` on.
    names: &'static [&'static str],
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
    let has_wildcard = |field: &str| field.split(',').any(is_wildcard);
    Ok(Times::At(Fields {
        minutes: field(minutes, 0, 59, &[])?,
        hours: field(hours, 0, 23, &[])?,
        days: field(days, 1, 31, &[])?,
        months: field(months, 1, 12, &MONTHS)?,
        weekdays: field(weekdays, 0, 6, &WEEKDAYS)?,
        needs_both: has_wildcard(days) || has_wildcard(weekdays),
    }))
}

/// Whether an item of a field is `*` or `?`. With a step above 1, as in `*/2`, it counts as a restriction.
fn is_wildcard(part: &str) -> bool {
    let (span, step) = part.split_once('/').unwrap_or((part, "1"));
    span.starts_with(['*', '?']) && number(step) == Ok(1)
}

/// Parses a field such as `1,5-7,*/10` into a bit set.
fn field(text: &str, min: u64, max: u64, names: &'static [&'static str]) -> Result<u64, String> {
    let bounds = Bounds { min, max, names };
    text.split(',')
        .filter(|part| !part.is_empty())
        .try_fold(0, |set, part| Ok(set | range(part, &bounds)?))
}

/// Parses one item of a field, such as `5-7` or `*/10`, into a bit set.
fn range(part: &str, bounds: &Bounds) -> Result<u64, String> {
    let mut slashes = part.split('/');
    let span = slashes.next().unwrap_or_default();
    let (step, more) = (slashes.next(), slashes.next());
    let mut hyphens = span.split('-');
    let first = hyphens.next().unwrap_or_default();
    let (last, rest) = (hyphens.next(), hyphens.next());
    let (start, mut end) = if matches!(first, "*" | "?") {
        (bounds.min, bounds.max)
    } else {
        let start = number_or_name(first, bounds)?;
        let end = match (last, rest) {
            (None, _) => start,
            (Some(last), None) => number_or_name(last, bounds)?,
            (Some(_), Some(_)) => return Err(format!("too many hyphens: {part}")),
        };
        (start, end)
    };
    if more.is_some() {
        return Err(format!("too many slashes: {part}"));
    }
    let step = match step {
        None => 1,
        Some(step) => {
            let step = number(step)?;
            if last.is_none() {
                end = bounds.max;
            }
            step
        }
    };
    let (min, max) = (bounds.min, bounds.max);
    if start < min {
        return Err(format!(
            "beginning of range ({start}) below minimum ({min}): {part}"
        ));
    }
    if end > max {
        return Err(format!(
            "end of range ({end}) above maximum ({max}): {part}"
        ));
    }
    if start > end {
        return Err(format!(
            "beginning of range ({start}) beyond end of range ({end}): {part}"
        ));
    }
    if step == 0 {
        return Err(format!("step of range should be a positive number: {part}"));
    }
    let step = usize::try_from(step).unwrap_or(usize::MAX);
    Ok((start..=end)
        .step_by(step)
        .fold(0, |set, number| set | 1 << number))
}

fn number_or_name(text: &str, bounds: &Bounds) -> Result<u64, String> {
    let lower = text.to_lowercase();
    match bounds.names.iter().position(|name| *name == lower) {
        Some(at) => Ok(bounds.min + at as u64),
        None => number(text),
    }
}

fn number(text: &str) -> Result<u64, String> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let is_number = !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit());
    let error = |why: &str| {
        let quoted = crate::status::text::quote(text);
        format!("failed to parse int from {text}: strconv.Atoi: parsing {quoted}: {why}")
    };
    if !is_number {
        return Err(error("invalid syntax"));
    }
    let found: i64 = text.parse().map_err(|_| error("value out of range"))?;
    u64::try_from(found).map_err(|_| format!("negative number ({found}) not allowed: {text}"))
}
