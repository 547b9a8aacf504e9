//! The snapshots in a data directory that is purged while its cluster goes on elsewhere. An unencrypted one has the
//! keys of that cluster.

use std::fs;
use std::io::Write;
use std::path::Path;

use anyhow::Context as _;

use super::directory;
use super::name::{Kind, Name, cluster_of};
use super::target::Target;
use crate::operations::{admin, members};
use crate::state::data_dir::MEMBER;
use crate::state::data_dir::lifecycle::{Lifecycle, State};

/// Deletes the scheduled ones of a removed server, and names those that stay. Only a removal proves that other servers
/// go on: after a reset, or when all servers are purged, these files may be all that is left of the cluster.
pub(crate) fn purge(data_dir: &Path, out: &mut dyn Write) -> anyhow::Result<()> {
    let lifecycle = Lifecycle::read(data_dir).ok();
    let Some(lifecycle) = lifecycle.filter(Lifecycle::has_other_servers) else {
        return Ok(());
    };
    let is_removed = is_removed(data_dir, &lifecycle)?;
    let target = Target::recorded(data_dir).unwrap_or_default();
    for dir in target.dirs(data_dir) {
        // Other servers may share a directory that is not on this disk.
        let is_own = dir
            .canonicalize()
            .is_ok_and(|it| it.parent() == Some(data_dir))
            && sys::fs::is_mount_point(&dir).is_ok_and(|it| !it);
        let is_abandoned = is_own && is_removed;
        let cluster = cluster_of(data_dir).ok().flatten();
        purge_directory(&dir, cluster.filter(|_| is_abandoned), out)?;
    }
    Ok(())
}

/// A server that was off at the time has not learned of its removal.
fn is_removed(data_dir: &Path, lifecycle: &Lifecycle) -> anyhow::Result<bool> {
    match lifecycle.state() {
        // An interrupted reset leaves this state too, without the store.
        State::Removed => Ok(data_dir.join(MEMBER).exists()),
        State::Server => admin::block_on(async { Ok(members::is_removed(data_dir).await) }),
        _ => Ok(false),
    }
}

/// Deletes only those of the cluster `abandoned`.
fn purge_directory(
    dir: &Path,
    abandoned: Option<String>,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let (mut deleted, mut kept) = (0, 0);
    for path in directory::paths(dir).unwrap_or_default() {
        if directory::recipients(&path).is_ok_and(|it| !it.is_empty()) {
            continue;
        }
        let name = Name::parse(&directory::file_name(&path));
        let is_own = |it: Name| it.kind == Kind::Scheduled && Some(it.cluster) == abandoned;
        if name.is_some_and(is_own) {
            fs::remove_file(&path)
                .with_context(|| format!("failed to remove {}", path.display()))?;
            deleted += 1;
        } else {
            kept += 1;
        }
    }
    if deleted > 0 {
        writeln!(
            out,
            "deleted the scheduled snapshots, which had the keys of a cluster that has removed this server"
        )?;
        // It fails unless the directory is empty.
        let _ = fs::remove_dir(dir);
    }
    if kept > 0 {
        writeln!(
            out,
            "kept unencrypted snapshots in {}: whoever reads one controls the cluster, so delete them before you give \
             this disk away",
            dir.display()
        )?;
    }
    Ok(())
}
