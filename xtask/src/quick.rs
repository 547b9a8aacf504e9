//! `cargo xtask quick`: the tests that need neither root, Go nor Debian packages.

use std::path::Path;
use std::process::Command;

use anyhow::Context as _;

use crate::{cargo, needs, run_visibly};

/// Crates with unit tests that make namespaces or mounts, or run programs such as openssl.
const NEEDING_MORE: &str = "addons credentials kubelet pintle pki proxy runtime sys";
/// Benchmarks and the tools of other suites.
const TOOLS: &str =
    "apidiff clusterdiff decisions failover fuzz harness hollow load login nodeload sim xtask";
/// `--lib` would build a test binary for these too.
const WITHOUT_UNIT_TESTS: &str = "allocator ipc nftables pluginapi proto serving";

/// Runs the unit tests, then puts, gets and watches through `etcd-client` while members are killed.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    needs::require("`cargo xtask quick`", &["cc"])?;
    let xtask = std::env::current_exe().context("failed to find this program")?;
    // With an example, the build has the features that dev-dependencies turn on, as the tests do.
    let build = ["build", "--bin=protoc", "--bin=etcd", "--example=flags"];
    run_visibly(&mut command(workspace, &build))?;
    let mut test = command(
        workspace,
        &["test", "--no-fail-fast", "--lib", "--test=failover"],
    );
    // These tests of the gateway run openssl or nginx.
    test.args(["--", "--skip=_of_openssl_", "--skip=ingress::judge::"]);
    // Only `etcd-client` is left to read it. raft has been built with the protoc that it brings.
    run_visibly(test.env("PROTOC", xtask.with_file_name("../quick/protoc")))
}

/// Both commands select the same packages, or they would resolve different features.
fn command(workspace: &Path, arguments: &[&str]) -> Command {
    let excluded = [NEEDING_MORE, TOOLS, WITHOUT_UNIT_TESTS].join(" ");
    let mut cargo = cargo();
    cargo.args(arguments).current_dir(workspace);
    cargo.args(["--workspace", "--profile=quick", "--no-default-features"]);
    cargo.args(
        excluded
            .split(' ')
            .map(|package| format!("--exclude={package}")),
    );
    cargo
}
