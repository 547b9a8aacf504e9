//! `cargo xtask bench cluster`: the time from `pintle cluster create` to a pod's first DNS answer, and the memory of the
//! idle cluster.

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
use crate::{isolation, peers, process, run_quietly};

const IMAGE: &str = "localhost/busybox:1";
const ROUNDS: usize = 3;
/// Numbers of servers and of further nodes.
const SIZES: [(u8, u8); 2] = [(1, 0), (3, 2)];
const LOOKUP: &str = "until nslookup -type=a kubernetes.default.svc.cluster.local. >/out/lookup; do usleep 10000; done
    mv /out/lookup /out/answer";
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(60);
const IDLE: Duration = Duration::from_secs(30);

#[derive(clap::Parser)]
#[command(no_binary_name = true, bin_name = "cargo xtask bench cluster")]
struct Options {
    /// Measure this binary instead of a release build of the workspace
    #[arg(long, value_name = "FILE")]
    pintle: Option<PathBuf>,
}

/// The measurements of one cluster.
struct Round {
    ready: Duration,
    answered: Duration,
    pss_kib: u64,
}

pub(super) fn run(workspace: &Path, arguments: &[String]) -> anyhow::Result<()> {
    let Some(pintle) = isolation::binary() else {
        let options = Options::parse_from(arguments);
        return isolation::enter(workspace, options.pintle.as_deref());
    };
    let directory = workspace.join("target/bench-cluster");
    fs::create_dir_all(&directory)?;
    let archive = Image::new(&[&stand_ins::base()?], json!({})).archive(IMAGE)?;
    archive.write(&directory.join("image.tar"))?;
    let kubectl = peers::directory(workspace)?.join("kubectl");
    let host = Host { pintle, directory };
    process::catch_interrupts()?;

    let mut out = std::io::stdout();
    writeln!(
        out,
        "| servers | nodes | `create` returns | a pod has a DNS answer | idle PSS |\n|--:|--:|--:|--:|--:|"
    )?;
    for (servers, nodes) in SIZES {
        let rounds = (0..ROUNDS).map(|_| round(&host, &kubectl, servers, nodes));
        let rounds = rounds.collect::<anyhow::Result<Vec<_>>>()?;
        let ready = median(&rounds, |it| it.ready).as_secs_f64();
        let answered = median(&rounds, |it| it.answered).as_secs_f64();
        let pss = median(&rounds, |it| it.pss_kib) / 1024;
        writeln!(
            out,
            "| {servers} | {nodes} | {ready:.2} s | {answered:.2} s | {pss} MiB |"
        )?;
    }
    Ok(())
}

fn round(host: &Host, kubectl: &Path, servers: u8, nodes: u8) -> anyhow::Result<Round> {
    let (directory, answer) = (&host.directory, host.directory.join("answer"));
    if answer.exists() {
        fs::remove_file(&answer)?;
    }
    let flags = [
        format!("--servers={servers}"),
        format!("--nodes={nodes}"),
        format!("--image={}", directory.join("image.tar").display()),
    ];
    let overrides = json!({"spec": {
        "volumes": [{"name": "out", "hostPath": {"path": directory}}],
        "containers": [{
            "name": "lookup", "image": IMAGE, "command": ["sh", "-c", LOOKUP],
            "volumeMounts": [{"name": "out", "mountPath": "/out"}],
        }],
    }});

    let began = Instant::now();
    let cluster = host.create("bench", &flags.each_ref().map(String::as_str))?;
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
        Ok((began.elapsed() > answered + IDLE).then_some(()))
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
