//! `status`, `switch` and `abort`, which reach a running migration through its directory.

use std::path::Path;

use super::cluster::Cluster;
use super::error::{Error, Result};
use super::fence;
use super::state::{ABORT, Directory, Phase, RUN, SWITCH};
use crate::globals::Globals;
use crate::io::Clock;

/// Describes the migration.
pub(crate) fn status(path: &Path) -> Result<String> {
    let directory = Directory(path);
    let phase = format!("{:?}", directory.load()?.phase).to_lowercase();
    let is_running = directory.is_locked(RUN);
    Ok(format!(
        "phase: {phase}\nrunning: {is_running}\nlast report: {}",
        directory.report()
    ))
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

/// Stops the migration, and undoes an unfinished switch. Only that needs the source.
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
    if state.phase == Phase::Fencing {
        let mut source = Cluster::source(source, clock).await?;
        source.header_of(state.source_cluster).await?;
        fence::undo(&mut source, &mut state, directory).await?;
    }
    directory.save(&mut state, Phase::Aborted)?;
    directory.remove_snapshots()?;
    directory.set_report("Aborted. The source serves; stop the target and delete its data.");
    Ok(directory.report())
}
