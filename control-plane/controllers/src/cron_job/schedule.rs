//! The times of cron: minute, hour, day of the month, month, day of the week, in a time zone.
//!
//! The rules are those of the library that upstream uses (robfig's `cron`): if both kinds of days are given, one
//! of them is enough. A time that a zone leaps over does not come.

#[cfg(test)]
mod tests;

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan};

const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];
const DAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
/// Days that are searched for the next time; a 29th of February may be eight years away.
const SEARCHED: i32 = 366 * 8 + 1;

/// A schedule.
#[derive(Clone, Debug)]
pub struct Schedule {
    zone: TimeZone,
    times: Times,
}

#[derive(Clone, Debug)]
enum Times {
    Every(SignedDuration),
    At(Fields),
}

/// Sets of numbers, one bit for each.
#[derive(Clone, Copy, Debug)]
struct Fields {
    minutes: u64,
    hours: u64,
    days: u64,
    months: u64,
    weekdays: u64,
    /// Whether a day has to be in both sets of days, as one of them has all.
    needs_both: bool,
}

impl Schedule {
    /// Reads `0 */2 * * mon-fri`, `@daily`, `@every 1h30m`; `TZ=…` before it wins over `zone`.
    ///
    /// # Errors
    ///
    /// What is wrong with it; the server has told users in more words.
    pub fn parse(text: &str, zone: Option<&str>) -> Result<Self, String> {
        let (zone, text) = match text
            .strip_prefix("CRON_")
            .unwrap_or(text)
            .strip_prefix("TZ=")
        {
            Some(rest) => {
                let (zone, text) = rest.split_once(' ').ok_or("there is only a time zone")?;
                (Some(zone), text)
            }
            None => (zone, text),
        };
        let zone = match zone.filter(|zone| !zone.is_empty()) {
            None => TimeZone::system(),
            Some(name) => TimeZone::get(name).map_err(|_| format!("unknown time zone {name}"))?,
        };
        let text = match text.trim() {
            "@yearly" | "@annually" => "0 0 1 1 *",
            "@monthly" => "0 0 1 * *",
            "@weekly" => "0 0 * * 0",
            "@daily" | "@midnight" => "0 0 * * *",
            "@hourly" => "0 * * * *",
            other => other,
        };
        let times = match text.strip_prefix("@every ") {
            Some(duration) => Times::Every(every(duration)?),
            None => Times::At(fields(text)?),
        };
        Ok(Self { zone, times })
    }

    /// The first time after this one.
    #[must_use]
    pub fn after(&self, time: Timestamp) -> Option<Timestamp> {
        let fields = match &self.times {
            Times::Every(duration) => {
                let next = time.checked_add(*duration).ok()?;
                return Timestamp::from_second(next.as_second()).ok();
            }
            Times::At(fields) => fields,
        };
        let now = self.zone.to_datetime(time);
        let mut date = now.date();
        for _ in 0..SEARCHED {
            if fields.has_day(date) {
                for (hour, minute) in fields.times() {
                    let at = DateTime::from_parts(date, Time::constant(hour, minute, 0, 0));
                    if at.date() == now.date() && at <= now {
                        continue;
                    }
                    let found = self.zone.to_timestamp(at).ok()?;
                    // What the zone leaps over would be told as another time.
                    if found > time && self.zone.to_datetime(found) == at {
                        return Some(found);
                    }
                }
            }
            date = date.checked_add(1.day()).ok()?;
        }
        None
    }

    /// A time as people in its zone write it, to the second.
    #[must_use]
    pub fn show(&self, time: Timestamp) -> String {
        let time = time.to_zoned(self.zone.clone());
        if time.offset().is_zero() {
            return time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
        }
        time.strftime("%Y-%m-%dT%H:%M:%S%:z").to_string()
    }
}

fn has(set: u64, number: i8) -> bool {
    u32::try_from(number).is_ok_and(|number| set >> number & 1 == 1)
}

impl Fields {
    fn has_day(&self, date: Date) -> bool {
        let day = has(self.days, date.day());
        let weekday = has(self.weekdays, date.weekday().to_sunday_zero_offset());
        let is_it = if self.needs_both {
            day && weekday
        } else {
            day || weekday
        };
        is_it && has(self.months, date.month())
    }

    fn times(&self) -> impl Iterator<Item = (i8, i8)> {
        let (hours, minutes) = (self.hours, self.minutes);
        let hours = (0..24).filter(move |hour| has(hours, *hour));
        hours.flat_map(move |hour| {
            let minutes = (0..60).filter(move |minute| has(minutes, *minute));
            minutes.map(move |minute| (hour, minute))
        })
    }
}

fn fields(text: &str) -> Result<Fields, String> {
    let all: Vec<&str> = text.split_whitespace().collect();
    let [minutes, hours, days, months, weekdays] = all[..] else {
        return Err(format!(
            "expected exactly 5 fields, found {}: {all:?}",
            all.len()
        ));
    };
    let is_all = |field: &str| field.split(',').any(|part| part.starts_with(['*', '?']));
    Ok(Fields {
        minutes: field(minutes, 0, 59, &[])?,
        hours: field(hours, 0, 23, &[])?,
        days: field(days, 1, 31, &[])?,
        months: field(months, 1, 12, &MONTHS)?,
        weekdays: field(weekdays, 0, 6, &DAYS)?,
        needs_both: is_all(days) || is_all(weekdays),
    })
}

/// The set of a field such as `1,5-7,*/10`.
fn field(text: &str, least: u32, most: u32, names: &[&str]) -> Result<u64, String> {
    let number = |text: &str| -> Result<u32, String> {
        let lower = text.to_lowercase();
        match names.iter().position(|name| *name == lower) {
            Some(at) => Ok(least + u32::try_from(at).unwrap_or_default()),
            None => text
                .parse()
                .map_err(|_| format!("failed to parse int from {text}")),
        }
    };
    let mut set = 0;
    for part in text.split(',').filter(|part| !part.is_empty()) {
        let (span, step) = part
            .split_once('/')
            .map_or((part, None), |(a, b)| (a, Some(b)));
        let (first, last) = match span.split_once('-') {
            _ if matches!(span, "*" | "?") => (least, most),
            Some((first, last)) => (number(first)?, number(last)?),
            None if step.is_some() => (number(span)?, most),
            None => (number(span)?, number(span)?),
        };
        let step = step.map_or(Ok(1), &number)?;
        if first < least || last > most || first > last || step == 0 {
            return Err(format!("there is no such range: {part}"));
        }
        let step = usize::try_from(step).unwrap_or(1);
        set |= (first..=last)
            .step_by(step)
            .fold(0, |set, number| set | 1 << number);
    }
    Ok(set)
}

/// A duration such as `1h30m`, not shorter than a second.
fn every(text: &str) -> Result<SignedDuration, String> {
    let nanoseconds = api::wire::parse_duration(text.trim())?;
    let seconds = SignedDuration::from_nanos(nanoseconds).as_secs();
    Ok(SignedDuration::from_secs(seconds.max(1)))
}
