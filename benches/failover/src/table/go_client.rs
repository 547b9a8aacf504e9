//! The load of etcd's Go client: builds and drives the program in `tests/replication/chaos/table`.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

use super::Settings;
use super::access::{Certificates, PASSWORD};
use super::measurements::{Roles, Sample};
use super::testbed::Testbed;

/// Long enough to download every dependency.
const BUILD_LIMIT: Duration = Duration::from_secs(600);
/// Longer than the program's own limits.
const RESPONSE_LIMIT: Duration = Duration::from_secs(120);

/// Builds the program, and returns its path. The first build needs the network, so it precedes the private namespace.
///
/// # Errors
/// If Go is missing or the build fails.
pub fn build_go_client() -> anyhow::Result<PathBuf> {
    let program = harness::target_dir()?.join("replication/table");
    let mut go = std::process::Command::new(harness::tool("go", "install Go 1.26 or newer")?);
    go.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/replication/chaos"))
        .args(["build", "-mod=readonly", "-buildvcs=false", "-o"])
        .arg(&program)
        .arg("./table");
    let output = harness::output(&mut go, BUILD_LIMIT)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "failed to build the Go client:\n{errors}"
    );
    Ok(program)
}

/// The running program. Dropping it kills it.
pub(super) struct GoClient {
    child: Child,
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
}

impl GoClient {
    pub(super) fn start(
        testbed: &Testbed<'_>,
        settings: &Settings,
        roles: Roles,
        prefix: &str,
    ) -> anyhow::Result<GoClient> {
        let config = serde_json::json!({
            "endpoints": testbed.endpoints(),
            "ca": testbed.tls.as_ref().map(Certificates::ca),
            "password": PASSWORD,
            "prefix": prefix,
            "leader": roles.leader,
            "healthy": roles.healthy,
            "leases": settings.leases,
            "pace": settings.pace.as_nanos(),
            "ttl": settings.ttl,
            "settle": settings.settle.as_secs(),
        });
        let mut child = Command::new(&settings.go_client)
            .arg(config.to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .context("failed to start the Go client")?;
        Ok(GoClient {
            input: child.stdin.take().expect("it is piped"),
            output: BufReader::new(child.stdout.take().expect("it is piped")).lines(),
            child,
        })
    }

    /// Waits until all its loads run.
    pub(super) async fn ready(&mut self) -> anyhow::Result<()> {
        let line = self.line().await?;
        ensure!(line == "ready", "the Go client printed {line:?}");
        Ok(())
    }

    pub(super) async fn send(&mut self, command: &str) -> anyhow::Result<()> {
        let line = format!("{command}\n");
        let written = self.input.write_all(line.as_bytes()).await;
        written.context("the Go client has exited")
    }

    pub(super) async fn finish(mut self) -> anyhow::Result<Vec<Sample>> {
        self.send("end").await?;
        let samples = serde_json::from_str(&self.line().await?)?;
        self.child.wait().await?;
        Ok(samples)
    }

    async fn line(&mut self) -> anyhow::Result<String> {
        let line = tokio::time::timeout(RESPONSE_LIMIT, self.output.next_line()).await;
        line.context("the Go client does not respond")??
            .context("the Go client has exited")
    }
}
