//! `cargo xtask test apiextensions` and `controller-runtime`: the tests of the two Go modules that operators rest on,
//! with Pintle as their etcd and kube-apiserver.
//!
//! A run has namespaces of its own, in which etcd's default port is free and which no server outlives. Each Go test
//! has its own process, so that a panic ends no other.

mod output;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;
use sha2::{Digest as _, Sha256};

use crate::conformance::create_run_directory;
use crate::conformance::report::Report;
use crate::expected::Expected;
use crate::process::{self, Process};
use crate::results::{self, State, Test};
use crate::{isolation, peers, run_quietly, say};

pub(crate) const APIEXTENSIONS: Suite = Suite {
    name: "apiextensions",
    module: "k8s.io/apiextensions-apiserver",
    packages: &["test/integration", "test/integration/conversion"],
    uses_envtest: false,
};

/// `pkg/client/apiutil` is left out, because it downloads Kubernetes' programs.
pub(crate) const CONTROLLER_RUNTIME: Suite = Suite {
    name: "controller-runtime",
    module: "sigs.k8s.io/controller-runtime",
    packages: &["pkg/envtest", "pkg/client", "pkg/cache"],
    uses_envtest: true,
};

/// The Go module that pins both suites.
const SOURCE: &str = "tests/support/peers/operators";
/// Its copy, with copies of the suites' modules below it.
const STAGE: &str = "target/peers/operators";

/// The tests of a Go module.
pub(crate) struct Suite {
    name: &'static str,
    module: &'static str,
    packages: &'static [&'static str],
    /// Such tests start their own store, and report their specs through ginkgo.
    uses_envtest: bool,
}

/// What the tests of one run share.
struct Run<'a> {
    workspace: &'a Path,
    suite: &'a Suite,
    /// Holds the logs, and Pintle's roles in `bin`.
    directory: PathBuf,
}

/// Builds the suite, and runs the Go tests whose names match a regular expression.
pub(crate) fn run(workspace: &Path, suite: &Suite, pattern: &str) -> anyhow::Result<()> {
    let Some(pintle) = isolation::binary() else {
        stage(workspace).with_context(|| format!("failed to prepare {STAGE}"))?;
        for package in suite.packages {
            let path = format!("{}/{package}", suite.module);
            let out = workspace.join(STAGE).join(base_name(package));
            peers::test_binary(&workspace.join(STAGE), &out, &path, &binary_name(package))?;
        }
        return isolation::enter(workspace, None);
    };
    let expected = Expected::read(workspace)?.of(suite.name);
    let run = Run {
        workspace,
        suite,
        directory: create_run_directory(&workspace.join("target").join(suite.name))?,
    };
    say(&format!("== logs are in {}", run.directory.display()))?;
    process::catch_interrupts()?;
    let roles = run.directory.join("bin");
    run_quietly(Command::new(pintle).args(["install", "--dir"]).arg(&roles))?;
    let _store = if suite.uses_envtest {
        None
    } else {
        Some(run.start_store()?)
    };
    results::announce_start()?;
    let mut tests = Vec::new();
    for package in suite.packages {
        let names = run_quietly(run.command(package).args(["-test.list", pattern]))?;
        for name in names.lines().filter(|name| name.starts_with("Test")) {
            for mut test in run.test(package, name)? {
                test.name = format!("{} {}", base_name(package), test.name);
                test.announce()?;
                tests.push(test);
            }
        }
    }
    expected.check(&tests)
}

