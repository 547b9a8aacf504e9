//! `cargo xtask test <suite>`: the test suites that are too slow for the gate.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::ensure;

use crate::test_target::{build_programs, cargo_test};
use crate::{
    cargo, conda, critest, first_day, install, operators, peers, results, run_visibly, rust_version,
};

/// The conda-forge package that has kubeadm and the kubelet.
const NODE_PACKAGE: &str = "kubernetes-node=1.34.3";
/// The one that has the control plane.
const SERVER_PACKAGE: &str = "kubernetes-server=1.34.3";
/// The module of the drills that is a suite of its own.
const SOAK: &str = "soak::";
const WIREGUARD_GO: (&str, &str) = ("/usr/bin/wireguard-go", "wireguard-go");
/// Files that the drills need, and the Debian package each comes from.
const DRILL_PACKAGES: [(&str, &str); 10] = [
    WIREGUARD_GO,
    // The nodes of local clusters run the machine's.
    ("/usr/bin/busybox", "busybox-static"),
    ("/lib/systemd/systemd", "systemd"),
    ("/usr/bin/docker-registry", "docker-registry"),
    ("/usr/bin/skopeo", "skopeo"),
    ("/usr/bin/wg", "wireguard-tools"),
    ("/usr/bin/tcpdump", "tcpdump"),
    ("/usr/sbin/conntrack", "conntrack"),
    ("/usr/sbin/keepalived", "keepalived"),
    ("/usr/bin/python3", "python3"),
];

/// A suite outside the gate.
#[derive(clap::Subcommand)]
pub(crate) enum Suite {
    /// etcd's official clients for Go, Java, Python, Node and Rust, and Kubernetes' API server library, on our store
    Interop,
    /// Random objects of every kind, validated by us and by Kubernetes' own code
    Validation,
    /// 100,000 requests to our API server and to the real one, with the responses compared
    Apidiff {
        /// The number of seeds, of 5,000 requests each
        #[arg(long, default_value = "20")]
        seeds: std::num::NonZeroU32,
    },
    /// Records the real API server's responses that the gate compares ours with
    ApidiffRecord,
    /// The integration tests of Kubernetes' apiextensions-apiserver, for CRDs and their conversion (as root)
    Apiextensions {
        /// A regular expression for the names of the Go tests
        #[arg(default_value = ".")]
        pattern: String,
    },
    /// controller-runtime's tests of envtest, its client and its cache (as root)
    ControllerRuntime {
        /// A regular expression for the names of the Go tests
        #[arg(default_value = ".")]
        pattern: String,
    },
    /// Scenarios with edits and faults on whole clusters, compared with the recording of a real one (as root)
    Clusterdiff {
        /// Patterns for TOPIC or TOPIC/NAME [default: all]
        scenarios: Vec<String>,
    },
    /// Records these scenarios from the real control plane, kubelet and containerd (as root)
    ClusterdiffRecord,
    /// Random CEL expressions, evaluated by us and by cel-go; the CEL specification's tests if `PINTLE_CEL_SPEC` is set
    Cel,
    /// The kubectl scripts with every version of kubectl that is installed
    Kubectl,
    /// The CRI validation suite against our runtime, which must pass what containerd passes (as root)
    Critest,
    /// The CSI driver of Kubernetes' storage tests and node-driver-registrar under `pintle up` (as root)
    Csi,
    /// Kubernetes' sample device plugin under `pintle up` (as root)
    DevicePlugin,
    /// Real programs and client libraries on two machines, and the kubelet beside Kubernetes' own (as root)
    Apps {
        /// Run only the tests whose name contains one of these, such as `flux` or `clients::`
        filters: Vec<String>,
    },
    /// The operating drills of the manual: failed servers, restores, upgrades, expiring certificates, networks (as root)
    Drills {
        /// Run only the drills whose name contains one of these, such as `backup::`
        filters: Vec<String>,
    },
    /// `kubeadm init` and `kubeadm join` with Pintle as every program (as root)
    Kubeadm,
    /// Three servers and two nodes under load while servers fail, for `PINTLE_HA_SECONDS` or 20 minutes (as root)
    Ha,
    /// A database on four machines under churn, backups and kills, for `PINTLE_SOAK_SECONDS` or two hours (as root)
    Soak,
    /// Random commands and faults on three servers and a node: 20 seeds of 30 steps (as root)
    Operator,
    /// Objects with each field inflated, on a node with 1 GiB of memory; builds the release binary (as root)
    Inflate,
    /// The store's load generator, in its shortest form
    Benches,
    /// The README's commands with Pintle installed from a git URL, from the .deb and by install.sh (as root)
    Install,
    /// README's commands for an ordinary user in a minimal Debian, with a build from nothing (as root)
    FirstDay(first_day::Options),
    /// `cargo check` of the product with the oldest supported Rust, from conda-forge
    RustVersion,
    /// Tests of the gate, one at a time and without its timeouts, for the variables that make them longer
    Seeded {
        /// The test target, or `lib` for unit tests
        target: String,
        /// Run only the tests whose name contains one of these
        filters: Vec<String>,
    },
}

