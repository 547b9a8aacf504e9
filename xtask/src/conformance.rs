//! `cargo xtask conformance`: Kubernetes' own e2e suite, unchanged, against a cluster of `pintle cluster create`.
//!
//! The suite and the registry run on the cluster's host, which is [a set of namespaces](crate::isolation), so no test
//! can reach this machine's network.

mod cluster;
mod example;
mod gateway;
mod ginkgo;
mod leftovers;
pub(crate) mod report;

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use crate::expected::Expected;
use crate::images::stand_ins::{self, StandIns};
use crate::images::upstream::{self, Upstream};
use crate::images::{Manifest, Reference, applications};
use crate::local_cluster::Host;
use crate::{isolation, peers, process, results, say};
use cluster::{Cluster, Topology};
use ginkgo::{Ginkgo, Selection, Suite};
use report::Report;

/// The options of `cargo xtask conformance`.
#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    topology: Topology,
    /// Test this binary instead of a release build of the workspace
    #[arg(long, value_name = "FILE")]
    pintle: Option<PathBuf>,
    /// Take e2e.test, ginkgo and the programs of the images from this directory instead of building them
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

/// Runs the selected tests and prints the report. Fails unless each passes, or ends as [expected](Expected).
pub(crate) fn run(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    if let Some(pintle) = isolation::binary() {
        return run_isolated(workspace, options, pintle);
    }
    ensure!(peers::is_root()?, "the nodes need root");
    options.selection.check()?;
    options.topology.prepare(options.selection.suite)?;
    programs(workspace, options)?;
    coredns(workspace, options)?;
    peers::versioned_kubectl(workspace)?;
    peers::install(match options.real_images {
        true => &upstream::PACKAGES,
        false => &stand_ins::PACKAGES,
    })?;
    if options.selection.suite == Some(Suite::Example) {
        peers::install(&applications::PACKAGES)?;
    }
    let is_storage = options.selection.suite == Some(Suite::Storage);
    let _leftovers = is_storage.then(leftovers::Leftovers::track);
    isolation::enter(workspace, options.pintle.as_deref())
}

/// The run itself. Everything is built and installed by now.
fn run_isolated(workspace: &Path, options: &Options, pintle: PathBuf) -> anyhow::Result<()> {
    let programs = programs(workspace, options)?;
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
            _ => StandIns::for_e2e(&programs, coredns(workspace, options)?.as_deref(), &scratch)?,
        };
        fs::remove_dir_all(&scratch)?;
        Images::StandIns(stand_ins)
    };

    process::catch_interrupts()?;
    say(&format!(
        "== creating the cluster; logs go to {}",
        directory.display()
    ))?;
    results::announce_start()?;
    let before = Host::state()?;
    let host = Host { pintle, directory };
    let cluster = Cluster::start(&host, options.topology, options.selection.suite, images)?;
    test(workspace, options, cluster, &programs, &host.directory)?;
    let after = Host::state()?;
    ensure!(
        after == before,
        "the cluster has left changes on its host\nbefore:\n{before}\nafter:\n{after}"
    );
    say("== the host's links, rules, mounts and cgroups are as before")
}

/// Runs the selected tests, and deletes the cluster.
fn test(
    workspace: &Path,
    options: &Options,
    mut cluster: Cluster,
    programs: &Path,
    directory: &Path,
) -> anyhow::Result<()> {
    let kubectl = peers::versioned_kubectl(workspace)?;
    let expected = Expected::read(workspace)?
        .of(&options.selection.name())
        .on_this_machine();
    match options.selection.suite {
        Some(Suite::Gateway) => {
            return gateway::run(
                &cluster,
                programs,
                &kubectl,
                directory,
                &options.selection.flags,
                &expected,
            );
        }
        Some(Suite::Example) => return example::run(workspace, &mut cluster, &kubectl, directory),
        _ => {}
    }
    let ginkgo = Ginkgo {
        programs,
        kubectl: &kubectl,
        directory,
        selection: &options.selection,
        expected: &expected,
        has_real_images: options.real_images,
    };
    let mut report = Report::default();
    let outcome = ginkgo.run(&cluster, &mut report);
    say("== deleting the cluster")?;
    drop(cluster);

    let summary = report.to_string();
    fs::write(directory.join("summary.txt"), &summary)?;
    write!(std::io::stdout(), "{summary}")?;
    outcome?;
    let verdict = report.verdict(&expected);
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

/// The CoreDNS that one network test runs from agnhost's image.
fn coredns(workspace: &Path, options: &Options) -> anyhow::Result<Option<PathBuf>> {
    if options.real_images || options.selection.suite != Some(Suite::Network) {
        return Ok(None);
    }
    let path = crate::conda::path_with(workspace, "coredns", "coredns")?;
    Ok(which::which_in("coredns", Some(path), workspace).ok())
}

fn existing(path: &Path) -> anyhow::Result<PathBuf> {
    fs::canonicalize(path).with_context(|| format!("failed to find {}", path.display()))
}

/// Creates the first of `run-1`, `run-2` and so on that does not exist.
pub(crate) fn create_run_directory(output: &Path) -> anyhow::Result<PathBuf> {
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
