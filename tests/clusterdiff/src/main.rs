//! The differential test of whole clusters; its README describes the scenarios.
//!
//! The command groups the scenarios by the cluster that they need, and runs itself in new namespaces for each group.
//! The outer process removes what outlives these namespaces: files and cgroups.

mod cache;
mod client;
mod cluster;
mod compare;
mod defaults;
mod external_metrics;
mod facts;
mod kinds;
mod mask;
mod options;
mod pattern;
mod recording;
mod run;
mod scenario;
mod schedule;
mod simulated;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::process::ExitCode;

use anyhow::{bail, ensure};
use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

use crate::cluster::{Directory, Layout};
use crate::options::Options;

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<ExitCode> {
    let options = Options::parse();
    let mut scenarios = scenario::load(&options.scenarios)?;
    for pattern in &options.scenarios {
        ensure!(
            scenarios.iter().any(|it| it.is_named(pattern)),
            "no scenario matches {pattern}"
        );
    }
    scenarios.retain(|it| options.selects(it));
    ensure!(!scenarios.is_empty(), "no scenario is selected");

    let mut passed = true;
    if let Some(directory) = &options.inside {
        ensure!(
            harness::netns::is_isolated(),
            "--inside needs private namespaces"
        );
        scenarios.retain(|it| options.only.contains(&it.id()));
        passed = schedule::run(&options, directory, &scenarios).await?;
    } else {
        let mut clusters = BTreeMap::<_, Vec<String>>::new();
        for scenario in &scenarios {
            let owner = (scenario.exclusive || scenario.disk.is_some()).then(|| scenario.id());
            clusters
                .entry((owner, Layout::of(scenario)))
                .or_default()
                .push(scenario.id());
        }
        for ids in clusters.values() {
            passed &= run_isolated(&options, ids).await?;
        }
    }
    Ok(ExitCode::from(u8::from(!passed)))
}

async fn run_isolated(options: &Options, ids: &[String]) -> anyhow::Result<bool> {
    let mut terminate = signal(SignalKind::terminate())?;
    let directory = Directory::new()?;
    let mut command = tokio::process::Command::from(harness::netns::reexec()?);
    command.arg("--inside").arg(directory.path());
    command.args(ids.iter().map(|id| format!("--only={id}")));
    command.args(std::env::args_os().skip(1));
    for name in ["http_proxy", "https_proxy", "all_proxy"] {
        command.env_remove(name).env_remove(name.to_uppercase());
    }
    let mut child = command.kill_on_drop(true).spawn()?;
    let status = tokio::select! {
        status = child.wait() => status?,
        _ = terminate.recv() => bail!("terminated"),
        _ = tokio::signal::ctrl_c() => bail!("interrupted"),
    };
    if let Some(logs) = &options.logs {
        directory.copy_logs(logs)?;
    }
    Ok(status.success())
}
