//! One machine with its disks, and what the operator remembers of it. Commands here may fail: that is printed, and
//! only the invariants judge the result.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use harness::machines::{Machine, result};
use harness::{DEADLINE, Signal, eventually};
use serde_json::Value;

use super::clock::Clock;
use super::detached::Detached;
use super::disks::{Disk, Disks};
use super::repair::quoted_commands;

/// A short wait for silent nodes, and no evictions: DiskPressure outlasts a full disk by five minutes.
const FLAGS: [&str; 4] = [
    "--kubelet-arg=eviction-hard=memory.available<1Mi",
    "--disable=gateway-api",
    "--node-monitor-grace-period=30s",
    "--default-toleration-seconds=86400",
];
/// How long a step waits for a start, which may never finish.
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// A server's snapshots by name, each with the real time of its creation.
pub(super) type Snapshots = BTreeMap<String, SystemTime>;

/// How a machine takes snapshots.
#[derive(Clone)]
pub(super) struct Schedule {
    pub(super) interval: &'static str,
    pub(super) retention: usize,
    /// Further flags. A machine remembers them, and the retention.
    pub(super) flags: Vec<String>,
}

/// What has happened to a machine since the cluster was last healthy.
#[derive(Default)]
pub(super) struct History {
    /// Its store may be gone, or no member any more.
    pub(super) has_left: bool,
    pub(super) has_moved: bool,
    /// It may be the cluster's only server, whose purge rightly deletes volumes.
    pub(super) may_be_alone: bool,
}

pub(super) struct Host {
    pub(super) machine: Machine,
    pub(super) disks: Disks,
    /// What its program runs, under whichever clock.
    pub(super) binary: PathBuf,
    /// The process that `pintle upgrade` has started in place of the machine's own.
    detached: Option<Detached>,
    pub(super) schedule: Schedule,
    /// The arguments of its first start.
    pub(super) service: Vec<String>,
    pub(super) started: Instant,
    pub(super) history: History,
    /// A purge may have removed the image, and there is no registry.
    pub(super) needs_image: bool,
    /// The snapshots that it had at the last check.
    pub(super) snapshots: Snapshots,
    /// Those that it had when it last booted.
    pub(super) snapshots_at_boot: Snapshots,
    /// Those of a store that is lost, which no retention covers.
    pub(super) orphaned_snapshots: Snapshots,
}

impl Host {
    pub(super) fn new(machine: Machine, layout: &[Disk], schedule: Schedule) -> Self {
        Self {
            disks: Disks::new(&machine, layout),
            binary: machine.program.clone(),
            detached: None,
            schedule,
            machine,
            service: Vec::new(),
            started: Instant::now(),
            history: History::default(),
            needs_image: false,
            snapshots: Snapshots::new(),
            snapshots_at_boot: Snapshots::new(),
            orphaned_snapshots: Snapshots::new(),
        }
    }

    /// Stops `pintle` if it runs, and starts it with these arguments and the common flags.
    pub(super) fn spawn(&mut self, arguments: &[String]) {
        let mut all = arguments.to_vec();
        all.push(format!("--snapshot-retention={}", self.schedule.retention));
        all.extend_from_slice(&self.schedule.flags);
        self.spawn_bare(&all);
    }

    /// As [`Host::spawn`], without the flags that a machine remembers.
    pub(super) fn spawn_bare(&mut self, arguments: &[String]) {
        let interval = format!("--snapshot-interval={}", self.schedule.interval);
        let arguments = arguments.iter().map(String::as_str);
        self.spawn_exactly(&Vec::from_iter(arguments.chain(FLAGS).chain([&*interval])));
    }

    /// As [`Host::spawn`], without further flags.
    pub(super) fn spawn_exactly(&mut self, arguments: &[&str]) {
        self.stop();
        self.machine.spawn(arguments);
        self.started = Instant::now();
    }

    /// Starts a server with the command in the output of a restore or a recovery, if that has its flags.
    pub(super) fn start_as_advised(&mut self, output: &str) {
        let mut commands = quoted_commands(output).filter_map(|it| it.strip_prefix("pintle "));
        let printed = commands.find(|it| it.starts_with("up ") && !output.contains(" Add "));
        match printed.filter(|it| it.contains("--snapshot-interval")) {
            Some(line) => self.spawn_exactly(&Vec::from_iter(
                line.split(' ').map(|it| it.trim_matches('\'')),
            )),
            None => self.spawn(&["up".to_owned()]),
        }
        self.await_start();
    }

    /// Starts `pintle` as its service would, and waits for the outcome.
    pub(super) fn start_service(&mut self) {
        self.spawn(&self.service.clone());
        self.await_start();
    }

    /// Waits until `pintle` is ready, has exited or waits for its clock, but not for long.
    pub(super) fn await_start(&mut self) {
        let machine = &mut self.machine;
        let is_over = || {
            machine.has_been_ready()
                || !machine.is_running()
                || machine.log().contains("the clock reads")
        };
        if !eventually(START_TIMEOUT, is_over) {
            println!("      {}: still starting", self.machine.name);
        } else if !self.machine.is_running() {
            println!("      {}: {}", self.machine.name, self.error());
        }
    }

    pub(super) fn is_ready(&mut self) -> bool {
        self.is_running() && self.machine.has_been_ready()
    }

    pub(super) fn is_running(&mut self) -> bool {
        self.machine.is_running() || self.detached.as_ref().is_some_and(Detached::is_running)
    }

    /// Runs `pintle upgrade` with a binary's own command, and keeps track of the process that this starts.
    pub(super) fn upgrade(&mut self, program: &Path, arguments: &str) -> Result<String, String> {
        let was_running = self.is_running();
        let done = self.attempt_with(program, &format!("upgrade {arguments}"));
        if was_running && !self.is_running() {
            self.detached = Detached::holder_of(&self.machine.data_dir());
            self.started = Instant::now();
        }
        done
    }

