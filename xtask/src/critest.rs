//! `cargo xtask test critest`: the CRI validation suite of cri-tools against containerd and against Pintle's runtime.
//!
//! containerd is the reference: a test that it fails on this machine, with these stand-in images, is not held against
//! Pintle. Each runtime runs with its critest in namespaces of their own, and all processes end with them.

mod images;
mod report;

use std::fs;
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde_json::json;

use crate::images::{Registry, stand_ins};
use crate::netns::Namespace;
use crate::process::{self, Process};
use crate::{cargo, peers, results, run_visibly, say};
use images::Images;
use report::Results;

/// Files that are needed besides those of the stand-in images, and the Debian package each comes from.
const PACKAGES: [(&str, &str); 5] = [
    ("/usr/bin/containerd", "containerd"),
    ("/usr/sbin/runc", "runc"),
    ("/usr/lib/cni/bridge", "containernetworking-plugins"),
    ("/usr/sbin/iptables", "iptables"),
    ("/usr/bin/pgrep", "procps"),
];

/// The registries in the names of critest's images. containerd 1.6 has no `_default` entry.
const REGISTRIES: [&str; 3] = ["registry.k8s.io", "k8s.gcr.io", "gcr.io"];

const TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// critest running against one runtime. The fields are dropped in this order.
struct Run {
    process: Process,
    _registry: Registry,
    _namespace: Namespace,
    directory: PathBuf,
}

/// Builds critest and the runtime, runs the suite against both runtimes, and compares.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    ensure!(peers::is_root()?, "critest needs root");
    peers::install(&[&PACKAGES[..], &stand_ins::PACKAGES].concat())?;
    let critest = peers::critest(workspace)?;
    let pintle = runtime(workspace)?;

    let output = workspace.join("target/critest");
    if output.exists() {
        fs::remove_dir_all(&output)?;
    }
    fs::create_dir_all(&output)?;
    let images = Images::new(&output)?;
    process::catch_interrupts()?;
    say(&format!(
        "== running critest; logs are in {}",
        output.display()
    ))?;
    results::announce_start()?;
    let start =
        |name: &str, runtime: &[&str]| Run::start(&output, name, &critest, runtime, &images);
    let flags = "--listen /run/cri.sock --root ./root --state /run/state --cni-conf-dir /run/cni \
        --registry-config-dir ./hosts --pod-cidr 10.88.0.0/24";
    let pintle: Vec<&str> = pintle
        .iter()
        .map(String::as_str)
        .chain(flags.split(' '))
        .collect();
    let runs = [
        start("containerd", &["containerd", "--config", "containerd.toml"])?,
        start("pintle", &pintle)?,
    ];
    let [reference, ours] = runs.map(Run::finish);
    remove_cgroups();
    let (reference, ours) = (reference?, ours?);
    write!(std::io::stdout(), "{}", report::summary(&reference, &ours))?;
    report::tests(&reference, &ours).try_for_each(|test| test.announce())?;
    report::verdict(&reference, &ours)
}

impl Run {
    fn start(
        output: &Path,
        name: &str,
        critest: &Path,
        runtime: &[&str],
        images: &Images,
    ) -> anyhow::Result<Self> {
        let directory = output.join(name);
        fs::create_dir_all(directory.join("tmp"))?;
        let namespace = Namespace::create(name)?;
        let listener = namespace.listen((Ipv4Addr::LOCALHOST, 0).into())?;
        let images = images.clone();
        let registry = Registry::start(listener, &directory.join("registry.log"), move |name| {
            Ok(images.resolve(name))
        })?;
        registry.write_hosts(&directory.join("hosts"), Ipv4Addr::LOCALHOST.into())?;
        for host in REGISTRIES {
            std::os::unix::fs::symlink("_default", directory.join("hosts").join(host))?;
        }
        if name == "containerd" {
            configure_containerd(&directory)?;
        }
        let mut command = namespace.command("unshare");
        command
            .args([
                "--mount",
                "--ipc",
                "--uts",
                "--pid",
                "--mount-proc",
                "--kill-child",
            ])
            .args(["bash", "-c", include_str!("critest/inside.sh"), "inside.sh"])
            .arg(critest)
            .args(runtime)
            .current_dir(&directory);
        Ok(Self {
            process: Process::start_logged(&mut command, &directory.join("critest.log"))?,
            _registry: registry,
            _namespace: namespace,
            directory,
        })
    }

    fn finish(mut self) -> anyhow::Result<Results> {
        process::wait_for("critest", TIMEOUT, || self.process.status())?;
        let report = fs::read(self.directory.join("report.json"));
        let directory = self.directory.display();
        let report = report.with_context(|| format!("critest wrote no report; see {directory}"))?;
        Results::parse(&report)
    }
}

/// The runtime's command: `PINTLE_RUNTIME`, that role of `PINTLE_TEST_PINTLE`, or else a debug build.
fn runtime(workspace: &Path) -> anyhow::Result<Vec<String>> {
    let find = |binary: PathBuf| {
        let path = fs::canonicalize(&binary)
            .with_context(|| format!("failed to find {}", binary.display()))?;
        path.to_str()
            .map(str::to_owned)
            .context("the runtime's path is not UTF-8")
    };
    if let Some(binary) = std::env::var_os("PINTLE_RUNTIME") {
        return Ok(vec![find(binary.into())?]);
    }
    if let Some(binary) = std::env::var_os("PINTLE_TEST_PINTLE") {
        return Ok(vec![find(binary.into())?, "runtime".into()]);
    }
    let build = ["build", "--workspace", "--bin", "pintle-runtime"];
    run_visibly(cargo().args(build).current_dir(workspace))?;
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    Ok(vec![find(
        workspace.join(target).join("debug/pintle-runtime"),
    )?])
}

fn configure_containerd(directory: &Path) -> anyhow::Result<()> {
    let config = include_str!("critest/containerd.toml");
    let config = config.replace("$DIRECTORY", &directory.display().to_string());
    fs::write(directory.join("containerd.toml"), config)?;
    let ipam = json!({
        "type": "host-local",
        "dataDir": "/run/ipam",
        "ranges": [[{"subnet": "10.88.0.0/24"}]],
        "routes": [{"dst": "0.0.0.0/0"}],
    });
    let network = json!({"cniVersion": "1.0.0", "name": "critest", "plugins": [
        {"type": "bridge", "isGateway": true, "ipam": ipam},
        {"type": "portmap", "capabilities": {"portMappings": true}},
    ]});
    fs::create_dir(directory.join("cni"))?;
    Ok(fs::write(
        directory.join("cni/critest.conflist"),
        network.to_string(),
    )?)
}

/// Removes the parent cgroups that critest's pods get from the two runtimes, unless they are in use.
fn remove_cgroups() {
    let root = PathBuf::from("/sys/fs/cgroup");
    let hierarchies = fs::read_dir(&root).into_iter().flatten().flatten();
    for hierarchy in hierarchies.map(|entry| entry.path()).chain([root]) {
        for parent in ["test.slice", "k8s.io", "pintle"] {
            let _ = fs::remove_dir(hierarchy.join(parent));
        }
    }
}
