//! Power cuts.

use std::error::Error;
use std::path::Path;

use harness::machines::Machine;

/// Leaves a machine as after a power cut and a boot: without processes, cgroups, state in `/run`, firewall rules or
/// mounts in and on its data directory. Unsynced writes survive.
pub(crate) fn cut(machine: &mut Machine) -> Result<(), Box<dyn Error>> {
    machine.reset()?;
    let state = Path::new("/run/pintle").join(machine.node_id());
    sys::mount::unmount_below(&state)?;
    sys::fs::remove_tree(&state)?;
    sys::mount::unmount_below(&machine.data_dir())?;
    Ok(sys::mount::detach(&machine.data_dir())?)
}
