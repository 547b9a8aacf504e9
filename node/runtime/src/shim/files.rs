//! Container state files that the shim writes, so that a restarted server can recover.
//!
//! `started` appears when the program runs, and `ended` when all of the container's processes have exited. Each appears
//! atomically, and `ended` is made durable before it appears.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::message::{End, Running};

/// Records a container's start.
pub(crate) fn started(directory: &Path, running: &Running) -> io::Result<()> {
    write(&directory.join("started"), running, false)
}

/// Records a container's exit.
pub(crate) fn ended(directory: &Path, end: &End) -> io::Result<()> {
    write(&directory.join("ended"), end, true)
}

/// Reads the start and exit records.
pub(crate) fn read(directory: &Path) -> (Option<Running>, Option<End>) {
    (
        read_one(&directory.join("started")),
        read_one(&directory.join("ended")),
    )
}

/// Not `osutil::fs::replace`, whose second sync, of the directory, would delay the report of every exit.
fn write(path: &Path, value: &impl Serialize, durable: bool) -> io::Result<()> {
    let new = path.with_extension("new");
    let mut file = File::create(&new)?;
    file.write_all(&serde_json::to_vec(value)?)?;
    if durable {
        file.sync_data()?;
    }
    fs::rename(&new, path)
}

fn read_one<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}
