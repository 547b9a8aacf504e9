//! What a live migration costs the clients of a busy etcd, whose target is far away and starts late.
//!
//! ```text
//! CPU 0   clients ─▶ gateway ─▶ etcd       host 0
//! CPU 1                 migration ─── distance ───▶ Pintle, on a tmpfs      host 1
//! ```
//!
//! The two sides share neither a CPU nor a disk, as they would not on machines of their own.

mod load;

use std::fs;
use std::io::{Write as _, stdout};
use std::net::SocketAddrV4;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::ensure;
use harness::{Process, peers};
use rustix::thread::{CpuSet, sched_setaffinity};
use tokio::time::sleep;

use self::load::Load;
use crate::{Network, progress};

/// The settings of a run.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Puts per second
    #[arg(long, default_value_t = 1_000)]
    puts: u32,
    /// Locks per second, each with a lease of its own
    #[arg(long, default_value_t = 100)]
    locks: u32,
    /// Round-trip time to the target, in milliseconds
    #[arg(long, default_value_t = 40)]
    distance_ms: u64,
    /// Seconds from the snapshot to the start of the target
    #[arg(long, default_value_t = 600)]
    late_seconds: u64,
    /// Seconds between compactions of the source; also the length of the steady phases
    #[arg(long, default_value_t = 60)]
    compaction_seconds: u64,
}

impl Options {
    /// Migrates once, and prints the latency of the puts in each phase.
    ///
    /// # Errors
    /// A program fails, which includes a hash that differs.
    pub async fn run(&self) -> anyhow::Result<()> {
        let network = Network::new(2)?;
        network.set_distance(Duration::from_millis(self.distance_ms))?;
        let (dir, memory) = (tempfile::tempdir()?, tempfile::tempdir_in("/dev/shm")?);
        let dir = dir.path();
        let address = |host, port| SocketAddrV4::new(*Network::host(host).peer.ip(), port);
        let (source, target, gateway) = (address(0, 2379), address(1, 2379), address(0, 2378));
        let data = format!("--data-dir={}/data", memory.path().display());
        let listen =
            |at| format!("--listen-client-urls=http://{at} --advertise-client-urls=http://{at}");
        let [etcd, etcdctl, etcdutl] = ["etcd", "etcdctl", "etcdutl"].map(harness::binary);
        let (etcd, etcdctl, etcdutl) = (etcd?, etcdctl?, etcdutl?);
        fs::write(dir.join("token"), "a secret of this run alone")?;
        fs::set_permissions(dir.join("token"), fs::Permissions::from_mode(0o600))?;

        let mut old = start(dir, "source", (0, 0), &peers::etcd()?, &listen(source));
        old.wait_for_line(&["ready to serve client requests"]);
        let line = format!(
            "gateway start --endpoints={source} --listen-addr={gateway} --migration-addr=127.0.0.1:2381 \
             --migration-token-file=token --migration-state-file=gateway.json"
        );
        let _gateway = start(dir, "gateway", (0, 0), &etcd, &line);
        let period = Duration::from_secs(self.compaction_seconds);
        let load = Load::start(gateway, (self.puts, self.locks), period, || pin(0));
        let mut phases = vec![("warming up", Instant::now())];
        let mut enter = |phase| {
            progress(format_args!("{phase}"));
            phases.push((phase, Instant::now()));
        };
        sleep(period / 2).await;
        enter("without a migration");
        sleep(period * 2).await;

        enter("snapshot");
        let line = format!(
            "migration run move --endpoints={source} --target={target} --gateways=127.0.0.1:2381 --gateway-token-file=token"
        );
        let mut migration = start(dir, "migration", (0, 1), &etcdctl, &line);
        says(&mut migration, "Waiting for the target").await?;
        enter("waiting for the target");
        sleep(Duration::from_secs(self.late_seconds)).await;
        let line = format!("snapshot restore move/seed.db {data}");
        ensure!(
            start(dir, "restore", (1, 1), &etcdutl, &line)
                .wait()
                .success(),
            "the restore failed"
        );
        enter("catching up, and the first hash");
        let _new = start(
            dir,
            "target",
            (1, 1),
            &etcd,
            &format!("{data} {}", listen(target)),
        );
        says(&mut migration, "Ready to switch").await?;
        enter("following");
        sleep(period).await;
        enter("the second hash, and the switch");
        let _switch = start(dir, "switch", (0, 1), &etcdctl, "migration switch move");
        says(&mut migration, "Switched").await?;
        enter("at the target");
        sleep(Duration::from_secs(5)).await;
        enter("end");

        let puts = load.end()?;
        let mut out = stdout().lock();
        writeln!(out, "{}", migration.log())?;
        load::print(&puts, &phases[1..], &mut out)
    }
}

/// Starts a program on a host and a CPU.
fn start(
    dir: &Path,
    name: &str,
    (host, cpu): (usize, usize),
    program: &Path,
    line: &str,
) -> Process {
    let mut command = Command::new("taskset");
    command.args(["--cpu-list", &cpu.to_string(), "nsenter"]);
    command.arg(format!(
        "--net=/run/netns/{}",
        Network::host(host).namespace
    ));
    command.arg(program).args(line.split_whitespace());
    Process::start(command.current_dir(dir), dir.join(format!("{name}.log")))
}

fn pin(cpu: usize) -> anyhow::Result<()> {
    let mut set = CpuSet::new();
    set.set(cpu);
    Ok(sched_setaffinity(None, &set)?)
}

async fn says(migration: &mut Process, text: &str) -> anyhow::Result<()> {
    while !migration.log().contains(text) {
        let is_running = migration.is_running();
        let log = migration.log();
        ensure!(
            is_running || log.contains(text),
            "the migration has ended:\n{log}"
        );
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}
