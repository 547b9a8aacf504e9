//! `status`, `switch` and `abort`, which reach a running migration through its directory.

use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use super::cluster::Cluster;
use super::error::{Error, Result};
use super::fence;
use super::state::{ABORT, Directory, Phase, RUN, SWITCH, SWITCHING};
use crate::globals::Globals;
use crate::io::Clock;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Describes the migration. Fails if it has stopped before its end.
pub(crate) fn status(path: &Path) -> Result<String> {
    let directory = Directory(path);
    // The lock comes first, so that a switch which ends meanwhile does not look abandoned.
    let is_running = directory.is_locked(RUN);
    let state = directory.load()?;
    let phase = format!("{:?}", state.phase).to_lowercase();
    let status = format!(
        "phase: {phase}\nrunning: {is_running}\nlast report: {}",
        directory.report()
    );
    if is_running || matches!(state.phase, Phase::Done | Phase::Aborted) {
        Ok(status)
    } else if state.phase.is_switching() {
        Err(Error::Abandoned(status))
    } else {
        Err(Error::Idle(status))
    }
}

/// Asks for the switch, waits until the migration has ended, and returns its report. Meanwhile the migration's
/// progress goes to `out`. It gives up if the switch has not begun within `patience`.
pub(crate) fn switch(path: &Path, patience: Duration, out: &mut dyn Write) -> Result<String> {
    let directory = Directory(path);
    if directory.load()?.phase != Phase::Done && !directory.is_locked(RUN) {
        return Err(Error::NotRunning);
    }
    let request = directory.lock(SWITCH)?;
    let (began, mut shown) = (Instant::now(), directory.report());
    let is_waiting = || directory.is_locked(RUN) && !directory.is_locked(SWITCHING);
    while is_waiting() && began.elapsed() < patience {
        let report = directory.report();
        if report != shown && (report.starts_with("Following") || report.starts_with("Ready")) {
            // A closed terminal must not end the wait.
            let _ = writeln!(out, "{report}");
        }
        shown = report;
        std::thread::sleep(POLL_INTERVAL);
    }
    if is_waiting() {
        drop(request);
        // The lock is given up before the last steps of a switch, but the phase has moved on by then.
        if is_waiting() && directory.load()?.phase <= Phase::Following {
            return Err(Error::Behind(patience, directory.report()));
        }
    }
    let _ended = directory.lock(RUN)?;
    match directory.load()?.phase {
        Phase::Done => Ok(directory.report()),
        _ => Err(Error::Stopped(directory.report())),
    }
}

/// Stops the migration, and undoes an unfinished switch. It needs the source only if a switch has ever begun.
pub(crate) async fn abort(path: &Path, source: Globals, clock: Clock) -> Result<String> {
    let directory = Directory(path);
    if directory.load()?.phase > Phase::Fencing {
        return Err(Error::TooLate);
    }
    let _request = directory.lock(ABORT)?;
    let _ended = directory.lock(RUN)?;
    let mut state = directory.load()?;
    if state.phase > Phase::Fencing {
        return Err(Error::TooLate);
    }
    if state.switches > 0 {
        let mut source = Cluster::source(source, clock).await?;
        source.header_of(state.source_cluster).await?;
        fence::undo(&mut source, &mut state, directory).await?;
        fence::lift(&mut source, &state).await?;
    }
    // The state may need the room.
    directory.remove_spool()?;
    directory.save(&mut state, Phase::Aborted)?;
    directory.remove_copies()?;
    directory.set_report("Aborted. The source serves; stop the target and delete its data.");
    Ok(directory.report())
}
