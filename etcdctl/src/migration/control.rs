//! `status`, `switch` and `abort`, which reach a running migration through its directory.

use std::path::Path;

use super::cluster::Cluster;
use super::error::{Error, Result};
use super::fence;
use super::state::{ABORT, Directory, Phase, RUN, SWITCH};
use crate::globals::Globals;
use crate::io::Clock;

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

/// Asks for the switch, waits until the migration has ended, and returns its report.
pub(crate) fn switch(path: &Path) -> Result<String> {
    let directory = Directory(path);
    if directory.load()?.phase != Phase::Done && !directory.is_locked(RUN) {
        return Err(Error::NotRunning);
    }
    let _request = directory.lock(SWITCH)?;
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
    directory.save(&mut state, Phase::Aborted)?;
    directory.remove_snapshots()?;
    directory.set_report("Aborted. The source serves; stop the target and delete its data.");
    Ok(directory.report())
}
