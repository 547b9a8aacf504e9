//! Computes a CronJob's most recent missed schedule time and its next one.

#[cfg(test)]
mod tests;

use std::time::Duration;

use api::cron::Schedule;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::batch::v1::CronJob;

/// The number of missed start times that triggers a warning.
const TOO_MANY_MISSED: usize = 100;

/// The most recent scheduled time since the last Job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Due {
    /// That time, if it is within the starting deadline.
    pub(crate) time: Option<Timestamp>,
    /// Whether too many start times were missed before it.
    pub(crate) is_many: bool,
}

/// `lastScheduleTime`, or else the creation time.
fn since(cron: &CronJob) -> Timestamp {
    let last = cron
        .status
        .as_ref()
        .and_then(|status| status.last_schedule_time.as_ref());
    let created = cron.metadata.creation_timestamp.as_ref();
    last.or(created)
        .map_or(Timestamp::UNIX_EPOCH, |time| time.0)
}

/// Finds the most recent schedule time that has passed.
#[must_use]
pub(crate) fn latest(cron: &CronJob, schedule: &Schedule, now: Timestamp) -> Due {
    let deadline = cron.spec.starting_deadline_seconds;
    let earliest =
        deadline.map(|seconds| reconcile::time::sub(now, SignedDuration::from_secs(seconds)));
    let since = since(cron);
    let passed_after = |time: &Timestamp| schedule.after(*time).filter(|next| *next <= now);
    let first = passed_after(&earliest.map_or(since, |earliest| earliest.max(since)));
    let missed = std::iter::successors(first, passed_after).take(TOO_MANY_MISSED + 1);
    let Some((skipped, mut time)) = missed.enumerate().last() else {
        return Due::default();
    };
    // The gaps between times may be uneven, so the last one is found by bisection. None lies between `end` and `now`.
    let mut end = now;
    while let Some(next) = passed_after(&time) {
        let middle = time + time.duration_until(end) / 2;
        match passed_after(&middle) {
            Some(later) => time = later.max(next),
            None => (time, end) = (next, middle),
        }
    }
    Due {
        time: Some(time),
        is_many: skipped == TOO_MANY_MISSED,
    }
}

/// The delay until the next scheduled time.
#[must_use]
pub(crate) fn next(_: &CronJob, schedule: &Schedule, now: Timestamp) -> Option<Duration> {
    let next = schedule.after(now)?;
    Duration::try_from(now.duration_until(next)).ok()
}
