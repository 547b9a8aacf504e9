//! Selects tests of the e2e suite and runs them with ginkgo: first those that can share the cluster, then the others.

use std::fs;
use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::ValueEnum as _;
use rustix::process::Signal;

use super::{Cluster, Report};
use crate::expected::Expected;
use crate::local_cluster::LocalCluster;
use crate::partition::Partition;
use crate::process::{Process, wait_for};
use crate::{run_quietly, say};

const CONFORMANCE: &str = "Conformance";

/// The other tests that upstream runs by default.
const DEFAULT: &str =
    "Feature: isEmpty && !Serial && !Slow && !Disruptive && !Flaky && !Conformance";
const OTHER_AREAS: &str = "(sig-api-machinery || sig-apps || sig-auth || sig-cli || sig-node)";
/// The tests of the built-in provisioner have only the label of its driver.
const STORAGE: &str = "(sig-storage || Driver: containsAny pintle-local)";
const SLOW: &str =
    "(Slow || Serial) && !Conformance && !Alpha && (sig-apps || sig-node || sig-scheduling)";
/// Without the test that also needs SCTP in the kernel.
const DUAL_STACK: &str = "Feature: consistsOf IPv6DualStack";
/// Without the features that are off by default.
const DRA: &str = "DRA && !Alpha && (Feature: isSubsetOf DynamicResourceAllocation)";
/// These API versions are off by default, which their tests have no label for.
const DRA_SKIPPED: &str = "with v1beta[12] API";

/// Never beside the conformance tests: dynamic resource allocation has its own suites, and SSH would leave the namespaces.
const OTHERS_SKIPPED: &str = r"\[DRA\]|SSH";

/// The tests whose images have no stand-in: CSI sidecars, an NFS server, CockroachDB, and a registry with its images.
const WITHOUT_STAND_IN: &str = "CSI Mock|csi-hostpath|MutableCSINode|Volume metrics (PVC |Ephemeral)|Driver: nfs|PersistentVolumes NFS|\
    CockroachDB|pull from private registry with secret";

const LOCAL_DRIVER: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/src/conformance/local-driver.yaml"
);

/// Tests that need the cluster to themselves.
const EXCLUSIVE: &str = "(Serial || Disruptive)";

/// For each phase. ginkgo enforces it, and still writes its report.
const TIMEOUT: Duration = Duration::from_secs(2 * 60 * 60);
/// For ginkgo to write its report after a signal or its timeout.
const GRACE_PERIOD: Duration = Duration::from_secs(60);

/// Which tests run, and how.
#[derive(clap::Args)]
pub(super) struct Selection {
    /// Run upstream's other default tests instead of the conformance tests
    #[arg(long)]
    pub(super) others: bool,
    /// Run the tests of another suite instead of the conformance tests
    #[arg(long, conflicts_with = "others")]
    pub(super) suite: Option<Suite>,
    /// Run only the tests whose name matches; can be repeated
    #[arg(long, value_name = "REGEX")]
    focus: Vec<String>,
    /// Leave out the tests whose name matches; can be repeated
    #[arg(long, value_name = "REGEX")]
    skip: Vec<String>,
    /// Run only this part of the selected tests of the e2e suite
    #[arg(long, value_name = "K/N")]
    partition: Option<Partition>,
    /// Number of tests that run at the same time
    #[arg(long, default_value = "8")]
    procs: NonZeroU16,
    /// More flags for ginkgo, such as `-v`, or for Gateway API's suite
    #[arg(last = true, value_name = "GINKGO FLAG")]
    pub(super) flags: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Suite {
    /// The e2e suite's NetworkPolicy tests
    Netpol,
    /// The e2e suite's default tests of sig-network, on three nodes
    Network,
    /// Those of traffic distribution, on six nodes in three zones
    Zones,
    /// The e2e suite's default tests of sig-storage, and those of the built-in provisioner
    Storage,
    /// The e2e suite's slow and serial tests of sig-apps, sig-node and sig-scheduling
    Slow,
    /// The e2e suite's dual-stack tests
    DualStack,
    /// The e2e suite's tests of dynamic resource allocation for GA features, on three nodes
    Dra,
    /// Those for the beta features that Kubernetes enables by default
    DraBeta,
    /// Gateway API's conformance suite
    Gateway,
    /// The three-tier example
    Example,
}

/// What a run of the suite needs.
pub(super) struct Ginkgo<'a> {
    /// The directory of ginkgo and e2e.test.
    pub(super) programs: &'a Path,
    pub(super) kubectl: &'a Path,
    /// Receives a log and a JSON report for each phase.
    pub(super) directory: &'a Path,
    pub(super) selection: &'a Selection,
    pub(super) expected: &'a Expected,
    pub(super) has_real_images: bool,
}

/// One invocation of ginkgo.
struct Phase {
    name: &'static str,
    flags: Vec<String>,
}