impl Suite {
    pub(crate) fn needs_root(&self) -> bool {
        !matches!(
            self,
            Self::Interop
                | Self::Validation
                | Self::Apidiff { .. }
                | Self::ApidiffRecord
                | Self::Cel
                | Self::Kubectl
                | Self::Benches
                | Self::RustVersion
                | Self::Seeded { .. }
        )
    }
}

/// Builds what the suite needs, and runs it.
pub(crate) fn run(workspace: &Path, suite: &Suite) -> anyhow::Result<()> {
    ensure!(
        !suite.needs_root() || peers::is_root()?,
        "this suite needs root"
    );
    // These need none of the programs that the other suites share.
    match suite {
        Suite::Critest => return critest::run(workspace),
        Suite::FirstDay(options) => return first_day::run(workspace, options),
        Suite::RustVersion => return rust_version::run(workspace),
        Suite::Apiextensions { pattern } => {
            return operators::run(workspace, &operators::APIEXTENSIONS, pattern);
        }
        Suite::ControllerRuntime { pattern } => {
            return operators::run(workspace, &operators::CONTROLLER_RUNTIME, pattern);
        }
        Suite::Clusterdiff { scenarios } => {
            let mut command = clusterdiff(workspace)?;
            return results::check("clusterdiff", || run_visibly(command.args(scenarios)));
        }
        Suite::ClusterdiffRecord => return record_clusterdiff(workspace),
        _ => {}
    }
    build_programs(workspace)?;
    let test = |target: &str| cargo_test(workspace, target);
    match suite {
        Suite::Interop => run_visibly(&mut test("interop")?),
        Suite::Validation => run_visibly(&mut test("validation")?),
        Suite::Apidiff { seeds } => {
            apidiff(workspace, &[&format!("--seeds={seeds}"), "--requests=5000"])
        }
        Suite::ApidiffRecord => apidiff(workspace, &["--record=tests/apidiff/recording"]),
        Suite::Cel => run_visibly(&mut test("oracle")?),
        Suite::Kubectl => {
            let mut kube = test("kube")?;
            run_visibly(kube.arg("kubectl::").env("PINTLE_EVERY_KUBECTL", "1"))
        }
        Suite::Critest
        | Suite::FirstDay(_)
        | Suite::RustVersion
        | Suite::Apiextensions { .. }
        | Suite::ControllerRuntime { .. }
        | Suite::Clusterdiff { .. }
        | Suite::ClusterdiffRecord => {
            unreachable!("handled above")
        }
        Suite::Csi => {
            let driver = peers::csi_test_driver(workspace)?;
            run_visibly(test("csi_driver")?.env("PINTLE_TEST_CSI_TEST_DRIVER", driver))
        }
        Suite::DevicePlugin => {
            let plugin = peers::sample_device_plugin(workspace)?;
            run_visibly(test("device_plugin")?.env("PINTLE_TEST_SAMPLE_DEVICE_PLUGIN", plugin))
        }
        // Most of the time, one cluster waits for its pods.
        Suite::Apps { filters } => {
            run_visibly(test("apps")?.args(["--", "--test-threads=2"]).args(filters))
        }
        Suite::Drills { filters } => drills(workspace, filters),
        Suite::Kubeadm => run_visibly(test("kubeadm")?.env(
            "PATH",
            conda::path_with(workspace, NODE_PACKAGE, "kubeadm")?,
        )),
        Suite::Ha => ha(workspace),
        Suite::Soak => soak(workspace),
        Suite::Operator => operator(workspace),
        Suite::Inflate => inflate(workspace),
        Suite::Benches => run_visibly(&mut test("quick")?),
        Suite::Install => install::run(workspace),
        Suite::Seeded { target, filters } => {
            run_visibly(test(target)?.args(["--", "--test-threads=1"]).args(filters))
        }
    }
}

fn drills(workspace: &Path, filters: &[String]) -> anyhow::Result<()> {
    let may_select = |module: &str| {
        let is_other_module = |it: &String| it.contains("::") && !it.contains(module);
        filters.is_empty() || !filters.iter().all(is_other_module)
    };
    peers::install(&DRILL_PACKAGES)?;
    if may_select("import::") {
        peers::api_server(workspace)?;
    }
    let postgres = crate::images::applications::write_postgres(workspace)?;
    let path = conda::path_with(workspace, "prometheus=2.34.0", "prometheus")?;
    let mut directories: Vec<PathBuf> = std::env::split_paths(&path).collect();
    for (package, program) in [
        ("coredns=1.8.4", "coredns"),
        ("seaweedfs=4.18", "weed"),
        ("kubernetes-helm=4.2.0", "helm"),
    ] {
        let path = conda::path_with(workspace, package, program)?;
        directories.extend(std::env::split_paths(&path).last());
    }
    let path = std::env::join_paths(directories)?;
    let mut drills = cargo_test(workspace, "drills")?;
    drills.args(["--", "--skip", SOAK]).args(filters);
    // A filter matches anywhere in a name, and two modules have this one.
    if filters.iter().any(|it| it == "network::") && !may_select("local_clusters::") {
        drills.args(["--skip", "local_clusters::network::"]);
    }
    drills
        .env("PATH", path)
        .env("PINTLE_TEST_POSTGRES_IMAGE", postgres);
    if may_select("local_clusters::") {
        drills.env("PINTLE_TEST_TILT", install_tilt(workspace)?);
    }
    if may_select("store_set::") {
        drills.env(
            "PINTLE_TEST_STORE_IMAGE",
            crate::package::store_image(workspace)?,
        );
    }
    run_visibly(&mut drills)
}

