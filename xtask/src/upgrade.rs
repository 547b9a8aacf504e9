//! `cargo xtask upgrade`: the upgrade tests with real binaries of earlier releases. The gate and the drills run the same
//! tests with the current build in that role, since building a release takes as long as building everything else.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

use crate::releases::RELEASES;

/// Three members of its store, and three of its servers, are upgraded one by one.
const LAST_RELEASE: &str = RELEASES[RELEASES.len() - 1].commit;
/// The release whose running pods are adopted. That test expects its data directory, which has no node ID.
const FIRST_RELEASE: &str = RELEASES[0].commit;
/// Names a release's binary to a test. If it is already set, the last release is not built.
const VARIABLE: &str = "PINTLE_RELEASED_BINARY";

/// Builds the releases and runs the tests.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    crate::peers::run(workspace)?;
    // `cargo test` does not build the `etcd` of another package.
    let programs: Vec<&str> = crate::test_binaries::programs().collect();
    crate::bench::cargo(workspace, &programs)?;
    let last = match std::env::var_os(VARIABLE) {
        Some(binary) => {
            std::fs::canonicalize(binary).with_context(|| format!("find {VARIABLE}"))?
        }
        None => build_release(workspace, LAST_RELEASE)?,
    };
    test(workspace, "e2e", "rolling::upgrade", &last)?;
    test(workspace, "drills", "upgrade::", &last)?;
    let first = build_release(workspace, FIRST_RELEASE)?;
    test(workspace, "node", "host::an_upgrade", &first)
}

fn build_release(workspace: &Path, commit: &str) -> anyhow::Result<PathBuf> {
    let dir = format!("target/released-{commit:.7}");
    let tree = crate::checkout::check_out(workspace, commit, &dir)?;
    crate::bench::cargo(&tree, &["build", "-p", "pintle", "--target-dir=target"])?;
    Ok(tree.join("target/debug/pintle"))
}

fn test(workspace: &Path, target: &str, filter: &str, released: &Path) -> anyhow::Result<()> {
    let status = crate::suite::cargo_test(workspace, target)?
        .arg(filter)
        .env(VARIABLE, released)
        .status()
        .context("start cargo")?;
    ensure!(status.success(), "the test {filter} failed ({status})");
    Ok(())
}
