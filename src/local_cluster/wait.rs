//! Waiting, with limits and with signals.

use std::time::Duration;

use anyhow::bail;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Short, since a start consists of several waits in a row.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Ctrl-C also ends a helper that has just started, and that failure can be noticed before the signal.
const SIGNAL_DELAY: Duration = Duration::from_millis(20);

/// The flag that limits a start.
#[derive(clap::Args, Clone, Copy)]
pub(crate) struct Timeout {
    /// How long to wait for the nodes
    #[arg(long, default_value = "5m", value_parser = gocompat::duration::parse_non_negative)]
    timeout: Duration,
}

/// The flag that limits a stop.
#[derive(clap::Args, Clone, Copy)]
pub(crate) struct Grace {
    /// How long a node and its pods get to exit before they are killed; 0s is like a power cut
    #[arg(long, default_value = "10s", value_parser = gocompat::duration::parse_non_negative)]
    pub(crate) grace_period: Duration,
}

#[derive(Debug, thiserror::Error)]
#[error("not done after {0:?}: on a slow machine, pass a longer --timeout")]
pub(crate) struct TimedOut(Duration);

/// From its creation on, signals cancel work instead of ending the process, so that a command can clean up.
pub(crate) struct Guard {
    signals: [Signal; 3],
    limit: Duration,
}

impl Timeout {
    pub(crate) fn guard(self) -> anyhow::Result<Guard> {
        let signals = [
            signal(SignalKind::interrupt())?,
            signal(SignalKind::terminate())?,
            signal(SignalKind::hangup())?,
        ];
        let limit = self.timeout;
        Ok(Guard { signals, limit })
    }
}

impl Guard {
    /// Runs `work` until it ends, a signal arrives or the time is up.
    pub(crate) async fn run<T>(
        &mut self,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        let [interrupt, terminate, hangup] = &mut self.signals;
        let signalled = async {
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
                _ = hangup.recv() => {}
            }
        };
        let work = async {
            let done = work.await;
            if done.is_err() {
                tokio::time::sleep(SIGNAL_DELAY).await;
            }
            done
        };
        let limit = self.limit;
        tokio::select! {
            biased;
            () = signalled => bail!("interrupted"),
            done = work => done,
            () = tokio::time::sleep(limit) => Err(TimedOut(limit).into()),
        }
    }
}

/// Polls until `is_met` is true or `limit` has passed, and returns which.
pub(crate) async fn within(limit: Duration, mut is_met: impl FnMut() -> bool) -> bool {
    let began = tokio::time::Instant::now();
    while !is_met() {
        if began.elapsed() >= limit {
            return false;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    true
}
