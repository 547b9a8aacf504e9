//! `cargo xtask upgrade`: the upgrade tests with real binaries of earlier releases.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use clap::builder::PossibleValuesParser;

use crate::releases::{Build, RELEASES, Release};
use crate::{peers, run_quietly, test_target};

/// Names a release's binary to a test. If it is already set, it stands for the last release.
const VARIABLE: &str = "PINTLE_RELEASED_BINARY";

/// Beside each upgrade test is one that restarts this build, which other suites run.
const NO_RESTARTS: &str = "--skip=restart";

/// A test target, and a filter for its tests.
type Tests = (&'static str, &'static str);

/// For the first release. The test expects its data directory, which has no node ID.
const OF_A_NODE: &[Tests] = &[("node", "host::an_upgrade")];
/// For every later release.
const OF_A_CLUSTER: &[Tests] = &[
    ("e2e", "rolling::upgrade"),
    ("drills", "upgrade::three_servers_with_pods"),
    ("drills", "a_node_of_the_last_release_has_dns"),
];
/// For the last release, the only one that a cluster can go back to without further steps.
const OF_THE_LAST_RELEASE: &[Tests] = &[
    (
        "drills",
        "upgrade::three_servers_and_a_node_go_forward_back",
    ),
    ("drills", "a_local_cluster_of_the_last_release"),
    ("drills", "upgrade::defaults"),
    ("drills", "services_of_the_last_release"),
    ("operate", "protections_survive_an_upgrade_from_the_last"),
];

/// The options of `cargo xtask upgrade`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// The releases to upgrade from [default: all]
    #[arg(value_name = "RELEASE", value_parser = PossibleValuesParser::new(RELEASES.map(|it| it.version)))]
    releases: Vec<String>,
}

/// Builds the releases that are not cached, and runs their tests, those of the last release first.
pub(crate) fn run(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    ensure!(peers::is_root()?, "the upgrade tests need root");
    test_target::build_programs(workspace)?;
    let mut commands = Vec::new();
    for (index, release) in RELEASES.iter().enumerate().rev() {
        if !options.releases.is_empty() && !options.releases.iter().any(|it| it == release.version)
        {
            continue;
        }
        let binary = binary(workspace, release, Build::Any)?;
        let tests = if index == 0 { OF_A_NODE } else { OF_A_CLUSTER };
        let of_last = if release.is_last() {
            OF_THE_LAST_RELEASE
        } else {
            &[]
        };
        for (target, filter) in tests.iter().chain(of_last) {
            let listed = run_quietly(test_target::cargo_test(workspace, target)?.args([
                "--",
                "--list",
                NO_RESTARTS,
                filter,
            ]))?;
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
    }
    test_target::run_all(commands)
}

/// The binary of a release, which is built unless it is cached or named by the environment.
pub(crate) fn binary(workspace: &Path, release: &Release, build: Build) -> anyhow::Result<PathBuf> {
    match std::env::var_os(VARIABLE).filter(|_| release.is_last()) {
        Some(binary) => {
            std::fs::canonicalize(binary).with_context(|| format!("failed to find {VARIABLE}"))
        }
        None => release.binary(workspace, build),
    }
}
