use jiff::Timestamp;

use super::correlate::Correlator;
use super::{Event, Kind, Object};

fn event(name: &str, message: &str) -> Event {
    Event {
        object: Object {
            kind: "Pod".to_owned(),
            namespace: "default".to_owned(),
            name: name.to_owned(),
            uid: name.to_owned(),
            field_path: String::new(),
        },
        kind: Kind::Warning,
        reason: "BackOff".to_owned(),
        message: message.to_owned(),
    }
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).expect("it is a time")
}

#[test]
fn what_repeats_is_counted() {
    let mut correlator = Correlator::default();
    let first = correlator
        .take(event("web", "x"), at(1))
        .expect("it is new");
    let other = correlator
        .take(event("web", "y"), at(2))
        .expect("it is new");
    let again = correlator
        .take(event("web", "x"), at(3))
        .expect("it is counted");
    assert_eq!((first.count, other.count, again.count), (1, 1, 2));
    assert_eq!((&again.name, again.first), (&first.name, at(1)));
    assert_ne!(other.name, first.name);
}

#[test]
fn many_different_ones_become_one() {
    let mut correlator = Correlator::default();
    let all: Vec<_> = (0..12)
        .filter_map(|number| correlator.take(event("web", &number.to_string()), at(number)))
        .collect();
    assert_eq!(all[8].event.message, "8");
    assert_eq!(all[9].event.message, "(combined from similar events): 9");
    assert_eq!(all[11].event.message, "(combined from similar events): 11");
    assert_eq!((&all[11].name, all[11].count), (&all[9].name, 3));
}

#[test]
fn floods_are_left_out_for_each_object() {
    let mut correlator = Correlator::default();
    let told = (0..40).filter_map(|_| correlator.take(event("web", "x"), at(1)));
    assert_eq!(told.count(), 25);
    assert!(correlator.take(event("db", "x"), at(1)).is_some());
    assert!(correlator.take(event("web", "x"), at(302)).is_some());
}
