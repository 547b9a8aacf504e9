//! Starts an API server on an etcd of its own. Both servers get the same flags and fixtures.

use std::fs;
use std::path::Path;
use std::process::Command;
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

/// A running API server. Dropping it kills both processes and removes their files.
pub(crate) struct Server {
    pub(crate) client: Client,
    process: harness::Process,
    _etcd: harness::Server,
    _directory: tempfile::TempDir,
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
        let port = harness::free_port()?;
        let client = Client::new(port, &pki.ca.cert_pem)?;
        ensure!(binary.is_file(), "failed to find {}", binary.display());
        let mut command = Command::new(std::path::absolute(binary)?);
        if binary.ends_with("pintle") {
            command
                .arg("kube-apiserver")
                .args(harness::short_paths_flag());
        }
        command
            .args(FLAGS)
            .arg(format!("--secure-port={port}"))
            .arg(format!("--etcd-servers={}", etcd.client_url()))
            .arg(format!("--tls-cert-file={}", pki.api_server.cert.display()))
            .arg(format!(
                "--tls-private-key-file={}",
                pki.api_server.key.display()
            ))
            .current_dir(directory.path());
        let mut server = Self {
            client,
            process: harness::Process::start(&mut command, directory.path().join("log")),
            _etcd: etcd,
            _directory: directory,
        };
        server.wait_for("/readyz").await?;
        server.install_fixtures().await?;
        server.check_coverage().await?;
        Ok(server)
    }

    /// Fails with the end of the log if the process has exited.
    pub(crate) fn check_running(&mut self) -> anyhow::Result<()> {
        if !self.process.is_running() {
            let status = self.process.wait();
            let log = harness::tail(&self.process.log());
            bail!("the API server exited ({status}):\n{log}");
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
                start.elapsed() < harness::DEADLINE,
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
