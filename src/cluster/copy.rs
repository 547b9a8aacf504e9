//! Copies of file trees with owners, modes, holes, device files and extended attributes, which volumes and image
//! layers depend on. `cp` does the work.

use std::path::Path;

use anyhow::{Context, ensure};
use tokio::process::Command;

/// Copies `from` to the new path `to`, sharing blocks where the file system can.
pub(super) async fn tree(from: &Path, to: &Path) -> anyhow::Result<()> {
    cp("--reflink=auto", from, to).await
}

/// As [`tree`], with hard links: for files that are never written to.
pub(super) async fn links(from: &Path, to: &Path) -> anyhow::Result<()> {
    if cp("--link", from, to).await.is_ok() {
        return Ok(());
    }
    // The source may be a disk of its own.
    sys::fs::remove_tree(to)?;
    tree(from, to).await
}

async fn cp(how: &str, from: &Path, to: &Path) -> anyhow::Result<()> {
    osutil::fs::create_private_dir(osutil::fs::parent(to))?;
    let mut command = Command::new("cp");
    command.args(["--archive", "--no-target-directory", how]);
    let output = command.arg(from).arg(to).kill_on_drop(true).output().await;
    let output = output.context("failed to run cp: install GNU coreutils")?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    let cause = stderr.lines().next().unwrap_or("it was killed");
    ensure!(
        output.status.success(),
        "failed to copy {}: {cause}",
        from.display()
    );
    Ok(())
}
