mod link;

use rand::Rng as _;
use rand::seq::IndexedRandom as _;

use crate::plan::Fitness;
use link::{Link, mac};

const SEEDS: u64 = 100;

#[test]
fn the_last_survivor_takes_over_and_keeps_the_address_when_the_others_return() {
    for seed in 0..SEEDS {
        let mut link = Link::new(seed, 3);
        let first = link.holder();
        let survivor = (first + 2) % 3;
        link.cut_power(first);
        link.cut_power((first + 1) % 3);
        // To the survivor this looks like the loss of its own link, so it waits first.
        link.run(10_400);
        assert_eq!(link.holder(), survivor, "seed {seed}");
        link.restart(first);
        link.run(10_000);
        assert_eq!(link.holder(), survivor, "seed {seed}");
    }
}

#[test]
fn a_less_fit_holder_hands_over_without_an_overlap() {
    for fitness in [Fitness::Cordoned, Fitness::Stopping, Fitness::Unable] {
        let mut link = Link::new(1, 3);
        let first = link.holder();
        link.machines[first].election.fitness = fitness;
        assert_eq!(link.run(300), 1);
        assert_ne!(link.holder(), first, "{fitness:?}");
    }
}

#[test]
fn an_impaired_holder_yields_only_to_a_machine_that_stays_fitter() {
    let mut link = Link::new(1, 2);
    let first = link.holder();
    let other = 1 - first;
    link.machines[first].election.fitness = Fitness::Impaired;
    link.run(3_000);
    link.machines[other].election.fitness = Fitness::Impaired;
    link.run(60_000);
    link.machines[other].election.fitness = Fitness::Ready;
    link.run(3_000);
    assert_eq!(link.holder(), first);
    link.run(2_000);
    assert_eq!(link.holder(), other);
}

#[test]
fn the_client_learns_the_remaining_holder_when_a_partition_heals() {
    for seed in 0..SEEDS {
        let mut link = Link::new(seed, 3);
        let first = link.holder();
        link.machines[first].partition = 1;
        assert_eq!(link.run(5_000), 2);
        link.machines[first].partition = 0;
        link.run(500);
        assert_eq!(link.holders(), [link.client_cache.unwrap()], "seed {seed}");
    }
}

#[test]
fn a_standby_that_loses_two_peers_at_once_waits() {
    for seed in 0..SEEDS {
        let mut link = Link::new(seed, 3);
        link.run(5_000);
        let standby = (link.holder() + 1) % 3;
        link.machines[standby].partition = 1;
        assert_eq!(link.run(9_000), 1, "seed {seed}");
        assert_eq!(link.run(3_000), 2, "seed {seed}");
    }
}

#[test]
fn a_standby_that_was_deaf_gives_the_address_back() {
    for seed in 0..SEEDS {
        let mut link = Link::new(seed, 2);
        let first = link.holder();
        link.machines[1 - first].partition = 1;
        assert_eq!(link.run(3_000), 2);
        link.machines[1 - first].partition = 0;
        link.run(500);
        assert_eq!(link.holder(), first, "seed {seed}");
    }
}

#[test]
fn of_two_holders_of_one_age_one_remains() {
    for seed in 0..SEEDS {
        let mut link = Link::new(seed, 0);
        link.add();
        link.run(seed % 16 * 50);
        link.add().partition = 1;
        assert_eq!(link.run(3_000), 2);
        link.machines[1].partition = 0;
        link.run(3_000);
        assert_eq!(link.holders(), [link.client_cache.unwrap()], "seed {seed}");
    }
}

#[test]
fn a_copy_of_the_cluster_does_not_step_in_while_the_original_reboots() {
    let mut link = Link::new(1, 1);
    link.add().cluster = 1;
    link.run(5_000);
    assert_eq!(link.machines[1].election.conflict(), Some(mac(0)));
    link.cut_power(0);
    assert_eq!(link.run(600_000), 0);
    link.restart(0);
    link.run(2_000);
    assert_eq!(link.holder(), 0);
}

#[test]
fn a_recovered_cluster_does_not_wait_for_the_return_of_a_server_without_a_quorum() {
    let mut link = Link::new(1, 1);
    link.machines[0].election.fitness = Fitness::Impaired;
    link.add().cluster = 1;
    assert_eq!(link.run(20_000), 1);
    link.cut_power(0);
    link.run(7_000);
    assert_eq!(link.holder(), 1);
}

#[test]
fn an_address_is_free_once_its_holder_with_another_key_has_withdrawn() {
    let mut link = Link::new(1, 1);
    link.add().cluster = 1;
    assert_eq!(link.run(5_000), 1);
    link.withdraw(0);
    link.run(7_000);
    assert_eq!(link.holder(), 1);
}

#[test]
fn random_faults_end_with_one_lasting_holder_among_the_fittest() {
    for seed in 0..SEEDS {
        let mut link = Link::new(seed, 4);
        let is_link_intact = seed % 2 == 0;
        for _ in 0..30 {
            inject_fault(&mut link, is_link_intact);
            let milliseconds = link.random.random_range(50..3_000);
            let most = link.run(milliseconds);
            assert!(most <= 1 || !is_link_intact, "seed {seed}");
        }
        link.loss = 0.0;
        for machine in &mut link.machines {
            machine.partition = 0;
            machine.is_running = true;
        }
        link.run(15_000);
        assert_eq!(link.holders().len(), 1, "seed {seed}");
        let holder = link.holder();
        let best = link.machines.iter().map(|it| it.election.fitness).max();
        assert_eq!(
            Some(link.machines[holder].election.fitness),
            best,
            "seed {seed}"
        );
        link.loss = 0.1;
        assert_eq!(link.run(20_000), 1, "seed {seed}");
        assert_eq!(link.holder(), holder, "seed {seed}");
    }
}

fn inject_fault(link: &mut Link, is_link_intact: bool) {
    let index = link.random.random_range(0..link.machines.len());
    let levels = [
        Fitness::Unable,
        Fitness::Impaired,
        Fitness::Cordoned,
        Fitness::Ready,
    ];
    let kinds = if is_link_intact { 4 } else { 6 };
    match link.random.random_range(0..kinds) {
        0 => link.cut_power(index),
        1 => link.restart(index),
        2 => link.machines[index].is_running ^= true,
        3 => link.machines[index].election.fitness = *levels.choose(&mut link.random).unwrap(),
        4 => link.machines[index].partition ^= 1,
        _ => link.loss = link.random.random_range(0.0..0.6),
    }
}

#[test]
fn a_bidder_that_was_paused_probes_again() {
    for pause_after in (900..1_400).step_by(50) {
        let mut link = Link::new(1, 2);
        let first = link.holder();
        link.cut_power(first);
        link.run(pause_after);
        link.machines[1 - first].is_running = false;
        link.restart(first);
        link.run(15_000);
        link.machines[1 - first].is_running = true;
        assert_eq!(link.run(2_000), 1, "{pause_after}");
        assert_eq!(link.holder(), first, "{pause_after}");
    }
}
