//! One machine with its disks, and what the operator remembers of it. Commands here may fail: that is printed, and
//! only the invariants judge the result.

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};

use harness::machines::Machine;
use harness::{DEADLINE, Signal, eventually};
use serde_json::Value;

use super::disks::{Disk, Disks};

/// Scheduled snapshots that a server keeps.
pub(super) const RETENTION: usize = 2;
/// Frequent snapshots, a short wait for silent nodes, and no evictions: DiskPressure outlasts a full disk by five minutes.
const FLAGS: [&str; 5] = [
    "--kubelet-arg=eviction-hard=memory.available<1Mi",
    "--disable=gateway-api",
    "--snapshot-interval=20s",
    "--node-monitor-grace-period=30s",
    "--default-toleration-seconds=86400",
];
/// How long a step waits for a start, which may never finish.
const START_TIMEOUT: Duration = Duration::from_secs(20);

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
    /// The arguments of its first start.
    pub(super) service: Vec<String>,
    pub(super) started: Instant,
    pub(super) history: History,
    /// A purge may have removed the image, and there is no registry.
    pub(super) needs_image: bool,
    /// The snapshots that it had at the last check.
    pub(super) snapshots: BTreeSet<String>,
    /// Those that it had when it last booted.
    pub(super) snapshots_at_boot: BTreeSet<String>,
    /// Those of a store that is lost, which no retention covers.
    pub(super) orphaned_snapshots: BTreeSet<String>,
}

impl Host {
    pub(super) fn new(machine: Machine, layout: &[Disk]) -> Self {
        Self {
            disks: Disks::new(&machine, layout),
            machine,
            service: Vec::new(),
            started: Instant::now(),
            history: History::default(),
            needs_image: false,
            snapshots: BTreeSet::new(),
            snapshots_at_boot: BTreeSet::new(),
            orphaned_snapshots: BTreeSet::new(),
        }
    }

    /// Stops `pintle` if it runs, and starts it with these arguments and the common flags.
    pub(super) fn spawn(&mut self, arguments: &[String]) {
        self.stop();
        let retention = format!("--snapshot-retention={RETENTION}");
        let arguments = arguments.iter().map(String::as_str);
        let all = arguments.chain(FLAGS).chain([&*retention]);
        self.machine.spawn(&Vec::from_iter(all));
        self.started = Instant::now();
    }

    /// Starts `pintle` as its service would, and waits for the outcome.
    pub(super) fn start_service(&mut self) {
        self.spawn(&self.service.clone());
        self.await_start();
    }

    /// Waits until `pintle` is ready or has exited, but not for long.
    pub(super) fn await_start(&mut self) {
        let machine = &mut self.machine;
        let is_over = || machine.has_been_ready() || !machine.is_running();
        if !eventually(START_TIMEOUT, is_over) {
            println!("      {}: still starting", self.machine.name);
        } else if !self.machine.is_running() {
            println!("      {}: {}", self.machine.name, self.error());
        }
    }

    pub(super) fn is_ready(&mut self) -> bool {
        self.machine.is_running() && self.machine.has_been_ready()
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
    }

    /// Cuts the power, and boots without starting `pintle`.
    pub(super) fn power_cycle(&mut self, absent: Option<Disk>) {
        crate::power::cut(&mut self.machine).unwrap();
        self.disks.attach_all_but(absent);
        self.snapshots_at_boot = self.list_snapshots();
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

    fn attempt(&self, arguments: &str) -> Result<String, String> {
        let words = Vec::from_iter(arguments.split(' '));
        let done = self.machine.try_pintle(&words);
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

    pub(super) fn list_snapshots(&self) -> BTreeSet<String> {
        let entries = fs::read_dir(self.disks.files(Disk::Root).join("snapshots"));
        let entries = entries.into_iter().flatten().flatten();
        let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
        let is_snapshot = |it: &String| it.starts_with("pintle-") && it.ends_with(".snapshot");
        names.filter(is_snapshot).collect()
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
