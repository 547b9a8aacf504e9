//! Checks the three-tier example as a user would, on two nodes.

use std::path::Path;
use std::time::Duration;

use anyhow::ensure;

use super::cluster::Cluster;
use crate::process::wait_for;
use crate::{run_quietly, say};

const TIMEOUT: Duration = Duration::from_secs(180);
const ENTRY: &str = "it's still here";

pub(super) fn run(
    workspace: &Path,
    cluster: &mut Cluster,
    kubectl: &Path,
    directory: &Path,
) -> anyhow::Result<()> {
    let run = |cluster: &Cluster, arguments: &[&str]| {
        run_quietly(
            cluster
                .client(kubectl)
                .arg("--namespace=guestbook")
                .args(arguments),
        )
    };
    let manifest = workspace.join("docs/examples/three-tier.yaml");
    run(cluster, &["apply", "-f", &manifest.display().to_string()])?;
    run(
        cluster,
        &[
            "wait",
            "--for=condition=Complete",
            "job/setup",
            "--timeout=3m",
        ],
    )?;
    let template = r#"--output=go-template={{index .data "tls.crt" | base64decode}}"#;
    let certificate = directory.join("guestbook.crt");
    std::fs::write(
        &certificate,
        run(cluster, &["get", "secret", "tls", template])?,
    )?;

    let request = |cluster: &Cluster, arguments: &[&str]| {
        let mut curl = cluster.outside_client(Path::new("curl"));
        curl.args([
            "--silent",
            "--show-error",
            "--fail",
            "--max-time",
            "10",
            "--cacert",
        ])
        .arg(&certificate);
        curl.arg("--resolve")
            .arg(format!("guestbook.example:443:{}", cluster.address()));
        run_quietly(curl.args(arguments).arg("https://guestbook.example/"))
    };
    let page =
        |cluster: &Cluster| wait_for("the guestbook", TIMEOUT, || Ok(request(cluster, &[]).ok()));
    let check = |cluster: &Cluster, when: &str| {
        let page = page(cluster)?;
        ensure!(
            page.starts_with(&format!("{ENTRY}\nvisits: ")),
            "the page {when} is {page:?}"
        );
        say(&format!("ok: the entry is served over TLS {when}"))
    };
    page(cluster)?;
    request(cluster, &["--data-binary", ENTRY])?;
    check(cluster, "after it was written")?;

    let connect = "exec 3<>/dev/tcp/database/5432";
    let from_web = run(
        cluster,
        &[
            "exec",
            "deployment/web",
            "--",
            "timeout",
            "3",
            "bash",
            "-c",
            connect,
        ],
    );
    ensure!(from_web.is_err(), "the web tier reaches the database");
    let to_app = "exec 3<>/dev/tcp/app/8080";
    run(
        cluster,
        &[
            "exec",
            "deployment/web",
            "--",
            "timeout",
            "3",
            "bash",
            "-c",
            to_app,
        ],
    )?;
    say("ok: the web tier reaches the application, but not the database")?;

    run(cluster, &["delete", "pod", "database-0"])?;
    check(cluster, "after the database's pod was deleted")?;
    cluster.restart(kubectl)?;
    check(cluster, "after `pintle down` and a new start")
}