impl Ginkgo<'_> {
    /// Runs the tests. Their results go to `report`, also if the run is cut short; a failed test is not an error.
    pub(super) fn run(&self, cluster: &Cluster, report: &mut Report) -> anyhow::Result<()> {
        if let Some(Suite::Network | Suite::Zones | Suite::Slow) = self.selection.suite {
            for (index, node) in cluster.local.nodes()?.iter().enumerate() {
                let zone = format!("topology.kubernetes.io/zone=zone-{}", index % 3);
                run_quietly(
                    cluster
                        .local
                        .client(self.kubectl)
                        .args(["label", "node", &node.name, &zone]),
                )?;
            }
        }
        for phase in self.selection.phases() {
            let log = self.directory.join(format!("{}.log", phase.name));
            say(&format!(
                "== running the {} tests: {}",
                phase.name,
                log.display()
            ))?;
            let mut ginkgo =
                Process::start_logged(&mut self.command(&cluster.local, &phase)?, &log)?;
            let outcome = wait_for("ginkgo", TIMEOUT + GRACE_PERIOD, || {
                cluster.check()?;
                ginkgo.status()
            });
            // After the first signal ginkgo deletes the tests' objects, after the second it only writes its report.
            for timeout in [Duration::from_secs(1), GRACE_PERIOD] {
                ginkgo.signal(Signal::INT);
                ginkgo.finish(timeout);
            }
            let json = fs::read(self.directory.join(format!("{}.json", phase.name)));
            let added = json.map_err(Into::into).and_then(|json| report.add(&json));
            outcome?;
            added.with_context(|| {
                format!("failed to read ginkgo's report; see {}", log.display())
            })?;
        }
        Ok(())
    }

    fn command(&self, cluster: &LocalCluster, phase: &Phase) -> anyhow::Result<Command> {
        let server = SocketAddr::new(cluster.address()?, 6443);
        let mut command = cluster.client(&self.programs.join("ginkgo"));
        command
            .args(["--no-color", "--silence-skips"])
            .arg(format!("--timeout={}s", TIMEOUT.as_secs()))
            .arg(format!("--json-report={}.json", phase.name))
            .arg(format!("--output-dir={}", self.directory.display()))
            .args((!self.has_real_images).then(|| format!("--skip={WITHOUT_STAND_IN}")))
            .args(
                self.expected
                    .omitted()
                    .map(|regex| format!("--skip={regex}")),
            )
            .args(&phase.flags)
            .arg(self.programs.join("e2e.test"))
            .args(["--", "--provider=skeleton"])
            .arg(format!("--kubeconfig={}", cluster.kubeconfig().display()))
            // With the kubeconfig's loopback address, the test of HTTP proxies would skip itself.
            .arg(format!("--host=https://{server}"))
            .arg(format!("--kubectl-path={}", self.kubectl.display()))
            // The dump of the nodes' logs uses SSH. A failed test still logs the events and pods of its namespace.
            .arg("--disable-log-dump")
            // Pintle's roles are not pods.
            .arg("--minStartupPods=-1");
        if self.selection.suite.is_some() {
            command.arg(format!("--num-nodes={}", cluster.nodes()?.len()));
        }
        if self.selection.suite == Some(Suite::Storage) {
            command.arg(format!("--storage.testdriver={LOCAL_DRIVER}"));
        }
        Ok(command)
    }
}

impl Selection {
    pub(super) fn check(&self) -> anyhow::Result<()> {
        ensure!(
            self.partition.is_none()
                || !matches!(self.suite, Some(Suite::Gateway | Suite::Example)),
            "--partition applies only to tests of the e2e suite"
        );
        Ok(())
    }

    /// The suite's name in the list of expected failures.
    pub(super) fn name(&self) -> String {
        match self.suite.and_then(|suite| suite.to_possible_value()) {
            Some(suite) => format!("conformance-{}", suite.get_name()),
            None if self.others => "conformance-others".to_owned(),
            None => "conformance".to_owned(),
        }
    }

    /// Whether it selects whole areas, which have tests of [`OTHERS_SKIPPED`].
    fn is_broad(&self) -> bool {
        match self.suite {
            Some(Suite::DualStack | Suite::Dra | Suite::DraBeta) => false,
            Some(_) => true,
            None => self.others,
        }
    }

    fn phases(&self) -> Vec<Phase> {
        let phase = |name, procs: NonZeroU16, labels: &str| {
            let mut flags = vec![
                format!("--procs={procs}"),
                format!("--label-filter={labels}"),
            ];
            let own = match self.suite {
                Some(Suite::Netpol) => Some("Netpol"),
                Some(Suite::Zones) => Some("Traffic Distribution"),
                _ => None,
            };
            let focus = self.focus.iter().map(String::as_str);
            let focus = focus.chain(own.filter(|_| self.focus.is_empty()));
            flags.extend(focus.map(|regex| format!("--focus={regex}")));
            let skipped = self.skip.iter().map(String::as_str);
            let skipped = skipped.chain(self.is_broad().then_some(OTHERS_SKIPPED));
            let is_dra = matches!(self.suite, Some(Suite::Dra | Suite::DraBeta));
            let skipped = skipped.chain(is_dra.then_some(DRA_SKIPPED));
            flags.extend(skipped.map(|regex| format!("--skip={regex}")));
            let other_parts = self.partition.into_iter().flat_map(Partition::other_names);
            flags.extend(other_parts.map(|regex| format!("--skip={regex}")));
            flags.extend(self.flags.iter().cloned());
            Phase { name, flags }
        };
        let parallel = |labels: &str| phase("parallel", self.procs, labels);
        let labels = match self.suite {
            Some(Suite::Slow) => SLOW.to_owned(),
            Some(Suite::Dra) => format!("{DRA} && !Beta"),
            Some(Suite::DraBeta) => return vec![parallel(&format!("{DRA} && Beta"))],
            Some(Suite::DualStack) => return vec![parallel(DUAL_STACK)],
            Some(Suite::Network) => return vec![parallel(&format!("{DEFAULT} && sig-network"))],
            Some(Suite::Storage) => return vec![parallel(&format!("{DEFAULT} && {STORAGE}"))],
            Some(_) => return vec![parallel("sig-network")],
            None if self.others => return vec![parallel(&format!("{DEFAULT} && {OTHER_AREAS}"))],
            None => CONFORMANCE.to_owned(),
        };
        vec![
            parallel(&format!("{labels} && !{EXCLUSIVE}")),
            phase(
                "serial",
                NonZeroU16::MIN,
                &format!("{labels} && {EXCLUSIVE}"),
            ),
        ]
    }
}
