//! `cargo xtask test apps`: real programs as pods on two nodes, each checked by its result.
//!
//! Every check runs in two rounds with new objects, and Pintle restarts on both nodes between them. The manifests are
//! in `tests/apps`.

mod argo_cd;
mod cert_manager;
mod cluster;
mod coredns;
mod expect;
mod flannel;
mod images;
mod namespace;
mod programs;
mod prometheus;
mod rsyslog;
mod traefik;

use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};

use anyhow::ensure;
use clap::builder::PossibleValuesParser;

use crate::conformance::create_run_directory;
use crate::images::Registry;
use crate::local_cluster::Host;
use crate::{isolation, peers, process, results, say};
use cluster::Cluster;
use namespace::Namespace;
use programs::{Programs, Source};

/// In the order of installation: all pods need the network, and most need DNS.
const APPS: [&App; 7] = [
    &flannel::APP,
    &coredns::APP,
    &rsyslog::APP,
    &prometheus::APP,
    &traefik::APP,
    &cert_manager::APP,
    &argo_cd::APP,
];

/// The options of `cargo xtask test apps`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// The applications to test [default: all]
    #[arg(value_name = "APP", value_parser = PossibleValuesParser::new(APPS.map(|app| app.name)))]
    apps: Vec<String>,
    /// Test this binary instead of a release build of the workspace
    #[arg(long, value_name = "FILE")]
    pintle: Option<PathBuf>,
    /// Where the applications' programs are installed and built [default: target/peers/apps]
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// Where each run gets a directory for its logs [default: target/apps]
    #[arg(long, value_name = "DIR")]
    output: Option<PathBuf>,
}

struct App {
    /// Also that of its namespace.
    name: &'static str,
    /// The built-in part that it replaces, as `--disable` names it.
    replaces: Option<&'static str>,
    sources: &'static [Source],
    install: fn(&Namespace<'_>) -> anyhow::Result<()>,
    /// Gives it the work of a round, 1 or 2, and checks the result.
    check: fn(&Namespace<'_>, u16) -> anyhow::Result<()>,
}

/// Installs the programs, and tests them in [namespaces of their own](isolation).
pub(crate) fn run(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    let directory = |option: &Option<PathBuf>, default: &str| {
        std::path::absolute(option.clone().unwrap_or_else(|| workspace.join(default)))
    };
    let programs = Programs(directory(&options.programs, "target/peers/apps")?);
    let mut apps = APPS.to_vec();
    apps.retain(|app| options.apps.is_empty() || options.apps.iter().any(|it| it == app.name));
    let Some(pintle) = isolation::binary() else {
        ensure!(peers::is_root()?, "the nodes need root");
        programs.install(workspace, apps.iter().flat_map(|app| app.sources))?;
        return isolation::enter(workspace, options.pintle.as_deref());
    };
    let directory = create_run_directory(&directory(&options.output, "target/apps")?)?;
    run_isolated(workspace, &Host { pintle, directory }, &programs, &apps)
}

fn run_isolated(
    workspace: &Path,
    host: &Host,
    programs: &Programs,
    apps: &[&App],
) -> anyhow::Result<()> {
    process::catch_interrupts()?;
    let logs = host.directory.display();
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    let images = images::Images::new(programs.clone());
    let log = host.directory.join("registry.log");
    let registry = Registry::start(listener, &log, move |wanted| images.resolve(wanted))?;

    results::announce_start()?;
    let mut ordinary = apps.to_vec();
    ordinary.retain(|app| app.replaces.is_none());
    let clusters = [
        (!ordinary.is_empty()).then_some(("built-in", &ordinary[..])),
        (ordinary.len() < apps.len()).then_some(("replaced", apps)),
    ];
    let mut failures = 0;
    for (name, apps) in clusters.into_iter().flatten() {
        say(&format!(
            "== creating the cluster {name}; logs go to {logs}"
        ))?;
        let disabled: Vec<_> = apps.iter().filter_map(|app| app.replaces).collect();
        let cluster = Cluster::create(workspace, host, name, &disabled, programs, &registry)?;
        let outcome = test(&cluster, apps);
        let saved = cluster.save_state();
        failures += outcome?;
        saved?;
    }
    ensure!(failures == 0, "{failures} of the checks failed; see {logs}");
    Ok(())
}

/// Returns the number of applications that failed. One that fails in the first round is left out of the second.
fn test(cluster: &Cluster, apps: &[&App]) -> anyhow::Result<usize> {
    let processes = cluster.processes()?;
    let passed = passing(apps, "after its installation", |app| {
        let namespace = Namespace::new(cluster, app.name);
        namespace.create()?;
        (app.install)(&namespace)?;
        (app.check)(&namespace, 1)
    })?;
    ensure!(
        cluster.processes()? == processes,
        "Pintle has exited on a node"
    );

    let containers = cluster.containers()?;
    cluster.restart_pintle()?;
    let processes = cluster.processes()?;
    let passed = passing(&passed, "after a restart of Pintle", |app| {
        (app.check)(&Namespace::new(cluster, app.name), 2)
    })?;
    ensure!(
        cluster.processes()? == processes,
        "Pintle has exited on a node"
    );
    cluster.check_still_running(&containers)?;
    say(&format!(
        "ok: the containers of {} pods kept running",
        containers.len()
    ))?;
    Ok(apps.len() - passed.len())
}

/// Reports the result of `step` for each application, and returns those that pass.
fn passing<'a>(
    apps: &[&'a App],
    when: &str,
    step: impl Fn(&App) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<&'a App>> {
    let mut passed = Vec::new();
    for app in apps {
        process::check_interrupt()?;
        if let Err(error) = step(app) {
            say(&format!("FAILED: {} {when}: {error:#}", app.name))?;
            ensure!(
                app.replaces.is_none(),
                "the cluster is unusable without {}",
                app.name
            );
        } else {
            say(&format!("ok: {} {when}", app.name))?;
            passed.push(*app);
        }
    }
    Ok(passed)
}
