//! Replaces a stopped server's store and cluster files, so that a crash leaves either the old or the new cluster.
//!
//! ```text
//! store/restore.partial/   being built; discarded after an interruption
//!   │ rename: the commit
//! store/restore.ready/     store/member and plan.json; the next start, restore or reset finishes it
//!   │
//! store/member, pki/       the new cluster
//! store/replaced/<time>/   the old one, laid out as a data directory
//! ```
//!
//! Everything is renamed within `store`, which may be a file system of its own.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context;
use jiff::Timestamp;
use osutil::fs::{create_private_dir, parent, sync, sync_name, write_private};
use serde::{Deserialize, Serialize};

use super::cluster_files::ClusterFiles;
use super::lifecycle::{self, State};
use super::lock::Lock;
use super::{ARCHIVE, MEMBER, membership};

/// Holds what restores and resets have replaced, in one directory for each.
pub(crate) const REPLACED: &str = "store/replaced";
/// Where the new store is built, as `store/member`.
pub(crate) const PARTIAL: &str = "store/restore.partial";
pub(crate) const READY: &str = "store/restore.ready";
const PLAN: &str = "plan.json";
/// In a restored member's directory: the name in [`REPLACED`] of what it has replaced.
const PREDECESSOR: &str = "pintle.predecessor";

/// What remains to be done after the commit.
#[derive(Serialize, Deserialize)]
struct Plan {
    files: ClusterFiles,
    /// The name of the directory in [`REPLACED`].
    replaced: String,
    /// The name of the directory in [`REPLACED`] whose cluster returns, in place of a new store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    returning: Option<String>,
}

/// There is nothing to go back to.
#[derive(Debug, thiserror::Error)]
#[error("{} has no store that a restore has replaced", .0.display())]
pub(crate) struct NothingReplaced(PathBuf);

/// Commits to the store in [`PARTIAL`] and these files, for [`resume`] to install. Returns where the old cluster will go.
pub(crate) fn commit(data_dir: &Path, files: ClusterFiles) -> anyhow::Result<PathBuf> {
    commit_plan(
        data_dir,
        Plan {
            files,
            replaced: new_name(),
            returning: None,
        },
    )
}

/// As [`commit`], for the cluster that the present store has replaced.
pub(crate) fn commit_return(data_dir: &Path) -> anyhow::Result<PathBuf> {
    let name = predecessor(data_dir)?;
    let files = ClusterFiles::read(&data_dir.join(REPLACED).join(&name))?;
    commit_plan(
        data_dir,
        Plan {
            files,
            replaced: new_name(),
            returning: Some(name),
        },
    )
}

/// The name of the directory in [`REPLACED`] with the cluster that the present store has replaced.
pub(crate) fn predecessor(data_dir: &Path) -> Result<String, NothingReplaced> {
    let name = fs::read_to_string(data_dir.join(MEMBER).join(PREDECESSOR)).ok();
    name.filter(|it| data_dir.join(REPLACED).join(it).join(MEMBER).exists())
        .ok_or_else(|| NothingReplaced(data_dir.to_owned()))
}

fn commit_plan(data_dir: &Path, plan: Plan) -> anyhow::Result<PathBuf> {
    let partial = data_dir.join(PARTIAL);
    let commit = || {
        if plan.returning.is_none() {
            write_private(
                &partial.join(MEMBER).join(PREDECESSOR),
                plan.replaced.as_bytes(),
            )?;
        }
        write_private(&partial.join(PLAN), &serde_json::to_vec(&plan)?)?;
        fs::rename(&partial, data_dir.join(READY))?;
        sync(&data_dir.join("store"))
    };
    commit().with_context(|| format!("failed to write in {}", partial.display()))?;
    Ok(data_dir.join(REPLACED).join(plan.replaced))
}

/// Cleans up after an interrupted restore, if there was one. A server calls this before it reads its data directory.
pub(crate) fn recover(data_dir: &Path) -> anyhow::Result<()> {
    if data_dir.join(PARTIAL).exists() || data_dir.join(READY).exists() {
        let _lock = Lock::take(data_dir)?;
        resume(data_dir)?;
    }
    Ok(())
}

/// Finishes a restore that was committed, or discards one that was not. The caller has locked the data directory.
pub(crate) fn resume(data_dir: &Path) -> anyhow::Result<()> {
    let (partial, ready) = (data_dir.join(PARTIAL), data_dir.join(READY));
    let discard = || match partial.exists() {
        true => fs::remove_dir_all(&partial),
        false => Ok(()),
    };
    let resume = || {
        discard()?;
        if ready.exists() {
            finish(data_dir, &ready)?;
            fs::rename(&ready, &partial)?;
            sync(&data_dir.join("store"))?;
        }
        anyhow::Ok(discard()?)
    };
    resume().with_context(|| format!("failed to finish the restore in {}", data_dir.display()))
}

/// A name for a directory in [`REPLACED`].
pub(super) fn new_name() -> String {
    Timestamp::now().strftime("%Y%m%dT%H%M%S%.3fZ").to_string()
}

/// Moves the store and the membership record to `replaced`, and copies `pki` there. It can be repeated.
pub(super) fn set_aside(data_dir: &Path, replaced: &Path) -> io::Result<()> {
    let copy = |name: &str| {
        let to = replaced.join(name);
        create_private_dir(parent(&to))?;
        write_private(&to, &fs::read(data_dir.join(name))?)
    };
    for name in super::files_below(data_dir, "pki")? {
        copy(&name)?;
    }
    let record = data_dir.join(membership::NAME);
    if record.exists() {
        copy(membership::NAME)?;
    }
    for name in [MEMBER, ARCHIVE] {
        if data_dir.join(name).exists() {
            rename(&data_dir.join(name), &replaced.join(name))?;
        }
    }
    // Last: without it, the old store would start as if it were alone.
    if record.exists() {
        fs::remove_file(&record)?;
        sync(data_dir)?;
    }
    Ok(())
}

/// Every step can be repeated. The old cluster is set aside completely before the new store moves in, and the old files
/// are overwritten only after that.
fn finish(data_dir: &Path, ready: &Path) -> anyhow::Result<()> {
    let plan: Plan = serde_json::from_slice(&fs::read(ready.join(PLAN))?)?;
    let source = plan
        .returning
        .as_ref()
        .map_or_else(|| ready.to_owned(), |it| data_dir.join(REPLACED).join(it));
    if source.join(MEMBER).exists() {
        set_aside(data_dir, &data_dir.join(REPLACED).join(&plan.replaced))?;
        rename(&source.join(MEMBER), &data_dir.join(MEMBER))?;
    }
    // Only a cluster that returns has these.
    if source.join(ARCHIVE).exists() {
        rename(&source.join(ARCHIVE), &data_dir.join(ARCHIVE))?;
    }
    if source.join(membership::NAME).exists() {
        write_private(
            &data_dir.join(membership::NAME),
            &fs::read(source.join(membership::NAME))?,
        )?;
    }
    plan.files.write(data_dir)?;
    lifecycle::record(data_dir, State::Server)
}

fn rename(from: &Path, to: &Path) -> io::Result<()> {
    create_private_dir(parent(to))?;
    fs::rename(from, to)?;
    sync_name(to)?;
    sync_name(from)
}
