//! Starts an API server on an etcd of its own. Both servers get the same flags and fixtures.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, SystemTime};

use anyhow::{Context, bail, ensure};
use serde_json::Value;

use crate::client::{ADMIN, Client, GUEST, succeeded};
use crate::episode::Step;
use crate::generate::SUBRESOURCES;
use crate::target::{fixtures, group_version_path, items, target_of, targets, text};

const FLAGS: [&str; 12] = [
    "--bind-address=127.0.0.1",
    "--advertise-address=127.0.0.1",
    "--endpoint-reconciler-type=none",
    "--etcd-compaction-interval=0",
    "--authorization-mode=Node,RBAC",
    "--token-auth-file=tokens.csv",
    "--allow-privileged=true",
    "--service-cluster-ip-range=10.96.0.0/16",
    "--service-account-issuer=https://kubernetes.default.svc",
    "--service-account-key-file=sa.pub",
    "--service-account-signing-key-file=sa.key",
    "--cert-dir=.",
];

/// How long a start may take on a busy machine.
const START_LIMIT: Duration = Duration::from_secs(300);

/// A running API server. Dropping it kills both processes and removes their files.
pub(crate) struct Server {
    pub(crate) client: Client,
    child: Child,
    _etcd: harness::Server,
    directory: tempfile::TempDir,
}

impl Drop for Server {
    fn drop(&mut self) {
        // These fail only if the process has exited.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

impl Server {
    /// `binary` is a kube-apiserver, or the multi-call binary `pintle`.
    pub(crate) async fn start(binary: &Path) -> anyhow::Result<Self> {
        let etcd = harness::Server::start(harness::peers::etcd()?, &["--unsafe-no-fsync"])?;
        let directory = tempfile::TempDir::with_prefix("apidiff-")?;
        let names = pki::Names {
            node: "localhost".into(),
            ..pki::Names::default()
        };
        let pki = pki::ensure(directory.path(), &names, SystemTime::now())?;
        let tokens = format!("{ADMIN},admin,admin,system:masters\n{GUEST},guest,guest\n");
        fs::write(directory.path().join("tokens.csv"), tokens)?;
        let log = File::create(directory.path().join("log"))?;
        let port = harness::free_port()?;
        let client = Client::new(port, &pki.ca.cert_pem)?;
        let child = Command::new(std::path::absolute(binary)?)
            .args(binary.ends_with("pintle").then_some("kube-apiserver"))
            .args(FLAGS)
            .arg(format!("--secure-port={port}"))
            .arg(format!("--etcd-servers={}", etcd.client_url()))
            .arg(format!("--tls-cert-file={}", pki.api_server.cert.display()))
            .arg(format!(
                "--tls-private-key-file={}",
                pki.api_server.key.display()
            ))
            .current_dir(directory.path())
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("start {}", binary.display()))?;
        let mut server = Self {
            client,
            child,
            _etcd: etcd,
            directory,
        };
        server.wait_for("/readyz").await?;
        server.install_fixtures().await?;
        server.check_coverage().await?;
        Ok(server)
    }

    /// Fails with the end of the log if the process has exited.
    pub(crate) fn check_running(&mut self) -> anyhow::Result<()> {
        if let Some(status) = self.child.try_wait()? {
            let log = fs::read_to_string(self.directory.path().join("log"))?;
            let lines: Vec<&str> = log.lines().collect();
            bail!(
                "the API server exited ({status}):\n{}",
                lines[lines.len().saturating_sub(20)..].join("\n")
            );
        }
        Ok(())
    }

    /// Polls a path until it succeeds, and returns the body.
    async fn wait_for(&mut self, path: &str) -> anyhow::Result<Value> {
        let start = std::time::Instant::now();
        loop {
            let mut response = self.client.send(&Step::new("get", "GET", path)).await;
            if succeeded(&response) {
                return Ok(response["body"].take());
            }
            self.check_running()?;
            ensure!(
                start.elapsed() < START_LIMIT,
                "GET {path} keeps failing: {response}"
            );
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    async fn install_fixtures(&mut self) -> anyhow::Result<()> {
        for object in fixtures() {
            let target = target_of(&object).context("a fixture has an unknown kind")?;
            let create = Step::new("create", "POST", &target.collection("")).json(object);
            let response = self.client.send(&create).await;
            ensure!(
                succeeded(&response),
                "failed to create a fixture: {response}"
            );
        }
        // The first request for a custom resource starts its watch cache.
        for target in targets().iter().filter(|target| target.type_id.is_none()) {
            self.wait_for(&format!("{}?resourceVersion=0", target.collection("")))
                .await?;
        }
        Ok(())
    }

    /// Fails if discovery lists a resource or subresource for which no requests are generated.
    async fn check_coverage(&mut self) -> anyhow::Result<()> {
        let groups = self.wait_for("/apis").await?;
        let versions = items(&groups["groups"])
            .iter()
            .flat_map(|group| items(&group["versions"]));
        for version in versions
            .map(|version| text(&version["groupVersion"]))
            .chain(["v1"])
        {
            let list = self.wait_for(&group_version_path(version)).await?;
            for name in items(&list["resources"])
                .iter()
                .map(|resource| text(&resource["name"]))
            {
                let (plural, subresource) = name.split_once('/').unwrap_or((name, ""));
                let covered = targets().iter().any(|target| {
                    (target.api_version == version && target.plural == plural)
                        && (subresource.is_empty()
                            || (target.has(subresource) && SUBRESOURCES.contains(&subresource)))
                });
                ensure!(
                    covered,
                    "{name} of {version} is served, but has no sample or generator"
                );
            }
        }
        Ok(())
    }
}
