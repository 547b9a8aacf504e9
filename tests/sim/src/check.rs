//! The checkers. They see only the clients' requests and responses ([`History`]), the applied entries ([`Log`]) and the
//! watchers' updates.

mod lease;
mod order;
mod replay;
mod watch;

pub(crate) use self::lease::leases;
pub(crate) use self::order::order;
pub(crate) use self::replay::{Replayed, command_of, replay};
pub(crate) use self::watch::{Seen, WatchHistory, watches};

use crate::history::History;
use crate::log::Log;
use crate::timeline::Time;

/// Runs all checkers.
///
/// # Errors
/// A description of the violation.
pub(crate) fn all(
    history: &History,
    log: &Log,
    watching: &[WatchHistory],
    end: Option<Time>,
) -> anyhow::Result<Replayed> {
    let replayed = replay(history, log)?;
    order(history, &replayed)?;
    watches(watching, &replayed, end.is_some())?;
    leases(history, &replayed, end)?;
    Ok(replayed)
}

#[cfg(test)]
mod tests;
