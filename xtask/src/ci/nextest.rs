//! Runs tests with cargo-nextest. `.config/nextest.toml` has their groups and timeouts.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use serde_json::Value;

use super::times;
use crate::partition::Partition;
use crate::{cargo, conda, needs, peers, run_quietly, run_visibly, test_binaries};

const VERSION: &str = "0.9.132";
/// With these two files a run does not call cargo, whose lock the linters hold.
const BINARIES: &str = "target/gate/binaries.json";
const METADATA: &str = "target/gate/metadata.json";

/// Tests with several store members, whose elections and leases suffer if the CPU is busy.
const ELECTIONS: &str = "
  binary_id(pintle::replication) | binary_id(interop::failover) | binary_id(failover::table)
  | (binary_id(pintle::etcdctl) & test(/^(cluster|failover)::/))
  | (binary_id(pintle::kube) & test(/^kills::.*a_store_that_loses/))
  | (binary_id(pintle::operate) & test(/^(chaos|servers)::/))
";

/// Modules named `long` hold expensive tests of what seldom changes, or of what a cheaper test also covers.
const LONG: &str = "test(/(^|::)long::/)";

/// A part of the tests. Together the four combinations have each test once.
#[derive(Clone, Copy)]
pub(super) struct Selection {
    pub(super) is_long: bool,
    pub(super) has_elections: bool,
}

impl Selection {
    fn arguments(self) -> Vec<String> {
        let set = |is_included, filter: &str| {
            let negation = if is_included { "" } else { "not " };
            format!("({negation}({}))", filter.replace('\n', ""))
        };
        let long = set(self.is_long, LONG);
        let elections = set(self.has_elections, ELECTIONS);
        let mut arguments = vec![format!("--filterset={long} & {elections}")];
        if self.has_elections {
            arguments.push("--test-threads=2".to_owned());
        }
        arguments
    }
}

/// Returns the program, after installing it if necessary. Without micromamba it is compiled, which takes minutes.
pub(super) fn install(workspace: &Path) -> anyhow::Result<PathBuf> {
    let prefix = workspace.join(format!("target/peers/nextest-{VERSION}"));
    let program = prefix.join("bin/cargo-nextest");
    let download = || conda::create(&prefix, &[format!("cargo-nextest={VERSION}")]);
    if program.is_file() || (needs::missing("micromamba").is_none() && download().is_ok()) {
        return Ok(program);
    }
    let mut install = cargo();
    install.args(["install", "--locked", "--debug", "cargo-nextest"]);
    run_visibly(install.args(["--version", VERSION, "--root"]).arg(&prefix))?;
    Ok(program)
}

/// Records the test binaries that have just been built.
pub(super) fn list_binaries(workspace: &Path) -> anyhow::Result<()> {
    let list = |tests: Vec<&str>| -> anyhow::Result<Value> {
        let mut list = nextest(workspace, "list")?;
        list.arg("--workspace").args(tests);
        list.args(["--list-type=binaries-only", "--message-format=json"]);
        serde_json::from_str(&run_quietly(&mut list)?).context("failed to read nextest's list")
    };
    let [usual, named] = test_binaries::tests().map(list);
    let (mut binaries, named) = (usual?, named?);
    for (id, binary) in named["rust-binaries"].as_object().into_iter().flatten() {
        binaries["rust-binaries"][id] = binary.clone();
    }
    // Only a package with an integration test has its programs listed.
    let programs = &named["rust-build-meta"]["non-test-binaries"];
    for (package, programs) in programs.as_object().into_iter().flatten() {
        binaries["rust-build-meta"]["non-test-binaries"][package] = programs.clone();
    }
    let mut metadata = cargo();
    metadata.args(["metadata", "--format-version=1"]);
    let metadata = run_quietly(metadata.current_dir(workspace))?;
    fs::create_dir_all(workspace.join("target/gate")).context("failed to create target/gate")?;
    for (file, printed) in [(BINARIES, binaries.to_string()), (METADATA, metadata)] {
        fs::write(workspace.join(file), printed)
            .with_context(|| format!("failed to write {file}"))?;
    }
    Ok(())
}

/// Runs the selected tests, also after one has failed.
pub(super) fn run(
    workspace: &Path,
    selection: Selection,
    partition: Option<Partition>,
) -> anyhow::Result<()> {
    run_visibly(
        nextest(workspace, "run")?
            .args(selection.arguments())
            .args([
                "--binaries-metadata",
                BINARIES,
                "--cargo-metadata",
                METADATA,
            ])
            .args(partition.map(|part| format!("--partition=slice:{part}")))
            .envs(peers::test_environment(workspace)?)
            .env("PINTLE_TEST_SKIPS", workspace.join(times::SKIPS))
            .env("PINTLE_TIMES", workspace.join(times::TESTS)),
    )
}

/// A command with the environment of [`cargo`], which nextest passes on to it.
fn nextest(workspace: &Path, subcommand: &str) -> anyhow::Result<Command> {
    let mut nextest = Command::new(install(workspace)?);
    for (name, value) in cargo().get_envs() {
        match value {
            Some(value) => nextest.env(name, value),
            None => nextest.env_remove(name),
        };
    }
    nextest.args(["nextest", subcommand]).current_dir(workspace);
    Ok(nextest)
}
