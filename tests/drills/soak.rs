//! The soak: PostgreSQL behind an Ingress keeps its rows for two hours of faults, and nothing leaks.
//!
//! ```text
//! quarter   warm-up          judged     judged     judged        each needs a new backup
//! round     0    1    2      3  4  5    6  7  8    9  10  11     each kills a server, and replaces pods until its end
//!           └ key rotation
//! ```
//!
//! The rotation restarts every machine's process, which would hide a leak, so it belongs to the warm-up.

mod cluster;
mod orders;
mod usage;

use std::thread;
use std::time::{Duration, Instant};

use harness::machines::Network;
use harness::netns;
use jiff::Timestamp;

use crate::postgres::await_status;
use cluster::Cluster;
use orders::Orders;
use usage::Usage;

const FULL_LENGTH: Duration = Duration::from_secs(2 * 60 * 60);
const QUARTERS: u32 = 4;
const ROUNDS_PER_QUARTER: u32 = 3;
/// A step replaces the pods and takes a sample. A round has this many if the machine keeps up.
const STEPS_PER_ROUND: u32 = 120;
/// It has this many even if it is late.
const MIN_STEPS: u32 = 2;

#[test]
fn no_row_is_lost_and_resources_level_off() {
    if !netns::is_isolated() {
        assert!(netns::reexec_test().status().unwrap().success());
        return;
    }
    let length = length();
    let network = Network::new();
    let mut soak = Soak::start(&network, length / (QUARTERS * ROUNDS_PER_QUARTER));
    let pods = soak.cluster.lasting_pods();

    soak.run_quarter(0);
    let processes = soak.cluster.spared().map(usage::lasting_processes);
    for quarter in 1..QUARTERS {
        soak.usage.begin_period();
        soak.run_quarter(quarter);
        let current = soak.cluster.spared().map(usage::lasting_processes);
        assert_eq!(current, processes, "a process has restarted");
    }
    let growing = soak.usage.report(length >= FULL_LENGTH);
    assert_eq!(soak.cluster.lasting_pods(), pods, "a pod has restarted");
    soak.check_stored_data();
    assert!(growing.is_empty(), "these do not level off: {growing:?}");
}

struct Soak {
    orders: Orders,
    usage: Usage,
    cluster: Cluster,
    began: Instant,
    round_length: Duration,
}

impl Soak {
    fn start(network: &Network, round_length: Duration) -> Self {
        let cluster = Cluster::start(network, round_length);
        Self {
            orders: Orders::start(&cluster),
            usage: Usage::new(&cluster.spared()),
            cluster,
            began: Instant::now(),
            round_length,
        }
    }

    fn run_quarter(&mut self, quarter: u32) {
        let began = Timestamp::now();
        for round in quarter * ROUNDS_PER_QUARTER..(quarter + 1) * ROUNDS_PER_QUARTER {
            say(&format!("round {round}"));
            if round == 0 {
                self.cluster.rotate_keys(self.round_length / 5);
            }
            self.kill_a_server(round);
            self.churn_until(self.began + self.round_length * (round + 1));
            self.orders.check(&self.cluster);
        }
        self.cluster.await_backup(began);
    }

    /// The second and the third server take turns, and lead the store in at least half of the rounds.
    fn kill_a_server(&mut self, round: u32) {
        let victim = if round.is_multiple_of(2) { 1 } else { 2 };
        if round % 4 < 2 {
            self.cluster.make_leader(victim);
        }
        self.cluster.kill(victim);
        self.cluster.replace_pods(Some(victim));
        self.orders.check(&self.cluster);
        self.cluster.restart(victim);
    }

    /// Samples are taken between replacements, so that all see the same number of pods.
    fn churn_until(&mut self, end: Instant) {
        let mut steps = 0;
        while steps < MIN_STEPS || Instant::now() < end {
            let next = Instant::now() + self.round_length / STEPS_PER_ROUND;
            self.cluster.assert_running();
            self.cluster.replace_pods(None);
            thread::sleep(next.saturating_duration_since(Instant::now()));
            self.usage.sample();
            steps += 1;
        }
        say(&format!("replaced a pod on each machine {steps} times"));
    }

    /// Checks that a new pod finds the rows on the volume, and that the last backup can be read.
    fn check_stored_data(&mut self) {
        self.cluster.kubectl("delete pod db-0");
        self.orders.check(&self.cluster);
        self.cluster.verify_backup();
        await_status(self.cluster.server(), None);
    }
}

fn length() -> Duration {
    let Ok(text) = std::env::var("PINTLE_SOAK_SECONDS") else {
        return FULL_LENGTH;
    };
    let seconds = text.parse::<u64>().ok().filter(|seconds| *seconds >= 300);
    Duration::from_secs(seconds.expect("PINTLE_SOAK_SECONDS must be a number of at least 300"))
}

/// Prints a line with the time, by which it can be matched with the machines' logs.
fn say(text: &str) {
    println!("{:.0} {}", Timestamp::now(), text.trim_end());
}
