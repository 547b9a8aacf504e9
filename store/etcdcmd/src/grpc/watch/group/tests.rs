//! Tests that coalescing neither loses nor repeats events, and ends unused upstream watches.

use proto::mvccpb::KeyValue;

use super::*;

fn at(revision: i64) -> Option<pb::ResponseHeader> {
    Some(pb::ResponseHeader {
        revision,
        ..Default::default()
    })
}

fn created(revision: i64) -> pb::WatchResponse {
    pb::WatchResponse {
        header: at(revision),
        created: true,
        ..Default::default()
    }
}

fn events(revisions: &[i64]) -> pb::WatchResponse {
    let event = |revision: &i64| Event {
        kv: Some(KeyValue {
            mod_revision: *revision,
            ..Default::default()
        }),
        prev_kv: Some(KeyValue::default()),
        ..Default::default()
    };
    pb::WatchResponse {
        header: at(*revisions.last().expect("some")),
        events: revisions.iter().map(event).collect(),
        ..Default::default()
    }
}

fn from(next: i64) -> Watcher {
    Watcher {
        watch_id: next,
        next,
        ..Default::default()
    }
}

/// Returns each notified watcher with the revisions of its events.
fn deliveries((deliveries, _): &(Deliveries, Outcome)) -> Vec<(Id, Vec<i64>)> {
    let revision = |event: &Event| event.kv.as_ref().map_or(0, |kv| kv.mod_revision);
    let mut all: Vec<(Id, Vec<i64>)> = deliveries
        .iter()
        .map(|(id, response)| (*id, response.events.iter().map(revision).collect()))
        .collect();
    all.sort();
    all
}

#[test]
fn a_watcher_shares_a_watch_that_is_not_ahead_of_it() {
    let mut group = Group::default();
    assert_eq!(group.add(1, from(5)), Err(1));
    assert_eq!(group.add(2, from(7)), Ok(None));
    assert_eq!(group.add(3, from(4)), Err(2));
    group.deliver(1, &created(9));
    let response = group.add(4, from(6)).expect("shared").expect("begun");
    assert!(response.created);
    assert_eq!((response.watch_id, response.header), (6, at(9)));
    assert_eq!(
        deliveries(&group.deliver(1, &events(&[5, 6]))),
        [(1, vec![5, 6]), (4, vec![6])]
    );
    assert_eq!(
        deliveries(&group.deliver(1, &events(&[7]))),
        [(1, vec![7]), (2, vec![7]), (4, vec![7])]
    );
}

#[test]
fn a_watcher_without_a_start_revision_is_merged_once_its_revision_is_known() {
    let mut group = Group::default();
    assert_eq!(group.add(1, from(0)), Err(1));
    group.deliver(1, &created(9));
    assert_eq!(group.add(2, from(0)), Err(2));
    let (delivered, outcome) = group.deliver(2, &created(9));
    assert_eq!((delivered.len(), outcome), (1, Outcome::Over));
    assert_eq!(group.sharing(), 1);
    assert_eq!(
        deliveries(&group.deliver(1, &events(&[10]))),
        [(1, vec![10]), (2, vec![10])]
    );
    assert_eq!(group.deliver(2, &events(&[10])), (vec![], Outcome::Over));
}

#[test]
fn a_watch_that_is_ahead_is_merged_only_after_catching_up() {
    let mut group = Group::default();
    assert_eq!(group.add(1, from(0)), Err(1));
    group.deliver(1, &created(9));
    assert_eq!(group.add(2, from(3)), Err(2));
    assert_eq!(group.deliver(2, &created(9)).1, Outcome::On);
    assert_eq!(
        deliveries(&group.deliver(2, &events(&[3, 8]))),
        [(2, vec![3, 8])]
    );
    // The first one is not behind the second yet.
    assert_eq!(group.next(1), Some(10));
    let (_, outcome) = group.deliver(2, &events(&[11]));
    assert_eq!(outcome, Outcome::Over);
    // Events that the second watcher already has are not sent again.
    assert_eq!(
        deliveries(&group.deliver(1, &events(&[11, 12]))),
        [(1, vec![11, 12]), (2, vec![12])]
    );
}

#[test]
fn filters_and_options_apply_per_watcher() {
    let mut group = Group::default();
    let quiet = Watcher {
        filtered_types: vec![EventType::Put],
        wants_progress: true,
        ..from(1)
    };
    let with_prev_kv = Watcher {
        wants_previous: true,
        ..from(1)
    };
    assert_eq!(group.add(1, quiet), Err(1));
    assert_eq!(group.add(2, with_prev_kv), Ok(None));
    group.deliver(1, &created(0));
    let (all, _) = group.deliver(1, &events(&[1]));
    let [(2, response)] = all.as_slice() else {
        panic!("{all:?}")
    };
    assert!(response.events[0].prev_kv.is_some());
    let progress = pb::WatchResponse {
        header: at(4),
        ..Default::default()
    };
    assert_eq!(deliveries(&group.deliver(1, &progress)), [(1, vec![])]);
}

#[test]
fn member_loss_is_hidden_and_cancellation_reaches_all_watchers() {
    let mut group = Group::default();
    assert_eq!(group.add(1, from(0)), Err(1));
    group.deliver(1, &created(4));
    group.deliver(1, &events(&[5]));
    assert_eq!(group.next(1), Some(6));
    assert_eq!(group.deliver(1, &created(8)), (vec![], Outcome::On));
    assert_eq!(
        group.next(1),
        Some(6),
        "the missed events are still pending"
    );
    let canceled = pb::WatchResponse {
        header: at(9),
        canceled: true,
        compact_revision: 7,
        ..Default::default()
    };
    let (all, outcome) = group.deliver(1, &canceled);
    assert_eq!(
        (all.len(), all[0].1.compact_revision, outcome),
        (1, 7, Outcome::Over)
    );
    assert!(group.is_empty());
}

#[test]
fn removing_the_last_watcher_ends_the_watch() {
    let mut group = Group::default();
    assert_eq!(group.add(1, from(5)), Err(1));
    assert_eq!(group.add(2, from(5)), Ok(None));
    assert_eq!(group.remove(1).1, None);
    assert_eq!(group.remove(2).1, Some(1));
    assert!(group.remove(2).0.is_none());
    assert!(group.is_empty());
}
