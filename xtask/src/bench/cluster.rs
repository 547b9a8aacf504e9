//! `cargo xtask bench cluster`: the time from `pintle cluster create` to a pod's first DNS answer, the memory of the
//! idle cluster, and the layers that it downloads, beside the last release.

mod downloads;

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::Parser as _;
use serde_json::json;

use crate::images::{Image, stand_ins};
use crate::local_cluster::Host;
use crate::releases::{Build, LAST};
use crate::{isolation, peers, process, run_quietly, upgrade};

const IMAGE: &str = "localhost/busybox:1";
const ROUNDS: usize = 3;
const LOOKUP: &str = "until nslookup -type=a kubernetes.default.svc.cluster.local. >/out/lookup; do usleep 10000; done
    mv /out/lookup /out/answer";
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(clap::Parser)]
#[command(no_binary_name = true, bin_name = "cargo xtask bench cluster")]
struct Options {
    /// Measure this binary instead of a release build of the workspace
    #[arg(long, value_name = "FILE")]
    pintle: Option<PathBuf>,
    /// How long a cluster idles before its memory is measured
    #[arg(long, default_value_t = 30, value_name = "SECONDS")]
    idle: u64,
}

/// The measurements of one cluster.
struct Round {
    ready: Duration,
    answered: Duration,
    pss_kib: u64,
}

/// A row of the table.
struct Setup<'a> {
    label: &'a str,
    host: &'a Host,
    servers: u8,
    nodes: u8,
    has_private_files: bool,
}

pub(super) fn run(workspace: &Path, arguments: &[String]) -> anyhow::Result<()> {
    let options = Options::parse_from(arguments);
    // Also outside the namespaces, where it can be built.
    let released = upgrade::binary(workspace, Build::Optimized)?;
    let Some(pintle) = isolation::binary() else {
        return isolation::enter(workspace, options.pintle.as_deref());
    };
    let directory = workspace.join("target/bench-cluster");
    fs::create_dir_all(directory.join("out"))?;
    let image = Image::new(&[&stand_ins::base()?], json!({}));
    image.archive(IMAGE)?.write(&directory.join("image.tar"))?;
    let kubectl = peers::directory(workspace)?.join("kubectl");
    let host = Host { pintle, directory };
    let released = Host {
        pintle: released,
        ..host.clone()
    };
    process::catch_interrupts()?;

    let private = Setup {
        label: "this build",
        host: &host,
        servers: 3,
        nodes: 2,
        has_private_files: true,
    };
    let baseline = Setup {
        label: LAST.version,
        host: &released,
        has_private_files: false,
        ..private
    };
    let single = Setup {
        servers: 1,
        nodes: 0,
        ..private
    };
    let single_baseline = Setup {
        servers: 1,
        nodes: 0,
        ..baseline
    };
    let setups = [baseline, private, single_baseline, single];
    let ratio = compare(&setups, &kubectl, Duration::from_secs(options.idle))?;

    let mut out = std::io::stdout();
    writeln!(
        out,
        "\nWith private files, the answer takes {ratio:.2} times as long as with {}.\n",
        LAST.version
    )?;
    writeln!(
        out,
        "| binary | layer downloads of a first cluster | of a second |\n|---|--:|--:|"
    )?;
    for setup in &setups[..2] {
        let [first, second] = downloads::count(setup.host, &kubectl, &image)?;
        writeln!(out, "| {} | {first} | {second} |", setup.label)?;
    }
    Ok(())
}

