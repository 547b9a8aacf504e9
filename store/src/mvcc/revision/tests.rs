use std::cell::Cell;

use proptest::collection::btree_set;
use proptest::prelude::*;

use super::*;

fn revision() -> impl Strategy<Value = Revision> {
    let main = prop_oneof![20 => 0..40i64, 1 => 0..=i64::MAX];
    (main, 0..4i64).prop_map(|(main, sub)| Revision { main, sub })
}

proptest! {
    #[test]
    fn locate_agrees_with_a_linear_scan(firsts in btree_set(revision(), 0..40), wanted in revision()) {
        let firsts = Vec::from_iter(firsts);
        let walked = firsts.iter().rposition(|first| *first <= wanted);
        prop_assert_eq!(wanted.locate(firsts.len(), |at| firsts[at]), walked);
    }
}

/// Returns the maximum number of probes to find one of 4,096 ranges, excluding those of both ends.
fn probes(first: impl Fn(i64) -> i64) -> usize {
    let first = |at| Revision::first_of(first(at as i64));
    let each = (1..4096).map(|wanted| {
        let probes = Cell::new(0);
        let found = first(wanted).locate(4096, |at| {
            probes.set(probes.get() + 1);
            first(at)
        });
        assert_eq!(found, Some(wanted));
        probes.get() - 2
    });
    each.max().unwrap()
}

#[test]
fn uniform_ranges_need_few_probes() {
    assert!(probes(|at| at * 117) <= 4);
}

#[test]
fn skewed_ranges_need_at_most_twice_the_probes_of_binary_search() {
    assert!(probes(|at| at.pow(5)) <= 24);
    assert!(probes(|at| at + (at.min(1) << 40)) <= 24);
}
