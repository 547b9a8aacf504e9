use std::time::Duration;

use super::*;

fn counts(all: &[(&str, usize, usize)]) -> BTreeMap<String, Count> {
    let count = |(zone, ready, not_ready): &(&str, usize, usize)| {
        let (ready, not_ready) = (*ready, *not_ready);
        ((*zone).to_owned(), Count { ready, not_ready })
    };
    all.iter().map(count).collect()
}

#[test]
fn evictions_are_rate_limited() {
    let (mut zones, rates, start) = (Zones::default(), Rates::default(), Instant::now());
    let at = |seconds| start + Duration::from_secs(seconds);
    assert!(zones.update(&counts(&[("a", 3, 2)]), &rates, start));
    assert!(zones.take("a", start));
    assert!(!zones.take("a", at(9)));
    assert!(zones.take("a", at(10)));
    assert!(!zones.take("unknown", start));
}

#[test]
fn evictions_stop_where_most_nodes_are_unreachable() {
    let (rates, now) = (Rates::default(), Instant::now());
    for (all, zone, any_ready, may) in [
        (counts(&[("a", 1, 2)]), "a", true, true),
        (counts(&[("a", 2, 3)]), "a", true, false),
        (counts(&[("a", 40, 60)]), "a", true, true),
        (counts(&[("a", 0, 1)]), "a", false, false),
        (counts(&[("a", 0, 1), ("b", 1, 0)]), "a", true, true),
    ] {
        let mut zones = Zones::default();
        assert_eq!(zones.update(&all, &rates, now), any_ready, "{all:?}");
        assert_eq!(zones.take(zone, now), may, "{all:?}");
    }
}
