//! Builds the test binaries of the workspace and runs them two at a time; `cargo test` runs one at a time.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::thread;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use serde_json::Value;

use crate::failures::Failures;

/// The programs that tests start.
const PROGRAMS: [&str; 6] = [
    "pintle",
    "etcd",
    "etcdctl",
    "etcdutl",
    "kubelet",
    "pintle-runtime",
];

/// Binaries that run containers. They share the host's cgroups, so one runs at a time.
const WITH_CONTAINERS: [&str; 5] = [
    "clusterdiff sample",
    "pintle node",
    "pintle operate",
    "runtime cri",
    "kubelet containers",
];

/// The longest of the others. They start first, so that both workers finish at about the same time.
const LONGEST: [&str; 5] = [
    "pintle e2e",
    "pintle kube",
    "pintle crash",
    "pintle compat",
    "pintle etcdctl",
];

/// A built test target.
#[derive(Debug, PartialEq)]
pub(crate) struct Binary {
    /// The package and the target, such as `pintle kube`.
    name: String,
    executable: PathBuf,
    /// The package's directory, which cargo makes the working directory of a test.
    directory: PathBuf,
}

/// Cargo's arguments for the programs that tests start. Every build selects the whole workspace: another selection
/// resolves other features, and would compile the dependencies again.
pub(crate) fn programs() -> impl Iterator<Item = &'static str> {
    let programs = PROGRAMS.into_iter().flat_map(|name| ["--bin", name]);
    ["build", "--workspace"].into_iter().chain(programs)
}

/// Builds the programs and the tests.
pub(crate) fn build(workspace: &Path) -> anyhow::Result<Vec<Binary>> {
    let output = crate::cargo()
        .args(programs())
        .args(["--tests", "--example", "flags"])
        .arg("--message-format=json-render-diagnostics")
        .current_dir(workspace)
        .stderr(Stdio::inherit())
        .output()
        .context("failed to start cargo")?;
    ensure!(output.status.success(), "the build failed");
    let messages = String::from_utf8_lossy(&output.stdout);
    let binaries: Vec<Binary> = messages.lines().filter_map(parse_artifact).collect();
    ensure!(!binaries.is_empty(), "cargo reported no test binaries");
    Ok(binaries)
}

/// Runs all binaries, also after one has failed. The error repeats the output of the failed tests.
pub(crate) fn run(workspace: &Path, binaries: Vec<Binary>) -> anyhow::Result<()> {
    let environment = crate::peers::test_environment(workspace)?;
    let (with_containers, others) = order(binaries);
    let others = Mutex::new(others);
    let next = || others.lock().expect("no worker panics").pop_front();
    let work = |first: Vec<Binary>| -> anyhow::Result<String> {
        let queue = first.into_iter().chain(std::iter::from_fn(next));
        queue.map(|binary| binary.run(&environment)).collect()
    };
    let report = thread::scope(|scope| {
        let second = scope.spawn(|| work(Vec::new()));
        let first = work(with_containers);
        anyhow::Ok(first? + &second.join().expect("no worker panics")?)
    })?;
    ensure!(report.is_empty(), "tests failed\n{report}");
    Ok(())
}

impl Binary {
    /// Runs the tests and prints their output in one piece. Returns a report, which is empty if they passed.
    fn run(&self, environment: &[(&str, String)]) -> anyhow::Result<String> {
        crate::say(&format!("== testing {}", self.name))?;
        let start = Instant::now();
        let output = Command::new(&self.executable)
            .envs(environment.iter().cloned())
            .current_dir(&self.directory)
            .stderr(Stdio::inherit())
            .output()
            .with_context(|| format!("failed to start {}", self.executable.display()))?;
        let (printed, name) = (String::from_utf8_lossy(&output.stdout), &self.name);
        let seconds = start.elapsed().as_secs();
        writeln!(std::io::stdout(), "== {name}: {seconds} s{printed}")?;
        if output.status.success() {
            return Ok(String::new());
        }
        let mut failures = Failures::default();
        printed.lines().for_each(|line| failures.read(line));
        Ok(format!("{name}: {}\n{}", output.status, failures.report))
    }
}

/// The test binary in one of cargo's JSON messages, if it reports one.
fn parse_artifact(line: &str) -> Option<Binary> {
    let message: Value = serde_json::from_str(line).ok()?;
    if message["profile"]["test"] != true {
        return None;
    }
    let directory = Path::new(message["manifest_path"].as_str()?).parent()?;
    // `path+file:///…/store#0.1.0`, or `path+file:///…/main#pintle@0.1.0` if the directory has another name.
    let (url, fragment) = message["package_id"].as_str()?.rsplit_once('#')?;
    let package = match fragment.split_once('@') {
        Some((name, _)) => name,
        None => url.rsplit('/').next()?,
    };
    let target = match message["target"]["kind"][0].as_str()? {
        "test" => message["target"]["name"].as_str()?,
        kind => kind,
    };
    Some(Binary {
        name: format!("{package} {target}"),
        executable: message["executable"].as_str()?.into(),
        directory: directory.to_owned(),
    })
}

/// Splits off the binaries that run containers, and sorts the others with the longest first.
fn order(mut binaries: Vec<Binary>) -> (Vec<Binary>, VecDeque<Binary>) {
    binaries.sort_by_key(|binary| {
        let rank = LONGEST.iter().position(|name| *name == binary.name);
        (rank.unwrap_or(LONGEST.len()), binary.name.clone())
    });
    let has_containers = |binary: &Binary| WITH_CONTAINERS.contains(&binary.name.as_str());
    let (with_containers, others): (Vec<_>, Vec<_>) =
        binaries.into_iter().partition(has_containers);
    (with_containers, others.into())
}
