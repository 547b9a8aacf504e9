use std::collections::BTreeSet;

use super::*;

#[test]
fn a_seed_decides_the_schedule() {
    assert_eq!(schedule(1), schedule(1));
    assert_ne!(schedule(1), schedule(2));
}

#[test]
fn every_row_runs_once_and_half_are_secure() {
    for seed in 0..20 {
        let rows = schedule(seed);
        let names: BTreeSet<String> = rows.iter().map(Row::name).collect();
        assert_eq!((names.len(), rows.len()), (28, 28));
        assert_eq!(rows.iter().filter(|row| row.secure).count(), 14);
    }
}

#[test]
fn two_clusters_serve_all_rows() {
    for seed in 0..20 {
        let restarts =
            |pair: &&[Row]| pair[0].secure != pair[1].secure || pair[0].fault.spoils_cluster();
        assert_eq!(schedule(seed).windows(2).filter(restarts).count(), 1);
    }
}
