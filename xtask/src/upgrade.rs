//! `cargo xtask upgrade`: the upgrade tests with the real binary of the last release.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

use crate::releases::{Build, LAST};
use crate::{peers, run_quietly, test_target};

/// Names the release's binary to a test. If it is already set, none is built.
const VARIABLE: &str = "PINTLE_RELEASED_BINARY";

/// Beside each upgrade test is one that restarts this build, which other suites run.
const NO_RESTARTS: &str = "--skip=restart";

/// Test targets, each with a filter for its tests.
const TESTS: &[(&str, &str)] = &[
    ("replication", "rolling::upgrade"),
    ("drills", "upgrade::three_servers_with_pods"),
    ("drills", "a_node_of_the_last_release_has_dns"),
    (
        "drills",
        "upgrade::three_servers_and_a_node_go_forward_back",
    ),
    ("drills", "a_local_cluster_of_the_last_release"),
    ("drills", "upgrade::defaults"),
    ("drills", "services_of_the_last_release"),
    ("operate", "protections_survive_an_upgrade_from_the_last"),
];

/// Builds the release unless it is cached, and runs the tests.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    ensure!(peers::is_root()?, "the upgrade tests need root");
    test_target::build_programs(workspace)?;
    let binary = binary(workspace, Build::Any)?;
    let mut commands = Vec::new();
    for (target, filter) in TESTS {
        let mut list = test_target::cargo_test(workspace, target)?;
        let listed = run_quietly(list.args(["--", "--list", NO_RESTARTS, filter]))?;
        ensure!(
            listed.contains(": test"),
            "no test of {target} matches {filter}"
        );
        let mut command = test_target::cargo_test(workspace, target)?;
        command
            .args(["--", "--test-threads=1", NO_RESTARTS, filter])
            .env(VARIABLE, &binary);
        commands.push(command);
    }
    test_target::run_all(commands)
}

/// The binary of the last release, which is built unless it is cached or named by the environment.
pub(crate) fn binary(workspace: &Path, build: Build) -> anyhow::Result<PathBuf> {
    match std::env::var_os(VARIABLE) {
        Some(binary) => {
            std::fs::canonicalize(binary).with_context(|| format!("failed to find {VARIABLE}"))
        }
        None => LAST.binary(workspace, build),
    }
}
