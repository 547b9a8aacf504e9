//! `cargo xtask quick`: the tests that need neither root, Go nor Debian packages.

use std::path::Path;

use anyhow::Context as _;

use crate::{cargo, needs, run_visibly};

/// Crates with unit tests that make namespaces or mounts, or run programs such as openssl.
const NEEDING_MORE: &str = "addons credentials kubelet pintle pki proxy runtime sys";
/// Benchmarks and the tools of other suites.
const TOOLS: &str =
    "apidiff clusterdiff decisions failover fuzz harness hollow load login nodeload sim xtask";
/// `--lib` would build a test binary for these too.
const WITHOUT_UNIT_TESTS: &str =
    "allocator containment csiapi deviceplugin goyaml nftables proto serving wire";

/// Runs the unit tests, then puts, gets and watches through `etcd-client` while members are killed.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    needs::require("`cargo xtask quick`", &["cc"])?;
    let xtask = std::env::current_exe().context("failed to find this program")?;
    let run = |arguments: &[&str]| {
        let mut cargo = cargo();
        // One selection for both commands, or they would resolve different features.
        cargo.args(arguments).arg("--workspace");
        cargo.args(["--profile=quick", "--no-default-features"]);
        let excluded = [NEEDING_MORE, TOOLS, WITHOUT_UNIT_TESTS].join(" ");
        cargo.args(
            excluded
                .split(' ')
                .map(|package| format!("--exclude={package}")),
        );
        cargo.env("PROTOC", xtask.with_file_name("../quick/protoc"));
        run_visibly(cargo.current_dir(workspace))
    };
    // With an example, the build has the features that dev-dependencies turn on, as the tests do.
    run(&["build", "--bin=protoc", "--bin=etcd", "--example=flags"])?;
    run(&["test", "--no-fail-fast", "--lib", "--test=failover"])
}
