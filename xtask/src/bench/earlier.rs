//! The server as it was when results were last recorded.

use std::path::{Path, PathBuf};

use crate::checkout::git;

/// Where it is checked out. It is built in a target directory of its own: cargo would take the two trees for one.
const TREE: &str = "target/earlier";

/// The newest commit that added or changed a table of the store in `results`, a folder below the workspace.
///
/// `None` where the history does not tell: outside a repository, in a shallow one, or when no such table is committed.
pub(super) fn commit(workspace: &Path, results: &str) -> Option<String> {
    // The first commit of a shallow clone seems to have added everything.
    if git(workspace, &["rev-parse", "--is-shallow-repository"]).ok()? != "false" {
        return None;
    }
    // The store's tables are named after their day.
    let tables = format!(":(glob){}/20*.json", results.trim_end_matches('/'));
    let log = [
        "log",
        "-1",
        "--format=%H",
        "--diff-filter=AM",
        "--",
        &tables,
    ];
    git(workspace, &log).ok().filter(|found| !found.is_empty())
}

/// Checks `commit` out, and returns where.
pub(super) fn check_out(workspace: &Path, commit: &str) -> anyhow::Result<PathBuf> {
    crate::checkout::check_out(workspace, commit, TREE)
}

#[cfg(test)]
mod tests;
