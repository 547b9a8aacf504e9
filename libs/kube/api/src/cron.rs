//! Cron schedules of CronJobs: parsing, and finding the next scheduled time.
//!
//! The syntax is that of robfig/cron, which Kubernetes uses: minute, hour, day of the month, month and day of the
//! week, or a descriptor such as `@daily`. If both day fields are restricted, a day has to match only one of them.
//! A time that daylight saving skips is never scheduled.

mod parse;
#[cfg(test)]
mod tests;

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan};

use parse::Problem;
pub(crate) use parse::time_zone;

/// How many days are searched for the next time; February 29 may be eight years away.
const SEARCH_DAYS: i32 = 366 * 8 + 1;

/// An invalid schedule or an unknown time zone, with Kubernetes' message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(transparent)]
pub struct ScheduleError(#[from] Problem);

/// A parsed cron schedule in a time zone.
#[derive(Clone, Debug)]
pub struct Schedule {
    zone: TimeZone,
    times: Times,
}

#[derive(Clone, Debug)]
enum Times {
    /// `@every`: whole seconds, at least one.
    Every(SignedDuration),
    At(Fields),
}

/// The five fields as bit sets.
#[derive(Clone, Copy, Debug)]
struct Fields {
    minutes: u64,
    hours: u64,
    days: u64,
    months: u64,
    weekdays: u64,
    /// Whether a day must match both day fields, because one of them is a wildcard.
    needs_both: bool,
}

/// Checks a schedule without resolving the system's time zone.
pub(crate) fn validate(text: &str) -> Result<(), Problem> {
    parse::schedule(text).map(drop)
}

impl Schedule {
    /// Parses a schedule such as `0 */2 * * mon-fri`, `@daily` or `@every 1h30m`. A `TZ=` prefix overrides `zone`;
    /// without either, the system's time zone applies.
    ///
    /// # Errors
    ///
    /// The schedule is invalid or the time zone unknown.
    pub fn parse(text: &str, zone: Option<&str>) -> Result<Self, ScheduleError> {
        let (prefix, times) = parse::schedule(text)?;
        let zone = match (prefix, zone) {
            (Some(prefix), _) => prefix,
            (None, None | Some("")) => TimeZone::system(),
            (None, Some(name)) => time_zone(name)?,
        };
        Ok(Self { zone, times })
    }

    /// The first scheduled time after `time`; `None` if there is none, as for February 30.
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
        for _ in 0..SEARCH_DAYS {
            if fields.has_day(date) {
                for (hour, minute) in fields.times() {
                    let at = DateTime::from_parts(date, Time::constant(hour, minute, 0, 0));
                    if at.date() == now.date() && at <= now {
                        continue;
                    }
                    let found = self.zone.to_timestamp(at).ok()?;
                    // A time that daylight saving skips converts back to another one.
                    if found > time && self.zone.to_datetime(found) == at {
                        return Some(found);
                    }
                }
            }
            date = date.checked_add(1.day()).ok()?;
        }
        None
    }

    /// Formats `time` as RFC 3339 in the schedule's time zone, to the second.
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
        let matches = if self.needs_both {
            day && weekday
        } else {
            day || weekday
        };
        matches && has(self.months, date.month())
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
