//! `cargo xtask peers`: installs the real programs that tests compare ours with.
//!
//! - etcd, etcdctl and etcdutl of the release that Pintle follows, built from the Go module in
//!   `tests/support/peers` into `target/peers/bin`;
//! - kubectl of the Kubernetes version whose API is served, from the Go module in `tests/support/peers/kube`;
//! - [Debian's packages](debian), and [Go](go) if the machine's is missing or too old.
//!
//! A build is stamped with its module's `go.mod` and `go.sum`, so a second run does nothing.

pub(crate) mod debian;
pub(crate) mod go;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};

pub(crate) use self::debian::install;
use crate::say;

/// The Go packages, and the binary names that the tests expect.
const BINARIES: [(&str, &str); 3] = [
    ("go.etcd.io/etcd/server/v3", "etcd"),
    ("go.etcd.io/etcd/etcdctl/v3", "etcdctl"),
    ("go.etcd.io/etcd/etcdutl/v3", "etcdutl"),
];

/// Likewise for Kubernetes. kubectl's module has no main package, so `tests/support/peers` supplies one.
const KUBERNETES: [(&str, &str); 1] = [("./kubectl", "kubectl")];

/// The Go modules of the clients that the long tests use.
const CLIENTS: [&str; 3] = [
    "tests/replication/chaos",
    "tests/interop/go/patches",
    "tests/kube/go",
];

/// The real API server, which only `cargo xtask test apidiff` needs.
const API_SERVER: [(&str, &str); 1] = [("k8s.io/kubernetes/cmd/kube-apiserver", "kube-apiserver")];

/// Kubernetes' e2e suite, its runner, and the programs of its images. A name in `.test` is a package's test binary.
pub(crate) const E2E: [(&str, &str); 7] = [
    ("k8s.io/kubernetes/test/e2e", "e2e.test"),
    ("github.com/onsi/ginkgo/v2/ginkgo", "ginkgo"),
    ("k8s.io/kubernetes/test/images/agnhost", "agnhost"),
    (
        "k8s.io/kubernetes/test/images/regression-issue-74839",
        "regression-issue-74839",
    ),
    ("k8s.io/sample-apiserver", "sample-apiserver"),
    (
        "k8s.io/kubernetes/test/images/sample-device-plugin",
        "sample-device-plugin",
    ),
    ("./hostpathplugin", "hostpathplugin"),
];

/// The control plane that benchmarks compare ours with, and the simulators of its nodes.
const MEASURED: [(&str, &str); 6] = [
    ("k8s.io/kubernetes/cmd/kube-apiserver", "kube-apiserver"),
    (
        "k8s.io/kubernetes/cmd/kube-controller-manager",
        "kube-controller-manager",
    ),
    ("k8s.io/kubernetes/cmd/kube-scheduler", "kube-scheduler"),
    ("k8s.io/kubernetes/cmd/kubeadm", "kubeadm"),
    ("k8s.io/kubernetes/cmd/kubemark", "kubemark"),
    ("sigs.k8s.io/kwok/cmd/kwok", "kwok"),
];
/// As in `benches/plane/upstream/go.mod`.
const MEASURED_VERSION: &str = "v1.37.4";

/// Without optimization, the e2e suite is built in half the time.
const E2E_GCFLAGS: &str = "-gcflags=all=-N -l -dwarf=false";

/// Without its version, the API server would enable the wrong features, and the e2e suite select the wrong tests.
const VERSION_LDFLAGS: &str = "-ldflags=-w -X k8s.io/component-base/version.gitVersion=v1.37.2 \
    -X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=37";

/// `go build` flags for programs that are never benchmarked. Without inlining and DWARF, Kubernetes' packages build in
/// two thirds of the time.
const UNMEASURED: [&str; 2] = ["-gcflags=k8s.io/...=-l -dwarf=false", "-ldflags=-w"];

/// The error for a missing Go toolchain.
const NO_GO: &str = "failed to start `go`: run `cargo xtask peers`";

/// Builds the real API server, which takes several minutes.
pub(crate) fn api_server(workspace: &Path) -> anyhow::Result<()> {
    let module = workspace.join("tests/support/peers/kube-apiserver");
    let flags = [UNMEASURED[0], VERSION_LDFLAGS];
    build(
        &module,
        &workspace.join("target/peers"),
        &API_SERVER,
        &flags,
    )
}

/// Builds the e2e suite, which takes about 15 minutes of CPU time, and returns the directory of its programs.
pub(crate) fn e2e(workspace: &Path) -> anyhow::Result<PathBuf> {
    let (module, out) = (
        workspace.join("tests/support/peers/e2e"),
        workspace.join("target/peers"),
    );
    // The tags choose Go's own resolver and user database, as in the real images, which are built without cgo.
    let flags = [E2E_GCFLAGS, VERSION_LDFLAGS, "-tags=netgo,osusergo"];
    build(&module, &out, &E2E, &flags)?;
    Ok(out.join("bin"))
}

