//! Applies cluster version and downgrade changes.

use crate::cluster::Versions;
use crate::command::{VersionChange, VersionStep};

/// Applies a version change. It was validated before it was proposed; two concurrent ones are harmless.
pub(super) fn change(versions: &mut Versions, change: &VersionChange) {
    match change.step() {
        Ok(VersionStep::Cluster(version)) => versions.cluster = version,
        Ok(VersionStep::Down(target)) => versions.target = Some(target),
        Ok(VersionStep::Cancel) => versions.target = None,
        // Decoding rejects such a command.
        Err(_) => {}
    }
}
