//! The owner of the files that a command writes at its caller's request.
//!
//! They belong to the process, unless it has become root only to reach a local cluster.

use std::path::Path;
use std::sync::OnceLock;

use super::caller::Caller;
use super::progress::warn;

static OWNER: OnceLock<&Caller> = OnceLock::new();

/// Makes [`hand_over`] give files to this user.
pub(crate) fn set(caller: &'static Caller) {
    OWNER.get_or_init(|| caller);
}

/// Gives a file that this command has created to its owner. Some file systems have no owners, so a failure only warns.
pub(crate) fn hand_over(file: &Path) {
    if let Some(owner) = OWNER.get()
        && let Err(error) = std::os::unix::fs::lchown(file, Some(owner.uid), Some(owner.gid))
    {
        warn(&format!("failed to make {} yours: {error}", file.display()));
    }
}
