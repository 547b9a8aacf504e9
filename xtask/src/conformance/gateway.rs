//! Runs Gateway API's conformance suite, with the features that the GatewayClass declares.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;

use super::cluster::Cluster;
use crate::process::{Process, wait_for};
use crate::{run_quietly, say};

const TIMEOUT: Duration = Duration::from_secs(45 * 60);

pub(super) fn run(
    cluster: &Cluster,
    programs: &Path,
    kubectl: &Path,
    directory: &Path,
    flags: &[String],
) -> anyhow::Result<()> {
    wait_for("the GatewayClass", TIMEOUT, || {
        let wait = ["wait", "--for=condition=Accepted", "gatewayclass/pintle"];
        Ok(run_quietly(cluster.local.client(kubectl).args(wait)).ok())
    })?;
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
        .arg("-conformance-profiles=GATEWAY-HTTP,GATEWAY-GRPC")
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
    ensure!(status.success(), "the suite failed; see {}", log.display());
    Ok(())
}
