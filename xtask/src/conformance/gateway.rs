//! Runs Gateway API's conformance suite, with the features that the GatewayClass declares.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};

use super::cluster::Cluster;
use crate::expected::Expected;
use crate::process::{Process, wait_for};
use crate::results::{State, Test};
use crate::{run_quietly, say};

const TIMEOUT: Duration = Duration::from_secs(45 * 60);

pub(super) fn run(
    cluster: &Cluster,
    programs: &Path,
    kubectl: &Path,
    directory: &Path,
    flags: &[String],
    expected: &Expected,
) -> anyhow::Result<()> {
    wait_for("the GatewayClass", TIMEOUT, || {
        let wait = ["wait", "--for=condition=Accepted", "gatewayclass/pintle"];
        Ok(run_quietly(cluster.local.client(kubectl).args(wait)).ok())
    })?;
    // The suite's Gateways have the same ports.
    let settings = "create configmap -n kube-system pintle-gateway --from-literal=sharedAddress=*";
    run_quietly(cluster.local.client(kubectl).args(settings.split(' ')))?;
    let (log, report) = (
        directory.join("gateway.log"),
        directory.join("gateway.yaml"),
    );
    say(&format!("== running the tests: {}", log.display()))?;
    let mut command = cluster.local.client(&programs.join("gateway.test"));
    command
        .args([
            "-test.v",
            "-test.run=TestConformance",
            "-gateway-class=pintle",
        ])
        .arg("-conformance-profiles=GATEWAY-HTTP,GATEWAY-GRPC,GATEWAY-TLS")
        .args([
            "-organization=pintle",
            "-project=pintle",
            "-contact=none",
            "-url=https://pintle.invalid",
        ])
        .arg(concat!("-version=", env!("CARGO_PKG_VERSION")))
        .arg(format!("-report-output={}", report.display()))
        .args(flags);
    let mut tests = Process::start_logged(&mut command, &log)?;
    let status = wait_for("the tests", TIMEOUT, || {
        cluster.check()?;
        tests.status()
    })?;
    say(&fs::read_to_string(&report).unwrap_or_default())?;
    let output = fs::read(&log).with_context(|| format!("failed to read {}", log.display()))?;
    let tests = results(&String::from_utf8_lossy(&output));
    tests.iter().try_for_each(Test::announce)?;
    ensure!(status.success(), "the suite failed; see {}", log.display());
    expected.check(&tests)
}

/// The results of the selected tests in the output of `go test -v`. A subtest counts only if it skipped itself.
fn results(output: &str) -> Vec<Test> {
    let result = |line: &str| {
        let (state, rest) = line
            .trim_start()
            .strip_prefix("--- ")?
            .split_once(": TestConformance/")?;
        let name = rest.split(' ').next()?;
        if state != "SKIP" {
            return (!name.contains('/')).then(|| Test::of(name, state == "PASS"));
        }
        let logged = output.split_once(&format!("Skipping {name}: "));
        let reason = logged
            .and_then(|(_, rest)| rest.lines().next())
            .unwrap_or_default();
        (reason != "test explicitly skipped").then(|| Test::new(State::Skipped, name, reason))
    };
    output.lines().filter_map(result).collect()
}

#[test]
fn a_skipped_test_has_its_reason() {
    let output = "    x.go:1: Skipping B: suite does not support Mesh
    x.go:2: Skipping C: test explicitly skipped
--- FAIL: TestConformance (2.00s)
    --- PASS: TestConformance/A (1.00s)
        --- PASS: TestConformance/A/part (1.00s)
    --- SKIP: TestConformance/B (0.00s)
    --- SKIP: TestConformance/C (0.00s)
    --- FAIL: TestConformance/D (1.00s)";
    let skipped = Test::new(State::Skipped, "B", "suite does not support Mesh");
    assert_eq!(
        results(output),
        [Test::of("A", true), skipped, Test::of("D", false)]
    );
}
