//! Rate-limited warnings for loops that retry.
//!
//! A loop that keeps failing must be visible at the default log level without flooding it. [`FailureLog`] logs
//! "failed to ACTION" with the object and the cause at WARN, once a minute for each action and object, and at
//! DEBUG in between.

#[cfg(test)]
mod tests;

use std::fmt::Display;
use std::time::Duration;

use lru::LruCache;
use parking_lot::Mutex;
use tokio::time::Instant;

/// The shortest time between two warnings about the same action and object.
const INTERVAL: Duration = Duration::from_secs(60);
/// The maximum number of warnings of one log in an interval, over all objects.
const BURST: u32 = 20;
/// How long an expected failure must persist before it is a warning.
const GRACE: Duration = Duration::from_secs(5);
/// The maximum number of failing objects that are tracked; the least recent is evicted.
const TRACKED: usize = 1024;

/// The recent failures of one loop or component.
#[derive(Debug)]
pub struct FailureLog(Mutex<State>);

#[derive(Debug)]
struct State {
    streaks: LruCache<(&'static str, String), Streak>,
    /// The start of the current interval and the warnings logged in it.
    window: Option<(Instant, u32)>,
}

/// Failures without a success between them.
#[derive(Debug)]
struct Streak {
    since: Instant,
    count: u64,
    warned: Option<Instant>,
}

impl Default for FailureLog {
    fn default() -> Self {
        Self(Mutex::new(State {
            // Bounded in `record`: a bounded cache allocates its whole capacity at once.
            streaks: LruCache::unbounded(),
            window: None,
        }))
    }
}

impl FailureLog {
    /// Records an unexpected failure. The first one is a warning.
    pub fn warn(&self, action: &'static str, object: impl Display, cause: impl Display) {
        self.log(action, &object, &cause, Duration::ZERO);
    }

    /// Records a failure that is normal now and then, such as an update conflict or a server that is still
    /// starting. It is a warning once the action has failed for 5 s without [`FailureLog::clear`].
    pub fn transient(&self, action: &'static str, object: impl Display, cause: impl Display) {
        self.log(action, &object, &cause, GRACE);
    }

    /// Records a success, which ends the streak of failures.
    pub fn clear(&self, action: &'static str, object: impl Display) {
        let mut state = self.0.lock();
        if !state.streaks.is_empty() {
            state.streaks.pop(&(action, object.to_string()));
        }
    }

    /// Calls [`FailureLog::clear`] or [`FailureLog::transient`], depending on `result`.
    pub fn track<T, E: Display>(
        &self,
        action: &'static str,
        object: impl Display,
        result: &Result<T, E>,
    ) {
        match result {
            Ok(_) => self.clear(action, object),
            Err(cause) => self.transient(action, object, cause),
        }
    }

    fn log(
        &self,
        action: &'static str,
        object: &dyn Display,
        error: &dyn Display,
        grace: Duration,
    ) {
        let key = (action, object.to_string());
        let due = self.0.lock().record(key, grace, Instant::now());
        match due {
            Some(failures) => tracing::warn!(%object, %error, failures, "failed to {action}"),
            None => tracing::debug!(%object, %error, "failed to {action}"),
        }
    }
}

impl State {
    /// Counts a failure. Returns the length of its streak if a warning is due.
    fn record(
        &mut self,
        key: (&'static str, String),
        grace: Duration,
        now: Instant,
    ) -> Option<u64> {
        if self.streaks.len() >= TRACKED && !self.streaks.contains(&key) {
            self.streaks.pop_lru();
        }
        let streak = self.streaks.get_or_insert_mut(key, || Streak {
            since: now,
            count: 0,
            warned: None,
        });
        streak.count += 1;
        if now - streak.since < grace || streak.warned.is_some_and(|at| now - at < INTERVAL) {
            return None;
        }
        self.window.take_if(|(start, _)| now - *start >= INTERVAL);
        let (_, warnings) = self.window.get_or_insert((now, 0));
        if *warnings >= BURST {
            return None;
        }
        *warnings += 1;
        streak.warned = Some(now);
        Some(streak.count)
    }
}
