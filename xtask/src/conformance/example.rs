//! Checks the three-tier example as a user would, and a clone of its cluster.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::ensure;

use super::cluster::Cluster;
use crate::local_cluster::LocalCluster;
use crate::process::wait_for;
use crate::{run_quietly, say};

const TIMEOUT: Duration = Duration::from_secs(180);
const ENTRY: &str = "it's still here";

/// The clients of the example.
struct Guestbook<'a> {
    kubectl: &'a Path,
    certificate: PathBuf,
}

pub(super) fn run(
    workspace: &Path,
    cluster: &mut Cluster,
    kubectl: &Path,
    directory: &Path,
) -> anyhow::Result<()> {
    let certificate = directory.join("guestbook.crt");
    let book = Guestbook {
        kubectl,
        certificate,
    };
    let local = &cluster.local;
    book.deploy(local, &workspace.join("docs/examples/three-tier.yaml"))?;
    book.write(local, ENTRY)?;
    book.check(local, &[ENTRY], "after one was written")?;

    let connect = |address: &str| {
        let mut exec = book.kubectl(local, "exec deployment/web -- timeout 3 bash -c");
        run_quietly(exec.arg(format!("exec 3<>/dev/tcp/{address}")))
    };
    ensure!(
        connect("database/5432").is_err(),
        "the web tier reaches the database"
    );
    connect("app/8080")?;
    say("ok: the web tier reaches the application, but not the database")?;

    run_quietly(&mut book.kubectl(local, "delete pod database-0"))?;
    book.check(local, &[ENTRY], "after the database's pod was deleted")?;
    cluster.restart()?;
    book.check(&cluster.local, &[ENTRY], "after a stop and a start")?;

    let (source, clone) = (&cluster.local, cluster.local.clone_as("clone")?);
    book.write(&clone, "in the clone")?;
    book.write(source, "in the source")?;
    book.check(&clone, &[ENTRY, "in the clone"], "in a clone")?;
    drop(clone);
    book.check(source, &[ENTRY, "in the source"], "in its source")
}

impl Guestbook<'_> {
    fn deploy(&self, cluster: &LocalCluster, manifest: &Path) -> anyhow::Result<()> {
        run_quietly(self.kubectl(cluster, "apply -f").arg(manifest))?;
        let wait = "wait --for=condition=Complete job/setup --timeout=3m";
        run_quietly(&mut self.kubectl(cluster, wait))?;
        let template = r#"--output=go-template={{index .data "tls.crt" | base64decode}}"#;
        let certificate = run_quietly(self.kubectl(cluster, "get secret tls").arg(template))?;
        Ok(fs::write(&self.certificate, certificate)?)
    }

    fn write(&self, cluster: &LocalCluster, entry: &str) -> anyhow::Result<()> {
        self.page(cluster)?;
        run_quietly(self.curl(cluster)?.args(["--data-binary", entry])).map(drop)
    }

    fn check(&self, cluster: &LocalCluster, entries: &[&str], when: &str) -> anyhow::Result<()> {
        let page = self.page(cluster)?;
        let expected = format!("{}\nvisits: ", entries.join("\n"));
        ensure!(page.starts_with(&expected), "the page {when} is {page:?}");
        say(&format!("ok: the entries are served over TLS {when}"))
    }

    fn page(&self, cluster: &LocalCluster) -> anyhow::Result<String> {
        let mut curl = self.curl(cluster)?;
        wait_for("the guestbook", TIMEOUT, || Ok(run_quietly(&mut curl).ok()))
    }

    fn curl(&self, cluster: &LocalCluster) -> anyhow::Result<Command> {
        let mut curl = cluster.client(Path::new("curl"));
        curl.args(["--silent", "--show-error", "--fail", "--max-time", "10"])
            .arg("--cacert")
            .arg(&self.certificate)
            .arg("--resolve")
            .arg(format!("guestbook.example:443:{}", cluster.address()?))
            .arg("https://guestbook.example/");
        Ok(curl)
    }

    /// kubectl with arguments that are separated by spaces.
    fn kubectl(&self, cluster: &LocalCluster, arguments: &str) -> Command {
        let mut command = cluster.client(self.kubectl);
        command.arg("--namespace=guestbook");
        command.args(arguments.split(' '));
        command
    }
}