/// Prints the medians, and returns the second setup's time to the answer as a multiple of the first one's.
fn compare(setups: &[Setup<'_>], kubectl: &Path, idle: Duration) -> anyhow::Result<f64> {
    let mut results: Vec<Vec<Round>> = setups.iter().map(|_| Vec::new()).collect();
    // In turns, so that a change in the machine's load affects all alike.
    for _ in 0..ROUNDS {
        for (setup, rounds) in setups.iter().zip(&mut results) {
            rounds.push(round(setup, kubectl, idle)?);
        }
    }
    let mut out = std::io::stdout();
    writeln!(
        out,
        "| binary | files | servers | nodes | `create` returns | a pod has a DNS answer | idle PSS |\n\
         |---|---|--:|--:|--:|--:|--:|"
    )?;
    let answered = |rounds: &[Round]| median(rounds, |it| it.answered).as_secs_f64();
    for (setup, rounds) in setups.iter().zip(&results) {
        let Setup {
            label,
            servers,
            nodes,
            ..
        } = setup;
        let files = if setup.has_private_files {
            "private"
        } else {
            "shared"
        };
        let ready = median(rounds, |it| it.ready).as_secs_f64();
        let pss = median(rounds, |it| it.pss_kib) / 1024;
        writeln!(
            out,
            "| {label} | {files} | {servers} | {nodes} | {ready:.2} s | {:.2} s | {pss} MiB |",
            answered(rounds)
        )?;
    }
    Ok(answered(&results[1]) / answered(&results[0]))
}

fn round(setup: &Setup<'_>, kubectl: &Path, idle: Duration) -> anyhow::Result<Round> {
    let host = setup.host;
    let directory = host.directory.join("out");
    let answer = directory.join("answer");
    if answer.exists() {
        fs::remove_file(&answer)?;
    }
    let mut flags = vec![
        format!("--servers={}", setup.servers),
        format!("--nodes={}", setup.nodes),
        format!("--image={}", host.directory.join("image.tar").display()),
    ];
    if setup.has_private_files {
        flags.push(format!("--mount={0}:{0}", directory.display()));
    }
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let overrides = json!({"spec": {
        "volumes": [{"name": "out", "hostPath": {"path": directory}}],
        "containers": [{
            "name": "lookup", "image": IMAGE, "command": ["sh", "-c", LOOKUP],
            "volumeMounts": [{"name": "out", "mountPath": "/out"}],
        }],
    }});

    let began = Instant::now();
    let cluster = host.create("bench", &flags)?;
    let ready = began.elapsed();
    let mut run = cluster.client(kubectl);
    run.args(["run", "lookup", "--restart=Never", "--image", IMAGE]);
    run_quietly(run.arg(format!("--overrides={overrides}")))?;
    while !answer.exists() {
        ensure!(began.elapsed() < LOOKUP_TIMEOUT, "the pod got no answer");
        sleep(Duration::from_millis(5));
    }
    let answered = began.elapsed();
    let text = fs::read_to_string(&answer)?;
    ensure!(text.contains("10.96.0.1\n"), "the answer is {text:?}");

    process::wait_for("the idle time", Duration::MAX, || {
        Ok((began.elapsed() > answered + idle).then_some(()))
    })?;
    Ok(Round {
        ready,
        answered,
        pss_kib: pss_kib()?,
    })
}

/// The sum over the processes of the run's PID namespace, except for its first one and this one.
fn pss_kib() -> anyhow::Result<u64> {
    let mut sum = 0;
    for entry in fs::read_dir("/proc")? {
        let entry = entry?;
        let pid = entry.file_name().to_string_lossy().parse::<u32>();
        if pid.is_ok_and(|pid| pid != 1 && pid != std::process::id()) {
            let rollup = fs::read_to_string(entry.path().join("smaps_rollup"))?;
            let pss = rollup.lines().find_map(|it| it.strip_prefix("Pss:"));
            let pss = pss.and_then(|it| it.trim_end_matches("kB").trim().parse::<u64>().ok());
            sum += pss.with_context(|| format!("failed to find the PSS in {rollup:?}"))?;
        }
    }
    Ok(sum)
}

fn median<T: Ord>(rounds: &[Round], value: impl Fn(&Round) -> T) -> T {
    let mut values: Vec<T> = rounds.iter().map(value).collect();
    values.sort();
    values.swap_remove(rounds.len() / 2)
}
