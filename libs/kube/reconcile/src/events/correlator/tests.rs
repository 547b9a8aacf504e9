use std::time::Duration;

use super::*;
use crate::events::EventType;
use crate::events::tests::pod;

fn event(name: &str, message: &str) -> Event {
    Event::new(pod(name), EventType::Warning, "BackOff", message)
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// Correlates twelve events that differ only in their messages.
fn similar(policy: Policy) -> Vec<Correlated> {
    let mut correlator = Correlator::new(policy);
    (0..12)
        .filter_map(|number| correlator.correlate(event("web", &number.to_string()), at(number)))
        .collect()
}

#[test]
fn identical_events_are_counted() {
    for policy in [Policy::Deduplicate, Policy::Aggregate] {
        let mut correlator = Correlator::new(policy);
        let first = correlator.correlate(event("web", "x"), at(1)).unwrap();
        let other = correlator.correlate(event("web", "y"), at(2)).unwrap();
        let again = correlator.correlate(event("web", "x"), at(3)).unwrap();
        assert_eq!((first.count, other.count, again.count), (1, 1, 2));
        assert_eq!((&again.name, again.first), (&first.name, at(1)));
        assert_ne!(other.name, first.name);
    }
}

#[test]
fn similar_events_are_aggregated_by_policy() {
    let all = similar(Policy::Aggregate);
    assert_eq!(all[8].event.message, "8");
    assert_eq!(all[9].event.message, "(combined from similar events): 9");
    assert_eq!(all[11].event.message, "(combined from similar events): 11");
    assert_eq!((&all[11].name, all[11].count), (&all[9].name, 3));
    let all = similar(Policy::Deduplicate);
    assert_eq!((all[11].event.message.as_str(), all[11].count), ("11", 1));
}

#[tokio::test(start_paused = true)]
async fn each_object_is_rate_limited() {
    for (policy, count) in [(Policy::Deduplicate, 26), (Policy::Aggregate, 41)] {
        let mut correlator = Correlator::new(policy);
        let written = (0..40).filter_map(|_| correlator.correlate(event("web", "x"), at(1)));
        assert_eq!(written.count(), 25);
        assert!(correlator.correlate(event("db", "x"), at(1)).is_some());
        tokio::time::advance(Duration::from_secs(301)).await;
        let refilled = correlator.correlate(event("web", "x"), at(302)).unwrap();
        assert_eq!(refilled.count, count);
    }
}
