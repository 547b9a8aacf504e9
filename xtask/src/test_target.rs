//! Builds and runs single test targets, for the suites outside the gate.

use std::path::Path;
use std::process::Command;

use crate::{cargo, peers, run_visibly, test_binaries};

/// Test targets, and the Go programs that their tests build.
const GO_PROGRAMS: [(&str, &str); 10] = [
    ("replication", "tests/replication/chaos"),
    ("inflate", "tests/kube/go"),
    ("interop", "tests/apiserver"),
    ("interop", "tests/interop/go/v35"),
    ("interop", "tests/interop/go/v350"),
    ("interop", "tests/interop/go/v37"),
    ("kube", "tests/kube/go"),
    ("oracle", "tests/interop/go/cel"),
    ("patches", "tests/interop/go/patches"),
    ("validation", "tests/interop/go/validation"),
];

/// `cargo test` for one test target or for `lib`, with the environment of the gate. The target's Go programs are
/// compiled into Go's cache at once, so that this time does not count as that of a test.
pub(crate) fn cargo_test(workspace: &Path, target: &str) -> anyhow::Result<Command> {
    let environment = peers::test_environment(workspace)?;
    for (_, directory) in GO_PROGRAMS.iter().filter(|(user, _)| *user == target) {
        let mut go = Command::new("go");
        go.args([
            "build",
            "-mod=readonly",
            "-buildvcs=false",
            "-o",
            "/dev/null",
        ]);
        run_visibly(
            go.envs(environment.clone())
                .current_dir(workspace.join(directory)),
        )?;
    }
    let mut command = cargo();
    command.args(["test", "--workspace", "--no-fail-fast"]);
    match target {
        // `--lib` ignores `test = false`, and would build the fuzz targets.
        "lib" => command.args(["--lib", "--exclude", "fuzz"]),
        _ => command.args(["--test", target]),
    };
    command.envs(environment).current_dir(workspace);
    Ok(command)
}

/// Installs the peers, and builds the programs that tests start: `cargo test` builds only those of its own package.
pub(crate) fn build_programs(workspace: &Path) -> anyhow::Result<()> {
    peers::run(workspace)?;
    run_visibly(
        cargo()
            .args(test_binaries::programs())
            .current_dir(workspace),
    )
}

/// Runs every command, also after one has failed, and returns the first error.
pub(crate) fn run_all(mut commands: Vec<Command>) -> anyhow::Result<()> {
    let outcomes = Vec::from_iter(commands.iter_mut().map(run_visibly));
    outcomes.into_iter().collect()
}
