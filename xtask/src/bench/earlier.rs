//! The server as it was when results were last recorded.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};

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

/// Checks `commit` out, and tells where. Files that are as they were keep their times, so that cargo builds nothing twice.
pub(super) fn check_out(workspace: &Path, commit: &str) -> anyhow::Result<PathBuf> {
    let tree = workspace.join(TREE);
    git(workspace, &["init", "--quiet", TREE])?;
    let source = workspace.display().to_string();
    git(&tree, &["fetch", "--quiet", "--depth=1", &source, commit])?;
    git(&tree, &["checkout", "--quiet", "--force", commit])?;
    Ok(tree)
}

/// What git prints.
fn git(directory: &Path, arguments: &[&str]) -> anyhow::Result<String> {
    let output = Command::new("git")
        .args(arguments)
        .current_dir(directory)
        // A hook has these set; they would turn the checkout on the repository that somebody works in.
        .env_remove("GIT_DIR")
        .env_remove("GIT_WORK_TREE")
        .env_remove("GIT_INDEX_FILE")
        .output()
        .context("start git")?;
    ensure!(
        output.status.success(),
        "git {} failed: {}",
        arguments.join(" "),
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

#[cfg(test)]
mod tests;