/// Installs Tilt and the Docker engine that it builds with, and returns Tilt's path.
fn install_tilt(workspace: &Path) -> anyhow::Result<PathBuf> {
    peers::install(&[("/usr/sbin/dockerd", "docker.io")])?;
    let prefix = workspace.join("target/peers/tilt");
    let program = prefix.join("bin/tilt");
    if !program.is_file() {
        conda::create(&prefix, &["tilt=0.36.3".into()])?;
    }
    Ok(program)
}

fn ha(workspace: &Path) -> anyhow::Result<()> {
    const SECONDS: &str = "PINTLE_HA_SECONDS";
    let seconds = std::env::var_os(SECONDS).unwrap_or_else(|| "1200".into());
    let mut operate = cargo_test(workspace, "operate")?;
    operate.args(["--", "chaos::", "--nocapture"]);
    run_visibly(operate.env(SECONDS, seconds))
}

fn soak(workspace: &Path) -> anyhow::Result<()> {
    let postgres = crate::images::applications::write_postgres(workspace)?;
    let mut drills = cargo_test(workspace, "drills")?;
    drills.args(["--", SOAK, "--nocapture"]);
    run_visibly(drills.env("PINTLE_TEST_POSTGRES_IMAGE", postgres))
}

fn operator(workspace: &Path) -> anyhow::Result<()> {
    peers::install(&[
        WIREGUARD_GO,
        ("/usr/bin/faketime", "faketime"),
        ("/usr/bin/restic", "restic"),
        ("/usr/bin/strip", "binutils"),
        ("/usr/sbin/mkfs.ext4", "e2fsprogs"),
        ("/usr/sbin/xfs_io", "xfsprogs"),
    ])?;
    let mut operate = cargo_test(workspace, "operate")?;
    operate.args(["--", "operator::", "--nocapture"]);
    let is_replay = std::env::var_os("PINTLE_OPERATOR_SEED").is_some();
    for (name, default) in [
        ("PINTLE_OPERATOR_SEEDS", if is_replay { "1" } else { "20" }),
        ("PINTLE_OPERATOR_STEPS", "30"),
    ] {
        operate.env(
            name,
            std::env::var_os(name).unwrap_or_else(|| default.into()),
        );
    }
    run_visibly(&mut operate)
}

fn inflate(workspace: &Path) -> anyhow::Result<()> {
    const BINARY: &str = "PINTLE_TEST_PINTLE";
    let mut inflate = cargo_test(workspace, "inflate")?;
    if std::env::var_os(BINARY).is_none() {
        let build = ["build", "--release", "--bin", "pintle"];
        run_visibly(cargo().args(build).current_dir(workspace))?;
        let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
        inflate.env(BINARY, workspace.join(target).join("release/pintle"));
    }
    run_visibly(inflate.args(["--", "--nocapture", "--test-threads=1"]))
}

fn apidiff(workspace: &Path, arguments: &[&str]) -> anyhow::Result<()> {
    peers::api_server(workspace)?;
    let build = ["build", "--workspace", "--bin", "apidiff"];
    run_visibly(cargo().args(build).current_dir(workspace))?;
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    let mut command = Command::new(workspace.join(target).join("debug/apidiff"));
    command
        .args(arguments)
        .envs(peers::test_environment(workspace)?)
        .current_dir(workspace);
    results::check("apidiff", || run_visibly(&mut command))
}

fn clusterdiff(workspace: &Path) -> anyhow::Result<Command> {
    // The clusters need busybox and the network tools, and the table of streams runs kubectl.
    peers::run(workspace)?;
    let build = ["build", "--workspace", "--bin=pintle", "--bin=clusterdiff"];
    run_visibly(cargo().args(build).current_dir(workspace))?;
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    Ok(Command::new(
        workspace.join(target).join("debug/clusterdiff"),
    ))
}

fn record_clusterdiff(workspace: &Path) -> anyhow::Result<()> {
    const PROGRAMS: &str = "PINTLE_TEST_KUBERNETES";
    let mut command = clusterdiff(workspace)?;
    if std::env::var_os(PROGRAMS).is_none() {
        let prefix = workspace.join("target/peers/kubernetes");
        if !prefix.join("bin/kubelet").is_file() {
            conda::create(&prefix, &[SERVER_PACKAGE.into(), NODE_PACKAGE.into()])?;
        }
        command.env(PROGRAMS, prefix.join("bin"));
    }
    run_visibly(command.arg("--record"))
}
