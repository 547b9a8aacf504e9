//! `cargo xtask conformance`: Kubernetes' own e2e suite, unchanged, against nodes in network namespaces.
//!
//! ```text
//! namespace of node1, 192.0.2.1                      namespace of node2, 192.0.2.2
//! pintle up, the registry, the suite  ◀── veth ──▶   pintle join
//! ```
//!
//! With `--ha` there are five nodes and a router; see [`topology`]. No namespace has another link, so no test can reach
//! this machine's network.

mod cluster;
mod example;
mod gateway;
mod ginkgo;
mod isolation;
mod leftovers;
mod report;
mod topology;

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use crate::images::stand_ins::{self, StandIns};
use crate::images::upstream::{self, Upstream};
use crate::images::{Manifest, Reference, applications};
use crate::{cargo, peers, process, run_visibly, say};
use cluster::Cluster;
use ginkgo::{Ginkgo, Selection, Suite};
use report::Report;
use topology::Topology;

/// Files that the nodes need, and the Debian package each comes from.
const PACKAGES: [(&str, &str); 1] = [("/usr/sbin/ip", "iproute2")];

/// The options of `cargo xtask conformance`.
#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    selection: Selection,
    /// Test three servers and two nodes on two subnets, instead of one server and one node on one link
    #[arg(long)]
    ha: bool,
    /// Test this binary instead of a release build of the workspace
    #[arg(long, value_name = "FILE")]
    pintle: Option<PathBuf>,
    /// Take e2e.test, ginkgo, agnhost and sample-apiserver from this directory instead of building them
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// Use the real images of registry.k8s.io instead of stand-ins
    #[arg(long)]
    real_images: bool,
    /// Where each run gets a directory for its logs and reports [default: target/conformance]
    #[arg(long, value_name = "DIR")]
    output: Option<PathBuf>,
}

/// Where the nodes' images come from.
enum Images {
    StandIns(StandIns),
    Upstream(Upstream),
}

/// Runs the selected tests and prints the report. Fails unless all of them pass.
pub(crate) fn run(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    if let Some(pintle) = isolation::binary() {
        return run_isolated(workspace, options, &pintle);
    }
    ensure!(peers::is_root()?, "the nodes need root");
    let pintle = pintle(workspace, options)?;
    programs(workspace, options)?;
    peers::versioned_kubectl(workspace)?;
    peers::install(&PACKAGES)?;
    peers::install(match options.real_images {
        true => &upstream::PACKAGES,
        false => &stand_ins::PACKAGES,
    })?;
    if options.selection.suite == Some(Suite::Example) {
        peers::install(&applications::PACKAGES)?;
    }
    let is_storage = options.selection.suite == Some(Suite::Storage);
    let _leftovers = is_storage.then(leftovers::Leftovers::track);
    isolation::enter(&pintle)
}

/// The run itself. Everything is built and installed by now.
fn run_isolated(workspace: &Path, options: &Options, pintle: &Path) -> anyhow::Result<()> {
    let programs = programs(workspace, options)?;
    let kubectl = peers::versioned_kubectl(workspace)?;
    let output = options.output.clone();
    let output = std::path::absolute(output.unwrap_or(workspace.join("target/conformance")))?;
    let directory = create_run_directory(&output)?;
    let images = if options.real_images {
        Images::Upstream(Upstream::new(output.join("images")))
    } else {
        let scratch = directory.join("scratch");
        fs::create_dir(&scratch)?;
        let stand_ins = match options.selection.suite {
            Some(Suite::Gateway) => StandIns::for_gateway(&programs)?,
            Some(Suite::Example) => applications::stand_ins()?,
            _ => StandIns::for_e2e(&programs, &scratch)?,
        };
        fs::remove_dir_all(&scratch)?;
        Images::StandIns(stand_ins)
    };

    process::catch_interrupts()?;
    let topology = match options.ha {
        true => Topology::HighlyAvailable,
        false => Topology::Pair,
    };
    say(&format!(
        "== starting {} nodes; logs are in {}",
        topology.machines().len(),
        directory.display()
    ))?;
    let mut cluster = Cluster::start(pintle, &kubectl, &directory, topology, images)?;
    match options.selection.suite {
        Some(Suite::Gateway) => {
            return gateway::run(
                &mut cluster,
                &programs,
                &kubectl,
                &directory,
                &options.selection.flags,
            );
        }
        Some(Suite::Example) => return example::run(workspace, &mut cluster, &kubectl, &directory),
        _ => {}
    }
    let ginkgo = Ginkgo {
        programs: &programs,
        kubectl: &kubectl,
        directory: &directory,
        selection: &options.selection,
    };
    let mut report = Report::default();
    let outcome = ginkgo.run(&mut cluster, &mut report);
    say("== removing the nodes")?;
    drop(cluster);

    let summary = report.to_string();
    fs::write(directory.join("summary.txt"), &summary)?;
    write!(std::io::stdout(), "{summary}")?;
    outcome?;
    // Many of the other tests skip themselves where a cloud provider or a feature is missing.
    let verdict = report.verdict(options.selection.others || options.selection.suite.is_some());
    verdict.with_context(|| format!("the suite failed; see {}", directory.display()))
}

impl Images {
    fn resolve(&self, reference: &Reference<'_>) -> anyhow::Result<Option<Manifest>> {
        match self {
            Self::StandIns(stand_ins) => Ok(stand_ins.resolve(reference)),
            Self::Upstream(upstream) => upstream.resolve(reference),
        }
    }
}

fn pintle(workspace: &Path, options: &Options) -> anyhow::Result<PathBuf> {
    if let Some(binary) = &options.pintle {
        return existing(binary);
    }
    let build = ["build", "--release", "--bin", "pintle"];
    run_visibly(cargo().args(build).current_dir(workspace))?;
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    Ok(workspace.join(target).join("release/pintle"))
}

fn programs(workspace: &Path, options: &Options) -> anyhow::Result<PathBuf> {
    match options.selection.suite {
        Some(Suite::Gateway) => return peers::gateway(workspace),
        Some(Suite::Example) => return Ok(PathBuf::new()),
        _ => {}
    }
    let Some(directory) = &options.programs else {
        return peers::e2e(workspace);
    };
    for (_, name) in peers::E2E {
        existing(&directory.join(name))?;
    }
    existing(directory)
}

fn existing(path: &Path) -> anyhow::Result<PathBuf> {
    fs::canonicalize(path).with_context(|| format!("failed to find {}", path.display()))
}

/// Creates the first of `run-1`, `run-2` and so on that does not exist.
fn create_run_directory(output: &Path) -> anyhow::Result<PathBuf> {
    let context = || format!("failed to create a directory in {}", output.display());
    fs::create_dir_all(output).with_context(context)?;
    let mut number = 0;
    loop {
        number += 1;
        let directory = output.join(format!("run-{number}"));
        match fs::create_dir(&directory) {
            Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {}
            result => return result.map(|()| directory).with_context(context),
        }
    }
}
