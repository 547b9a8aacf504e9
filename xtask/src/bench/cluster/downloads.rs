//! The layers that two clusters in a row download, when each of their nodes runs the same image.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

use serde_json::json;

use crate::images::{Image, Registry};
use crate::local_cluster::Host;
use crate::run_quietly;

const IMAGE: &str = "registry.example/busybox:1";
const SUBNET: &str = "--subnet=10.213.1.0/24";
const GATEWAY: Ipv4Addr = Ipv4Addr::new(10, 213, 1, 1);

/// Returns the downloads of the first and of the second cluster. They start from an empty state directory.
pub(super) fn count(host: &Host, kubectl: &Path, image: &Image) -> anyhow::Result<[usize; 2]> {
    let host = Host {
        pintle: host.pintle.clone(),
        directory: host.directory.join("downloads"),
    };
    if host.directory.exists() {
        fs::remove_dir_all(&host.directory)?;
    }
    fs::create_dir(&host.directory)?;
    let log = host.directory.join("registry.log");
    let served = image.clone();
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    let registry = Registry::start(listener, &log, move |_| Ok(Some(served.manifest())))?;
    let hosts = host.directory.join("certs.d");
    registry.write_hosts(&hosts, GATEWAY.into())?;

    let total_after = |name: &str| {
        run_on_every_node(&host, name, kubectl, &hosts)?;
        let requests = fs::read_to_string(&log)?;
        let is_download = |line: &&str| {
            line.starts_with("GET ") && image.layer_digests().any(|it| line.contains(it))
        };
        anyhow::Ok(requests.lines().filter(is_download).count())
    };
    let first = total_after("first")?;
    Ok([first, total_after("second")? - first])
}

fn run_on_every_node(host: &Host, name: &str, kubectl: &Path, hosts: &Path) -> anyhow::Result<()> {
    let hosts = format!("--registry-config-dir={}", hosts.display());
    let cluster = host.create(name, &["--servers=3", "--nodes=2", SUBNET, "--", &hosts])?;
    for node in cluster.nodes()? {
        let overrides = json!({"spec": {"nodeName": node.name}});
        let mut run = cluster.client(kubectl);
        run.args(["run", &node.name, "--image", IMAGE, "--command"]);
        run.arg(format!("--overrides={overrides}"));
        run_quietly(run.args(["--", "sleep", "600"]))?;
    }
    let wait = [
        "wait",
        "pods",
        "--all",
        "--for=condition=Ready",
        "--timeout=2m",
    ];
    run_quietly(cluster.client(kubectl).args(wait)).map(drop)
}