impl Run<'_> {
    fn start_store(&self) -> anyhow::Result<Process> {
        let mut etcd = Command::new(self.directory.join("bin/etcd"));
        etcd.current_dir(&self.directory);
        let store = Process::start_logged(&mut etcd, &self.directory.join("etcd.log"))?;
        process::wait_for("the store", Duration::from_secs(120), || {
            let mut etcdctl = Command::new(self.directory.join("bin/etcdctl"));
            Ok(run_quietly(etcdctl.args(["endpoint", "health"])).ok())
        })?;
        Ok(store)
    }

    /// Runs one Go test, and returns the results of its subtests or specs.
    fn test(&self, package: &str, name: &str) -> anyhow::Result<Vec<Test>> {
        let log = self
            .directory
            .join(format!("{}-{name}.log", base_name(package)));
        let specs = log.with_extension("json");
        let mut command = self.command(package);
        command.args(["-test.v", "-test.timeout=20m"]);
        command.arg(format!("-test.run=^{name}$"));
        if self.suite.uses_envtest {
            command.arg("-ginkgo.no-color");
            command.arg("-ginkgo.json-report").arg(&specs);
        }
        let mut running = Process::start_logged(&mut command, &log)?;
        let status = process::wait_for(name, Duration::MAX, || running.status())?;
        let mut tests = if specs.exists() {
            let mut report = Report::default();
            report.add(&fs::read(&specs)?)?;
            report.into_tests()
        } else {
            output::results(&String::from_utf8_lossy(&fs::read(&log)?))
        };
        // Go exits with 1 after failed tests, and with 2 after a panic or a timeout, which cut the test short.
        let has_failure = tests.iter().any(|test| test.state == State::Failed);
        if tests.is_empty() || status.code() != Some(has_failure.into()) {
            tests.push(Test::new(State::Failed, name, &status.to_string()));
        }
        Ok(tests)
    }

    /// A package's test binary, in the directory of its test data. It inherits no variable, since several would point
    /// it at other programs or at an existing cluster.
    fn command(&self, package: &str) -> Command {
        let stage = self.workspace.join(STAGE);
        let programs = stage.join(base_name(package)).join("bin");
        let mut command = Command::new(programs.join(binary_name(package)));
        command
            .current_dir(stage.join(self.suite.module).join(package))
            .env_clear()
            .env("HOME", &self.directory)
            .env("TMPDIR", &self.directory)
            .env("KUBEBUILDER_ASSETS", self.directory.join("bin"))
            .env("KUBEBUILDER_CONTROLPLANE_START_TIMEOUT", "2m");
        command
    }
}

/// Copies the modules out of Go's cache, in which no file can be replaced, and puts our test server into the copy.
fn stage(workspace: &Path) -> anyhow::Result<()> {
    let source = workspace.join(SOURCE);
    let stage = workspace.join(STAGE);
    let server = fs::read(source.join("testserver/testserver.go"))?;
    let mut manifest = fs::read_to_string(source.join("go.mod"))?;
    // A build is stamped with the manifest, so a changed server must change it.
    manifest += &format!("// {:02x?}\n", Sha256::digest(&server).to_vec());
    let modules = [APIEXTENSIONS.module, CONTROLLER_RUNTIME.module];
    manifest.extend(modules.map(|module| format!("replace {module} => ./{module}\n")));
    // The manifest is written last, so it stands for a complete copy.
    if fs::read_to_string(stage.join("go.mod")).is_ok_and(|staged| staged == manifest) {
        fs::copy(source.join("go.sum"), stage.join("go.sum"))?;
        return Ok(());
    }
    if stage.exists() {
        fs::remove_dir_all(&stage)?;
    }
    for module in modules {
        let go = |arguments: &[&str]| {
            let mut go = Command::new("go");
            run_quietly(go.args(arguments).arg(module).current_dir(&source))
        };
        go(&["mod", "download"])?;
        let original = go(&["list", "-m", "-f={{.Dir}}"])?;
        let copy = stage.join(module);
        fs::create_dir_all(&copy)?;
        let arguments = ["-rT", "--no-preserve=mode", original.trim()];
        run_quietly(Command::new("cp").args(arguments).arg(&copy))?;
    }
    let copy = stage.join(APIEXTENSIONS.module);
    fs::write(copy.join("pkg/cmd/server/testing/testserver.go"), server)?;
    fs::copy(source.join("go.sum"), stage.join("go.sum"))?;
    Ok(fs::write(stage.join("go.mod"), manifest)?)
}

fn base_name(package: &str) -> &str {
    package.rsplit('/').next().unwrap_or(package)
}

/// Go's own name for it, which tests expect as their field manager.
fn binary_name(package: &str) -> String {
    format!("{}.test", base_name(package))
}
