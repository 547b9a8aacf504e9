//! `cargo xtask upgrade`: the upgrade test with a real binary of the last release. The gate runs the same test with
//! the current build in that role, since building the release takes as long as building everything else.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

/// The last released commit.
const RELEASE: &str = "565fbf1b2f91e7d25a528c05f032db57a3298838";
/// Names the release's binary to the test. If it is already set, nothing is built.
const VARIABLE: &str = "PINTLE_RELEASED_BINARY";

/// Builds the release and runs the test.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    crate::peers::run(workspace)?;
    let released = match std::env::var_os(VARIABLE) {
        Some(binary) => {
            std::fs::canonicalize(binary).with_context(|| format!("find {VARIABLE}"))?
        }
        None => build_release(workspace)?,
    };
    let status = crate::cargo()
        .args(["test", "--workspace", "--test", "node", "host::an_upgrade"])
        .env(VARIABLE, released)
        .current_dir(workspace)
        .status()
        .context("start cargo")?;
    ensure!(status.success(), "the upgrade test failed ({status})");
    Ok(())
}

fn build_release(workspace: &Path) -> anyhow::Result<PathBuf> {
    let tree = crate::checkout::check_out(workspace, RELEASE, "target/released")?;
    crate::bench::cargo(&tree, &["build", "-p", "pintle", "--target-dir=target"])?;
    Ok(tree.join("target/debug/pintle"))
}
