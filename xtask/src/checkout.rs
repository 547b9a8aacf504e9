//! Checkouts of other commits of this repository, below `target`.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};

/// Checks `commit` out in `dir` of the workspace, and returns its path. Unchanged files keep their times, so that
/// cargo builds nothing twice. It needs a target directory of its own: cargo would take the two trees for one.
pub(crate) fn check_out(workspace: &Path, commit: &str, dir: &str) -> anyhow::Result<PathBuf> {
    let tree = workspace.join(dir);
    git(workspace, &["init", "--quiet", dir])?;
    let source = workspace.display().to_string();
    git(&tree, &["fetch", "--quiet", "--depth=1", &source, commit])?;
    git(&tree, &["checkout", "--quiet", "--force", commit])?;
    Ok(tree)
}

/// What git prints.
pub(crate) fn git(directory: &Path, arguments: &[&str]) -> anyhow::Result<String> {
    let output = Command::new("git")
        .args(arguments)
        .current_dir(directory)
        // A hook has these set; they would point the checkout at the working repository.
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
