//! Selects tests of the e2e suite and runs them with ginkgo: first those that can share the cluster, then the others.

use std::fs;
use std::num::NonZeroU16;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;
use rustix::process::Signal;

use super::{Cluster, Report};
use crate::local_cluster::LocalCluster;
use crate::process::{Process, wait_for};
use crate::say;

const CONFORMANCE: &str = "Conformance";

/// The other tests that upstream runs by default, in the areas that need no cloud provider.
const OTHERS: &str = "Feature: isEmpty && !Serial && !Slow && !Disruptive && !Flaky && !Conformance \
    && (sig-api-machinery || sig-apps || sig-auth || sig-cli || sig-node)";

/// Never among the others: dynamic resource allocation is not implemented, and SSH would leave the namespaces.
const OTHERS_SKIPPED: &str = r"\[DRA\]|SSH";

/// The tests of local PVs, of ephemeral storage, and of the built-in provisioner, among those that run by default.
const STORAGE: &str =
    "sig-storage && Feature: isEmpty && !Serial && !Slow && !Disruptive && !Flaky";
const STORAGE_FOCUS: &str = "PersistentVolumes-local|Ephemeralstorage|External Storage";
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
    /// Run the tests of a built-in add-on instead of the conformance tests
    #[arg(long, conflicts_with = "others")]
    pub(super) suite: Option<Suite>,
    /// Run only the tests whose name matches; can be repeated
    #[arg(long, value_name = "REGEX")]
    focus: Vec<String>,
    /// Leave out the tests whose name matches; can be repeated
    #[arg(long, value_name = "REGEX")]
    skip: Vec<String>,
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
    /// The e2e suite's tests of local and ephemeral volumes
    Storage,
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
}

/// One invocation of ginkgo.
struct Phase {
    name: &'static str,
    flags: Vec<String>,
}

impl Ginkgo<'_> {
    /// Runs the tests. Their results go to `report`, also if the run is cut short; a failed test is not an error.
    pub(super) fn run(&self, cluster: &Cluster, report: &mut Report) -> anyhow::Result<()> {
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
            for patience in [Duration::from_secs(1), GRACE_PERIOD] {
                ginkgo.signal(Signal::INT);
                ginkgo.finish(patience);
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
        let mut command = cluster.client(&self.programs.join("ginkgo"));
        command
            .args(["--no-color", "--silence-skips"])
            .arg(format!("--timeout={}s", TIMEOUT.as_secs()))
            .arg(format!("--json-report={}.json", phase.name))
            .arg(format!("--output-dir={}", self.directory.display()))
            .args(&phase.flags)
            .arg(self.programs.join("e2e.test"))
            .args(["--", "--provider=skeleton"])
            .arg(format!("--kubeconfig={}", cluster.kubeconfig().display()))
            // With the kubeconfig's loopback address, the test of HTTP proxies would skip itself.
            .arg(format!("--host=https://{}:6443", cluster.address()?))
            .arg(format!("--kubectl-path={}", self.kubectl.display()))
            // Dumps use SSH. And no system pods are to be waited for, since Pintle's roles are not pods.
            .args(["--disable-log-dump", "--dump-logs-on-failure=false"])
            .arg("--minStartupPods=-1");
        if self.selection.suite == Some(Suite::Storage) {
            command.arg(format!("--storage.testdriver={LOCAL_DRIVER}"));
        }
        Ok(command)
    }
}

impl Selection {
    fn phases(&self) -> Vec<Phase> {
        let phase = |name, procs: NonZeroU16, labels: &str| {
            let mut flags = vec![
                format!("--procs={procs}"),
                format!("--label-filter={labels}"),
            ];
            let own = match self.suite {
                Some(Suite::Netpol) => Some("Netpol"),
                Some(Suite::Storage) => Some(STORAGE_FOCUS),
                _ => None,
            };
            let focus = self.focus.iter().map(String::as_str);
            let focus = focus.chain(own.filter(|_| self.focus.is_empty()));
            flags.extend(focus.map(|regex| format!("--focus={regex}")));
            let skipped = self.skip.iter().map(String::as_str);
            let skipped = skipped.chain(self.others.then_some(OTHERS_SKIPPED));
            flags.extend(skipped.map(|regex| format!("--skip={regex}")));
            flags.extend(self.flags.iter().cloned());
            Phase { name, flags }
        };
        let labels = match self.suite {
            Some(Suite::Storage) => Some(STORAGE),
            Some(_) => Some("sig-network"),
            None => self.others.then_some(OTHERS),
        };
        if let Some(labels) = labels {
            return vec![phase("parallel", self.procs, labels)];
        }
        vec![
            phase(
                "parallel",
                self.procs,
                &format!("{CONFORMANCE} && !{EXCLUSIVE}"),
            ),
            phase(
                "serial",
                NonZeroU16::MIN,
                &format!("{CONFORMANCE} && {EXCLUSIVE}"),
            ),
        ]
    }
}
