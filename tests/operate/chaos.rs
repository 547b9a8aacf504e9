//! Three servers and two nodes on two subnets, under API writes, rollouts and pod traffic, while one server at a time
//! is killed, paused or cut off.
//!
//! By default it injects each kind of fault once and asserts no durations. With `PINTLE_HA_SECONDS`, which `cargo xtask test
//! ha` sets, faults continue for that long, and the limits on durations apply. `PINTLE_HA_SEED` selects their order.

mod api;
mod cluster;
mod pods;
mod traffic;
mod writer;

use std::time::{Duration, Instant};

use harness::machines::Network;
use harness::{Signal, netns};
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{Rng as _, SeedableRng as _};

use cluster::{Cluster, SERVERS};
use pods::Workloads;
use traffic::Traffic;
use writer::Writer;

/// The longest time from a kill to the next acknowledged write.
const WRITE_LIMIT: Duration = Duration::from_secs(3);
/// The limit of the short form as a whole.
const SHORT_LIMIT: Duration = Duration::from_secs(1800);
/// How many seconds a fault lasts in the long form: around the Leases' 15 s, and past the node grace period of 40 s.
const FAULT_SECONDS: [u64; 8] = [1, 2, 5, 5, 10, 20, 20, 50];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Kill,
    Pause,
    CutOff,
}

impl Fault {
    fn inject(self, cluster: &mut Cluster, server: usize) {
        let machine = &mut cluster.machines[server];
        match self {
            Self::Kill => machine.kill(),
            Self::Pause => machine.signal(Signal::STOP),
            Self::CutOff => machine.cut_off(),
        }
    }

    fn heal(self, cluster: &mut Cluster, server: usize) {
        let machine = &mut cluster.machines[server];
        match self {
            Self::Kill => {
                machine.respawn();
                machine.wait_until_ready();
            }
            Self::Pause => machine.signal(Signal::CONT),
            Self::CutOff => machine.reconnect(),
        }
    }
}

/// As [`Network::isolated`], with more time. The long form prints as it goes.
fn rerun_isolated(is_long: bool) {
    let mut again = netns::reexec_test();
    if is_long {
        return assert!(again.status().unwrap().success());
    }
    let output = harness::output(&mut again, SHORT_LIMIT).unwrap();
    let printed = [output.stdout, output.stderr].concat();
    println!("{}", String::from_utf8_lossy(&printed));
    assert!(output.status.success());
}

fn variable(name: &str) -> Option<u64> {
    let parsed = std::env::var(name).ok()?.parse();
    Some(parsed.unwrap_or_else(|error| panic!("{name}: {error}")))
}

mod long {
    use super::*;

    #[test]
    fn the_cluster_survives_the_failure_of_any_server() {
        let duration = variable("PINTLE_HA_SECONDS").map(Duration::from_secs);
        if !netns::is_isolated() {
            return rerun_isolated(duration.is_some());
        }
        let seed = variable("PINTLE_HA_SEED").unwrap_or(1);
        let mut random = StdRng::seed_from_u64(seed);
        let began = Instant::now();
        let network = Network::new();
        let mut cluster = Cluster::start(&network, duration.is_some());
        let mut workloads = Workloads::start(&cluster, duration.is_some());
        let traffic = Traffic::start(&workloads, duration.is_some());
        traffic.check_probes(&cluster.api);
        let writer = Writer::start(&cluster.api);
        println!(
            "seed {seed}; the cluster is up after {:.1?}",
            began.elapsed()
        );

        let (began, mut faults, mut outages) = (Instant::now(), Vec::new(), Vec::new());
        for round in 0.. {
            if round >= 3 && duration.is_none_or(|duration| began.elapsed() >= duration) {
                break;
            }
            if faults.is_empty() {
                faults = vec![Fault::Kill, Fault::Pause, Fault::CutOff];
                faults.shuffle(&mut random);
            }
            let (fault, leader) = (faults.pop().unwrap(), cluster.leader());
            let (any, hits_leader) = (random.random_range(0..SERVERS), random.random_bool(0.3));
            let is_first_kill = round < 3 && fault == Fault::Kill;
            let target = if hits_leader || is_first_kill {
                leader
            } else {
                any
            };
            let seconds = FAULT_SECONDS[random.random_range(0..FAULT_SECONDS.len())];

            workloads.begin_rollout(&cluster.api);
            traffic.exempt(target);
            fault.inject(&mut cluster, target);
            let injected = Instant::now();
            let outage = writer.await_write(injected, None);
            println!(
                "{:>5.0?} {fault:?} {}{}: next write after {outage:.2?}",
                began.elapsed(),
                cluster.machines[target].name,
                if target == leader { " (leader)" } else { "" },
            );
            outages.extend((fault == Fault::Kill).then_some(outage));
            // The pods of a server whose process is down still have a network.
            traffic.await_steady((fault == Fault::CutOff).then_some(target));
            if duration.is_some() {
                std::thread::sleep(Duration::from_secs(seconds).saturating_sub(injected.elapsed()));
            }

            fault.heal(&mut cluster, target);
            writer.await_write(Instant::now(), Some(target));
            traffic.await_steady(None);
            traffic.end_exemption(target);
            if duration.is_some() {
                workloads.await_rollout(&cluster.api);
            }
            cluster.assert_running();
        }

        workloads.await_rollout(&cluster.api);
        let writes = writer.finish(&cluster.api);
        workloads.assert_not_restarted(&cluster.api);
        let (requests, failures) = traffic.finish();
        outages.sort();
        let (median, longest) = (outages[outages.len() / 2], outages[outages.len() - 1]);
        println!(
            "{writes} acknowledged writes, none lost; {requests} requests of pods, {} failed; \
         {} kills, next write after {median:.2?} (median), {longest:.2?} (longest)",
            failures.len(),
            outages.len(),
        );
        assert!(failures.is_empty(), "{failures:#?}");
        assert!(
            duration.is_none() || longest <= WRITE_LIMIT,
            "{outages:.2?}"
        );
    }
}
