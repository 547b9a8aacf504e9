//! Regression baseline: finds and checks out the commit that last recorded the store's benchmark results.

use std::path::{Path, PathBuf};

use crate::checkout::git;

/// Where the baseline is checked out. It has its own target directory, or cargo would confuse the two trees.
const TREE: &str = "target/earlier";

/// The newest commit that added or changed a table of the store in `results`, a folder below the workspace.
///
/// Renaming a table does not count. Returns `None` outside a repository, in a shallow one, or when no table is committed.
pub(super) fn commit(workspace: &Path, results: &str) -> Option<String> {
    // The first commit of a shallow clone seems to have added everything.
    if git(workspace, &["rev-parse", "--is-shallow-repository"]).ok()? != "false" {
        return None;
    }
    let results = results.trim_end_matches('/');
    let tables = format!(":(glob){results}/*.json");
    let not_of_the_store = format!(":(glob,exclude){results}/apiserver*.json");
    let log = [
        "log",
        "-1",
        "--format=%H",
        "--find-renames=100%",
        "--diff-filter=AM",
        "--",
        &tables,
        &not_of_the_store,
    ];
    git(workspace, &log).ok().filter(|found| !found.is_empty())
}

/// Checks `commit` out, and returns where.
pub(super) fn check_out(workspace: &Path, commit: &str) -> anyhow::Result<PathBuf> {
    crate::checkout::check_out(workspace, commit, TREE)
}

#[cfg(test)]
mod tests;
