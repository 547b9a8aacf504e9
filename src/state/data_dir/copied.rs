//! The mark of a data directory that was found to be a copy of a running machine's. It keeps the copy from taking over
//! when the original restarts.

use std::net::IpAddr;
use std::path::Path;

use super::command;

/// It holds the message, and goes with the machine's keys.
pub(super) const MARK: &str = "pki/copied";

/// Another machine runs with this one's identity.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Copied(String);

/// Marks the directory. `original` names the server or node that runs at `address`.
pub(crate) fn mark(data_dir: &Path, original: &str, address: IpAddr) -> Copied {
    let path = data_dir.join(MARK);
    let message = format!(
        "{original} is already running at {address}, and this machine has a copy of its identity, as from a cloned \
         disk: run {} here and join with a new token and another --node-name; or, to replace the other machine, stop \
         it for good and delete {}",
        command("server reset", data_dir),
        path.display()
    );
    if let Err(error) = osutil::fs::write_private(&path, message.as_bytes()) {
        tracing::warn!(%error, "failed to write {}", path.display());
    }
    Copied(message)
}

/// Refuses a directory that is marked.
pub(crate) fn check(data_dir: &Path) -> Result<(), Copied> {
    let message = std::fs::read_to_string(data_dir.join(MARK));
    message.map_or(Ok(()), |it| Err(Copied(it)))
}
