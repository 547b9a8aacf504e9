//! Copies of file trees with owners, modes, holes, device files and extended attributes, which volumes and image
//! layers depend on. `cp` does the work.

use std::path::Path;

use anyhow::{Context, ensure};
use tokio::process::Command;

/// Copies `from` to the new path `to`, sharing blocks where the file system can.
pub(crate) async fn tree(from: &Path, to: &Path) -> anyhow::Result<()> {
    // Without -H, the copy of a symlink would share its data with the source.
    cp(&["-H", "--reflink=auto"], from, to).await
}

/// As [`tree`], but a symlink stays one: for what a node has made, whose symlinks mean something else on the host.
pub(crate) async fn entry(from: &Path, to: &Path) -> anyhow::Result<()> {
    cp(&["--reflink=auto"], from, to).await
}

/// As [`tree`]. Unless `has_room` accepts its size in bytes, the copy has to share all its blocks.
pub(crate) async fn tree_within(
    from: &Path,
    to: &Path,
    has_room: &impl Fn(u64) -> bool,
) -> anyhow::Result<()> {
    let bytes = size(from).await?;
    if has_room(bytes) {
        return tree(from, to).await;
    }
    let shared = cp(&["-H", "--reflink=always"], from, to).await;
    ensure!(
        shared.is_ok(),
        "a copy of {} ({} MiB) would leave too little room: free some space",
        from.display(),
        bytes >> 20
    );
    Ok(())
}

/// As [`tree_within`], for a directory of volumes. A volume that is a symlink to another disk is copied too.
pub(crate) async fn volumes(
    from: &Path,
    to: &Path,
    has_room: &impl Fn(u64) -> bool,
) -> anyhow::Result<()> {
    tree_within(from, to, has_room).await?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if copy.is_symlink() {
            std::fs::remove_file(&copy)?;
            tree_within(&entry.path(), &copy, has_room).await?;
        }
    }
    Ok(())
}

/// As [`tree`], with hard links: for files that are never written to.
pub(crate) async fn links(from: &Path, to: &Path) -> anyhow::Result<()> {
    if cp(&["-H", "--link"], from, to).await.is_ok() {
        return Ok(());
    }
    // The source may be a disk of its own.
    sys::fs::remove_tree(to)?;
    tree(from, to).await
}

/// The bytes that [`tree`] needs where it can share no blocks.
pub(crate) async fn size(from: &Path) -> anyhow::Result<u64> {
    let mut command = Command::new("du");
    command.args(["-H", "--summarize", "--block-size=1"]);
    let output = command.arg(from).kill_on_drop(true).output().await;
    let output = output.context("failed to run du: install GNU coreutils")?;
    // It prints the total even if it fails because a file has vanished.
    let text = String::from_utf8_lossy(&output.stdout);
    let total = text.split_whitespace().next().unwrap_or_default();
    total
        .parse::<u64>()
        .with_context(|| format!("failed to measure {}", from.display()))
}

async fn cp(how: &[&str], from: &Path, to: &Path) -> anyhow::Result<()> {
    osutil::fs::create_private_dir(osutil::fs::parent(to))?;
    let mut command = Command::new("cp");
    command
        .args(["--archive", "--no-target-directory"])
        .args(how);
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

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    #[tokio::test]
    async fn a_copy_shares_no_volume_that_is_behind_a_symlink() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        for name in ["disk", "other-disk"] {
            fs::create_dir(path(name)).unwrap();
        }
        fs::write(path("other-disk/rows"), "source").unwrap();
        symlink("rows", path("other-disk/latest")).unwrap();
        symlink(path("other-disk"), path("disk/pvc-1")).unwrap();
        symlink(path("disk"), path("source")).unwrap();

        super::volumes(&path("source"), &path("clone"), &|_: u64| true)
            .await
            .unwrap();
        assert_eq!(fs::read(path("clone/pvc-1/rows")).unwrap(), b"source");
        fs::write(path("clone/pvc-1/rows"), "clone").unwrap();
        assert_eq!(fs::read(path("source/pvc-1/rows")).unwrap(), b"source");
        assert!(path("source/pvc-1").is_symlink() && path("clone/pvc-1/latest").is_symlink());
    }
}