    /// The message with which `pintle` has exited.
    pub(super) fn error(&self) -> String {
        let log = self.machine.log();
        let message = log.rsplit_once("pintle join: ");
        let message = message.or_else(|| log.rsplit_once("pintle up: "));
        message.map_or("", |it| it.1).trim().to_owned()
    }

    pub(super) fn stop(&mut self) {
        if self.machine.is_running() {
            self.machine.signal(Signal::TERM);
            self.machine.wait();
        }
        self.detached.take().inspect(|it| it.end(Signal::TERM));
    }

    pub(super) fn kill(&mut self) {
        self.machine.kill();
        self.detached.take().inspect(|it| it.end(Signal::KILL));
    }

    /// Cuts the power, and boots without starting `pintle`.
    pub(super) fn power_cycle(&mut self, absent: Option<Disk>) {
        // No process lives to see its disk fail, and no unmount flushes it.
        self.machine.reset().unwrap();
        self.disks.cut_power();
        crate::power::cut(&mut self.machine).unwrap();
        self.disks.restore_power();
        self.detached = None;
        self.machine.program.clone_from(&self.binary);
        self.disks.attach_all_but(absent);
        self.snapshots_at_boot = self.list_snapshots();
    }

    /// Gives a machine that has just booted a wrong clock.
    pub(super) fn fake_clock(&mut self, clock: Clock) {
        self.machine.program = clock.wrap(&self.binary, self.machine.directory());
    }

    /// Sets the clock, as a time server does.
    pub(super) fn correct_clock(&self) {
        if self.machine.program != self.binary {
            Clock::correct(self.machine.directory());
        }
    }

    /// Whether its release has a command with a flag.
    pub(super) fn offers(&self, command: &str, flag: &str) -> bool {
        let words = Vec::from_iter(command.split(' ').chain(["--help"]));
        self.machine
            .try_pintle(&words)
            .is_ok_and(|it| it.contains(flag))
    }

    /// Runs a `pintle` command, whose arguments are separated by spaces, and returns its output if it succeeds.
    pub(super) fn run(&self, arguments: &str) -> Option<String> {
        self.attempt(arguments).ok()
    }

    /// As [`Host::run`]. If the command reports a full disk, it is repeated once that is freed.
    pub(super) fn insist(&self, arguments: &str) -> Option<String> {
        match self.attempt(arguments) {
            Err(error) if reports_full_disk(&error) => {
                self.disks.free_all();
                self.run(arguments)
            }
            done => done.ok(),
        }
    }

    /// As [`Host::run`], for a command that nothing keeps from succeeding.
    #[track_caller]
    pub(super) fn succeed(&self, arguments: &str) -> String {
        self.attempt(arguments).unwrap()
    }

    fn attempt(&self, arguments: &str) -> Result<String, String> {
        self.attempt_with(&self.machine.program, arguments)
    }

    fn attempt_with(&self, program: &Path, arguments: &str) -> Result<String, String> {
        let mut command = self.machine.command(program);
        let done = result(harness::output(command.args(arguments.split(' ')), DEADLINE).unwrap());
        let outcome = done.as_ref().map_or_else(|error| error.trim(), |_| "ok");
        println!("      {}: pintle {arguments}: {outcome}", self.machine.name);
        done
    }

    /// Kills a `pintle` command after a while, unless it has ended.
    pub(super) fn interrupt(&self, arguments: &str, after: Duration) {
        let mut command = self.machine.command(&self.machine.program);
        match harness::output(command.args(arguments.split(' ')), after) {
            Ok(_) | Err(harness::Error::Deadline { .. }) => {}
            Err(error) => panic!("{error}"),
        }
    }

    /// The report of `pintle status`, if it exits with 0, or else its problems.
    pub(super) fn status(&self) -> Result<Value, Vec<String>> {
        let mut command = self.machine.command(&self.machine.program);
        let done = harness::output(command.args(["status", "-o", "json"]), DEADLINE).unwrap();
        let Ok(report) = serde_json::from_slice::<Value>(&done.stdout) else {
            return Err(vec![String::from_utf8_lossy(&done.stderr).into_owned()]);
        };
        match done.status.success() {
            true => Ok(report),
            false => Err(serde_json::from_value(report["problems"].clone()).unwrap()),
        }
    }

    /// The CA certificate in its data directory.
    pub(super) fn ca(&self) -> Option<String> {
        fs::read_to_string(self.machine.data_dir().join("pki/ca.crt")).ok()
    }

    pub(super) fn list_snapshots(&self) -> Snapshots {
        let entries = fs::read_dir(self.disks.files(Disk::Root).join("snapshots"));
        let entries = entries.into_iter().flatten().flatten();
        let dated = entries.filter_map(|entry| {
            let name = entry.file_name().into_string().ok()?;
            Some((name, entry.metadata().ok()?.modified().ok()?))
        });
        let is_snapshot = |name: &str| name.starts_with("pintle-") && name.ends_with(".snapshot");
        dated.filter(|it| is_snapshot(&it.0)).collect()
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // A purge would depend on the state that the steps have left.
        if let Err(error) = crate::power::cut(&mut self.machine) {
            println!("failed to turn off {}: {error}", self.machine.name);
        }
        if let Err(error) = sys::mount::unmount_below(self.machine.directory()) {
            println!("failed to unmount the disks: {error}");
        }
    }
}

pub(super) fn reports_full_disk(message: &str) -> bool {
    message.contains("No space left") || message.contains("is full")
}
