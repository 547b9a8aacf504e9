//! The binary of a running node. It is a hard link or a copy of the one that started the node, so that removing or
//! replacing that one, as `cargo clean` and package managers do, does not affect the node.
//!
//! ```text
//! <name>/programs/latest          the binary that last started a node
//! <name>/programs/<node>/pintle   a hard link to that, as of the node's start
//! <name>/pintle                   the spare binary of the boot unit
//! ```

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, AtFlags, CWD};

use super::space;
use super::state::{Home, Node};

const DIRECTORY: &str = "programs";
const RUNNING: &str = "/proc/self/exe";

/// Keeps this binary for a node that is about to start, unless the disk is short of space or forbids execution.
pub(crate) fn keep(home: &Home, node: &Node) -> io::Result<()> {
    let own = path(home, node);
    let latest = home.path.join(DIRECTORY).join("latest");
    sys::fs::remove_tree(&own)?;
    fs::create_dir_all(osutil::fs::parent(&own))?;
    if refresh(&latest)
        .and_then(|()| fs::hard_link(&latest, own))
        .is_err()
    {
        sys::fs::remove_tree(&latest)?;
    }
    Ok(())
}

/// Keeps this binary across reboots, at the returned path.
pub(crate) fn keep_spare(home: &Home) -> io::Result<PathBuf> {
    let spare = home.path.join("pintle");
    if let Err(error) = refresh(&spare).and_then(|()| File::open(&spare)?.sync_all()) {
        sys::fs::remove_tree(&spare)?;
        return Err(error);
    }
    Ok(spare)
}

/// The binary that was kept for a node, or else this one.
pub(crate) fn of(home: &Home, node: &Node) -> io::Result<PathBuf> {
    let kept = path(home, node);
    if kept.exists() {
        return Ok(kept);
    }
    std::env::current_exe()
}

/// Removes the binaries of a cluster that does not run. They are not synced, and must not be used after a reboot.
pub(crate) fn discard(home: &Home) -> io::Result<()> {
    sys::fs::remove_tree(&home.path.join(DIRECTORY))
}

fn path(home: &Home, node: &Node) -> PathBuf {
    home.path.join(DIRECTORY).join(&node.name).join("pintle")
}

fn refresh(latest: &Path) -> io::Result<()> {
    let running = fs::metadata(RUNNING)?;
    let modified = running.modified()?;
    if let Ok(kept) = latest.metadata()
        && kept.len() == running.len()
        && kept.modified()? == modified
    {
        return Ok(());
    }
    sys::fs::remove_tree(latest)?;
    if rustix::fs::linkat(CWD, RUNNING, CWD, latest, AtFlags::SYMLINK_FOLLOW).is_err() {
        if !space::has_room_for(osutil::fs::parent(latest), running.len()) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        fs::copy(RUNNING, latest)?;
        File::open(latest)?.set_modified(modified)?;
    }
    Ok(rustix::fs::access(latest, Access::EXEC_OK)?)
}
