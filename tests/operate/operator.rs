//! The random operator: seeded sequences of real commands and faults on three servers and a node.
//!
//! ```text
//! seed ─▶ plan ─▶ actions and procedures ─▶ invariants, after each step
//!                    └─ repair: follows the printed advice until the cluster is healthy
//! ```
//! The seed decides the features, the disks and the steps, not their timing. tests/README.md lists the variables.

mod actions;
mod app;
mod clock;
mod cluster;
mod detached;
mod disks;
mod features;
mod host;
mod invariants;
mod plan;
mod procedures;
mod rehearsal;
mod repair;

use std::time::Instant;

use harness::machines::Network;
use harness::netns;

use cluster::Cluster;
use plan::Plan;

const SEED: &str = "PINTLE_OPERATOR_SEED";
const DEFAULT_STEPS: u64 = 4;

/// Runs one seed in namespaces of its own. It prints as it goes.
fn passes_isolated(seed: u64) -> bool {
    let mut again = netns::reexec_test();
    let status = again.env(SEED, seed.to_string()).status();
    status.unwrap().success()
}

fn run(plan: &Plan) {
    let (began, network) = (Instant::now(), Network::new());
    // libfaketime names files there by PIDs, which other tests' namespaces have too.
    netns::script("mount -t tmpfs shm /dev/shm").unwrap();
    println!("{plan}");
    let mut cluster = Cluster::start(&network, &plan.layouts, plan.features);
    for (index, step) in plan.steps.iter().enumerate() {
        println!("{:>5.0?} step {}: {step}", began.elapsed(), index + 1);
        cluster.perform(*step);
        cluster.check_invariants(index);
    }
    cluster.check_restorable();
    println!("{:>5.0?} seed {} passed", began.elapsed(), plan.seed);
}

fn variable(name: &str) -> Option<u64> {
    let parsed = std::env::var(name).ok()?.parse();
    Some(parsed.unwrap_or_else(|error| panic!("{name}: {error}")))
}

mod long {
    use super::*;

    #[test]
    fn data_survives_random_commands_and_faults() {
        let first = variable(SEED).unwrap_or(1);
        let steps = variable("PINTLE_OPERATOR_STEPS").unwrap_or(DEFAULT_STEPS);
        if netns::is_isolated() {
            return run(&Plan::new(first, steps));
        }
        let seeds = first..first + variable("PINTLE_OPERATOR_SEEDS").unwrap_or(1);
        let failed = Vec::from_iter(seeds.filter(|seed| !passes_isolated(*seed)));
        let plans = failed.iter().map(|seed| Plan::new(*seed, steps));
        let plans = Vec::from_iter(plans.map(|plan| plan.to_string())).join("\n");
        assert!(
            failed.is_empty(),
            "seeds {failed:?} failed; replay one with {SEED} and PINTLE_OPERATOR_STEPS={steps}\n{plans}"
        );
    }
}