/// Builds a kubectl that reports its version, as the e2e suite requires, and returns its path.
pub(crate) fn versioned_kubectl(workspace: &Path) -> anyhow::Result<PathBuf> {
    let out = workspace.join("target/peers/versioned");
    let flags = [UNMEASURED[0], VERSION_LDFLAGS];
    build(
        &workspace.join("tests/support/peers/kube"),
        &out,
        &KUBERNETES,
        &flags,
    )?;
    Ok(out.join("bin/kubectl"))
}

/// Builds the CSI driver of Kubernetes' storage tests with its registrar beside it, and returns the driver's path.
pub(crate) fn csi_test_driver(workspace: &Path) -> anyhow::Result<PathBuf> {
    let registrar = "github.com/kubernetes-csi/node-driver-registrar/cmd/csi-node-driver-registrar";
    let binaries = [
        ("./csi-test-driver", "csi-test-driver"),
        (registrar, "csi-node-driver-registrar"),
    ];
    let out = workspace.join("target/peers");
    build(
        &workspace.join("tests/support/peers/csi"),
        &out,
        &binaries,
        &UNMEASURED,
    )?;
    Ok(out.join("bin/csi-test-driver"))
}

/// Builds Kubernetes' sample device plugin, and returns its path.
pub(crate) fn sample_device_plugin(workspace: &Path) -> anyhow::Result<PathBuf> {
    // The module's stamp in `target/peers` stands for the e2e suite.
    let out = workspace.join("target/peers/device-plugin");
    let name = "sample-device-plugin";
    let package = format!("k8s.io/kubernetes/test/images/{name}");
    let module = workspace.join("tests/support/peers/e2e");
    build(&module, &out, &[(&package, name)], &UNMEASURED)?;
    Ok(out.join("bin").join(name))
}

/// Builds Gateway API's conformance suite and its echo server, and returns their directory.
pub(crate) fn gateway(workspace: &Path) -> anyhow::Result<PathBuf> {
    let programs = [
        ("sigs.k8s.io/gateway-api/conformance", "gateway.test"),
        (
            "sigs.k8s.io/gateway-api/conformance/echo-basic",
            "echo-basic",
        ),
    ];
    let out = workspace.join("target/peers");
    build(
        &workspace.join("tests/support/peers/gateway"),
        &out,
        &programs,
        &UNMEASURED,
    )?;
    Ok(out.join("bin"))
}

/// Builds what `bench plane` runs, optimized, and returns its directory. Kubernetes takes about 20 minutes of CPU time.
pub(crate) fn plane(workspace: &Path, with_kubernetes: bool) -> anyhow::Result<PathBuf> {
    let (modules, out) = (
        workspace.join("benches/plane"),
        workspace.join("target/peers/measured"),
    );
    let client = [(".", "client")];
    build(&modules.join("client"), &out, &client, &UNMEASURED)?;
    if with_kubernetes {
        let version = VERSION_LDFLAGS.replace("v1.37.2", MEASURED_VERSION);
        let flags = ["-gcflags=all=-dwarf=false", &version];
        build(&modules.join("upstream"), &out, &MEASURED, &flags)?;
    }
    Ok(out.join("bin"))
}

/// Builds the tests of a package into `out/bin`.
pub(crate) fn test_binary(
    module: &Path,
    out: &Path,
    package: &str,
    name: &str,
) -> anyhow::Result<()> {
    build(module, out, &[(package, name)], &UNMEASURED)
}

/// Builds the CRI validation suite, and returns its path.
pub(crate) fn critest(workspace: &Path) -> anyhow::Result<PathBuf> {
    let (module, out) = (
        workspace.join("tests/support/peers/critest"),
        workspace.join("target/peers"),
    );
    let program = ("sigs.k8s.io/cri-tools/cmd/critest", "critest.test");
    build(&module, &out, &[program], &UNMEASURED)?;
    Ok(out.join("bin").join(program.1))
}

/// The directory of etcd's programs and kubectl: `PINTLE_PEERS_DIR`, or the one they are built into if missing.
pub(crate) fn directory(workspace: &Path) -> anyhow::Result<PathBuf> {
    match std::env::var_os("PINTLE_PEERS_DIR") {
        Some(directory) => fs::canonicalize(directory).context("failed to find PINTLE_PEERS_DIR"),
        None => build_programs(workspace).map(|()| workspace.join("target/peers/bin")),
    }
}

/// Installs whatever is missing.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    debian::provide(workspace)?;
    build_programs(workspace)
}

