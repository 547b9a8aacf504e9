//! The comparison with a running kube-apiserver.

use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, ensure};
use futures::StreamExt;
use serde_json::Value;

use crate::compare::{canonical, compare};
use crate::episode::Episode;
use crate::report::{Report, has_verb, request};
use crate::run::run;
use crate::server::Server;
use crate::{cache, generate, recording};

/// Sends the same requests to Pintle's API server and to the real one, and reports how the responses differ.
#[derive(Debug, clap::Parser)]
#[command(name = "apidiff")]
pub struct Options {
    /// Pintle's API server: the pintle binary, or any program with kube-apiserver's flags [default: pintle beside this program]
    #[arg(long)]
    ours: Option<PathBuf>,
    /// The real kube-apiserver [default: the one in the peers directory]
    #[arg(long)]
    real: Option<PathBuf>,
    /// The first seed
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The number of seeds
    #[arg(long, default_value_t = 1)]
    seeds: u64,
    /// Requests per seed; about 6,000 cover every scenario of every kind once
    #[arg(long, default_value_t = 5000)]
    requests: usize,
    /// Run only episodes of these kinds, such as Pod,Widget
    #[arg(long, value_delimiter = ',')]
    kind: Vec<String>,
    /// Run only these scenarios
    #[arg(long, value_delimiter = ',', value_parser = ["create", "write", "read", "protocol", "connect", "discovery"])]
    scenario: Vec<String>,
    /// Report only these verbs or subresources, such as apply,status,update/scale
    #[arg(long, value_delimiter = ',')]
    verb: Vec<String>,
    /// Run only these episodes; of a single one, print all requests and responses
    #[arg(long, value_delimiter = ',')]
    episode: Vec<String>,
    /// Directory for the real server's responses; the server starts only if some are missing
    #[arg(long)]
    cache: Option<PathBuf>,
    /// Replace the cached responses
    #[arg(long)]
    refresh: bool,
    /// Leave these response headers out of the comparison
    #[arg(long, value_delimiter = ',', conflicts_with = "record")]
    ignore_header: Vec<String>,
    /// The number of groups of differences to print
    #[arg(long, default_value_t = 50)]
    top: usize,
    /// The number of episodes that run at the same time
    #[arg(long, default_value_t = 8, value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(1..))]
    jobs: usize,
    /// Run the gate's episodes, and write their digests to this directory
    #[arg(long, value_name = "DIRECTORY", conflicts_with_all = ["kind", "scenario", "verb", "episode", "seed", "seeds", "requests"])]
    record: Option<PathBuf>,
}

/// Runs the comparison and prints the report. Returns whether it passed.
///
/// # Errors
///
/// If a server does not start or exits, or serves a resource that has no generator.
pub async fn compare_live(options: &Options) -> anyhow::Result<bool> {
    let episodes = options.episodes()?;
    let files: Vec<Option<PathBuf>> = (episodes.iter())
        .map(|episode| {
            options
                .cache
                .as_ref()
                .map(|directory| cache::path(directory, episode))
        })
        .collect();
    let is_cached = |file: &Option<PathBuf>| {
        !options.refresh && file.as_ref().is_some_and(|file| file.exists())
    };
    let ours = options
        .ours
        .clone()
        .map_or_else(|| harness::binary("pintle"), Ok)?;
    let mut ours = Server::start(&ours).await?;
    let mut real = None;
    if !files.iter().all(is_cached) {
        let beside_etcd = harness::peers::etcd()?.with_file_name("kube-apiserver");
        real = Some(Server::start(options.real.as_ref().unwrap_or(&beside_etcd)).await?);
    }
    let expected = async |episode: &Episode, file: &Option<PathBuf>| {
        if let Some(responses) = file
            .as_deref()
            .filter(|_| !options.refresh)
            .and_then(cache::load)
        {
            return Ok(responses);
        }
        let server = real
            .as_ref()
            .context("a cache file is damaged: run with --refresh")?;
        let responses = run(&server.client, episode).await;
        // A failed connection says nothing about the server.
        let is_complete = responses
            .iter()
            .all(|response| response["code"] != 0 || response["body"].is_null());
        if let Some(file) = file.as_ref().filter(|_| is_complete) {
            cache::store(file, &responses)?;
        }
        anyhow::Ok(responses)
    };
    let (mut report, mut digests) = (Report::default(), Vec::new());
    let mut out = std::io::stdout();
    let mut results = futures::stream::iter(episodes.iter().zip(&files))
        .map(async |(episode, file)| {
            let (real, ours) = tokio::join!(expected(episode, file), run(&ours.client, episode));
            (episode, real, ours)
        })
        .buffer_unordered(options.jobs);
    while let Some((episode, real, ours)) = results.next().await {
        let (mut real, mut ours) = (canonical(real?), canonical(ours));
        for headers in real
            .iter_mut()
            .chain(&mut ours)
            .filter_map(|response| response["headers"].as_object_mut())
        {
            headers.retain(|name, _| !options.ignore_header.contains(name));
        }
        if options.episode.len() == 1 {
            print_episode(&mut out, episode, &real, &ours)?;
        }
        let comparison = compare(episode, &real, &ours);
        if options.record.is_some() {
            let end = comparison
                .deliberate
                .first()
                .map_or(real.len(), |(at, _)| *at);
            digests.push(recording::line(episode, &real[..end]));
        }
        report.add(episode, &real, comparison, &options.verb);
    }
    drop(results);
    ours.check_running()?;
    real.as_mut().map(Server::check_running).transpose()?;
    report.print(&mut out, options.top)?;
    if let Some(directory) = &options.record {
        recording::write(directory, digests)?;
    }
    Ok(report.differing_episodes.is_empty())
}

impl Options {
    fn episodes(&self) -> anyhow::Result<Vec<Episode>> {
        if self.record.is_some() {
            return Ok(recording::episodes());
        }
        if !self.episode.is_empty() {
            let episode = |id: &String| {
                generate::episode(id).with_context(|| format!("unknown episode {id}"))
            };
            return self.episode.iter().map(episode).collect();
        }
        let allows = |filter: &[String], name: &str| {
            filter.is_empty()
                || filter
                    .iter()
                    .any(|wanted| wanted.eq_ignore_ascii_case(name))
        };
        let plan = |seed| {
            generate::plan(seed, self.requests, |target, scenario| {
                allows(&self.kind, &target.kind) && allows(&self.scenario, scenario)
            })
        };
        let mut episodes: Vec<Episode> =
            (self.seed..self.seed + self.seeds).flat_map(plan).collect();
        episodes.retain(|episode| episode.steps.iter().any(|step| has_verb(step, &self.verb)));
        ensure!(!episodes.is_empty(), "no episode matches the filters");
        Ok(episodes)
    }
}

fn print_episode(
    out: &mut impl Write,
    episode: &Episode,
    real: &[Value],
    ours: &[Value],
) -> std::io::Result<()> {
    for (at, (step, (real, ours))) in episode.steps.iter().zip(real.iter().zip(ours)).enumerate() {
        writeln!(
            out,
            "{} step {at}\n{}",
            episode.id,
            request(step, usize::MAX)
        )?;
        if real == ours {
            writeln!(out, "  both: {real}")?;
        } else {
            writeln!(out, "  real: {real}\n  ours: {ours}")?;
        }
    }
    Ok(())
}