/// Builds the peers that are Go modules.
pub(crate) fn build_programs(workspace: &Path) -> anyhow::Result<()> {
    let (modules, out) = (
        workspace.join("tests/support/peers"),
        workspace.join("target/peers"),
    );
    go::provide(workspace)?;
    build(&modules, &out, &BINARIES, &[])?;
    build(&modules.join("kube"), &out, &KUBERNETES, &UNMEASURED)
}

/// Compiles what the long tests build themselves, so that no test runs beside the Go compiler.
pub(crate) fn compile_clients(workspace: &Path) -> anyhow::Result<()> {
    for module in CLIENTS {
        let mut go = Command::new("go");
        // This fills the build cache, and links nothing.
        go.args([
            "list",
            "-mod=readonly",
            "-buildvcs=false",
            "-export",
            "./...",
        ]);
        go.envs(test_environment(workspace)?);
        crate::run_quietly(go.current_dir(workspace.join(module)))?;
    }
    Ok(())
}

/// The environment variables of tests.
pub(crate) fn test_environment(workspace: &Path) -> anyhow::Result<Vec<(&'static str, String)>> {
    let path = format!(
        "{}:{}",
        debian::programs_dir(workspace).display(),
        std::env::var("PATH")?
    );
    let mut environment = vec![("GOFLAGS", flags_for_tests()?), ("PATH", path)];
    // The peers are in this directory wherever cargo builds to.
    if std::env::var_os("PINTLE_PEERS_DIR").is_none() {
        let peers = workspace.join("target/peers/bin");
        environment.push(("PINTLE_PEERS_DIR", peers.display().to_string()));
    }
    Ok(environment)
}

/// `GOFLAGS` for tests that build Go programs: the user's own plus those that kubectl is built with, so that its
/// compiled packages are reused.
fn flags_for_tests() -> anyhow::Result<String> {
    let printed = Command::new("go").args(["env", "GOFLAGS"]).output();
    let printed = printed.context(NO_GO)?;
    ensure!(
        printed.status.success(),
        "go env failed ({})",
        printed.status
    );
    let own = String::from_utf8(printed.stdout).context("read GOFLAGS")?;
    Ok(format!("{} '{}'", own.trim(), UNMEASURED.join("' '")))
}

/// Builds the Go programs unless `out` holds a build of just this module.
fn build(
    module: &Path,
    out: &Path,
    binaries: &[(&str, &str)],
    flags: &[&str],
) -> anyhow::Result<()> {
    let bin = out.join("bin");
    let name = module.file_name().unwrap_or_default().to_string_lossy();
    let stamp = out.join(format!("stamp-{name}"));
    let mut wanted = String::new();
    for file in ["go.mod", "go.sum"] {
        let path = module.join(file);
        wanted += &fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))?;
    }
    let complete = binaries.iter().all(|(_, name)| bin.join(name).is_file());
    if complete && fs::read_to_string(&stamp).is_ok_and(|built| built == wanted) {
        return Ok(());
    }
    fs::create_dir_all(&bin).with_context(|| format!("make {}", bin.display()))?;
    for (package, name) in binaries {
        say(&format!("building {name} into {}", bin.display()))?;
        let mut go = Command::new("go");
        match name.ends_with(".test") {
            true => go.args(["test", "-c", "-vet=off"]),
            false => go.arg("build"),
        };
        go.args(["-mod=readonly", "-buildvcs=false", "-o"])
            .arg(bin.join(name))
            .args(flags)
            .arg(package)
            .current_dir(module);
        let status = go.status().context(NO_GO)?;
        ensure!(status.success(), "go build {package} failed ({status})");
    }
    fs::write(&stamp, wanted).with_context(|| format!("write {}", stamp.display()))
}

/// Whether this process runs as root.
pub(crate) fn is_root() -> anyhow::Result<bool> {
    Ok(rustix::process::geteuid().is_root())
}

#[test]
fn go_applies_the_flags_for_test_programs() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("go.mod"), "module k8s.io/probe\n").unwrap();
    let program = "package main\n\nfunc main() {}\n";
    fs::write(dir.path().join("main.go"), program).unwrap();
    // With `-n` Go prints the commands that it would run.
    let mut go = Command::new("go");
    go.args(["build", "-n", "-buildvcs=false"])
        .env("GOFLAGS", flags_for_tests().unwrap())
        .current_dir(dir.path());
    let printed = String::from_utf8(go.output().unwrap().stderr).unwrap();
    let is_run = |tool: &str, flags: &str| {
        printed
            .lines()
            .any(|line| line.contains(tool) && line.contains(flags))
    };
    assert!(is_run("/compile ", " -l -dwarf=false "), "{printed}");
    assert!(is_run("/link ", " -w "), "{printed}");
}
