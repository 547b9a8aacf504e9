use serde_json::{Value, json};

use super::*;
use crate::fixture::{cpu, node, pod};

fn state() -> State {
    State::new(vec![Profile::default()], Backoff::default())
}

fn add_node(state: &mut State, name: &str) {
    state.set_node(Arc::new(node(name, &json!({}), &json!({}))), Instant::now());
}

fn add_pod(state: &mut State, name: &str, more: Value) {
    let mut spec = cpu("3");
    for (field, value) in more.as_object().unwrap() {
        spec[field] = value.clone();
    }
    state.set_pod(Arc::new(pod(name, spec)), Instant::now());
}

fn bound(work: Option<Work>) -> (Arc<Pod>, String) {
    match work {
        Some(Work::Bind(pod, placement)) => (pod, placement.node),
        other => panic!("{other:?}"),
    }
}

fn expect_failure(work: Option<Work>) -> Verdict {
    match work {
        Some(Work::Report(_, verdict)) => verdict,
        other => panic!("{other:?}"),
    }
}

#[test]
fn an_assumed_pod_counts_on_its_node() {
    let mut state = state();
    add_node(&mut state, "a");
    add_pod(&mut state, "x", json!({}));
    add_pod(&mut state, "y", json!({}));
    let (first, node) = bound(state.step(Instant::now()));
    assert_eq!(node, "a");
    assert_eq!(
        expect_failure(state.step(Instant::now())).message,
        "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: \
         1 No preemption victims found for incoming pod."
    );
    assert!(state.step(Instant::now()).is_none());
    // Its binding failed, so the other pod fits.
    assert!(state.forget_assumed(&first, Instant::now()));
    let (second, _) = bound(state.step(Instant::now()));
    assert_ne!(first.name, second.name);
}

#[test]
fn a_bound_pod_is_not_scheduled_again() {
    let mut state = state();
    add_node(&mut state, "a");
    add_pod(&mut state, "x", json!({}));
    let (first, _) = bound(state.step(Instant::now()));
    // An event without the node name is stale.
    add_pod(&mut state, "x", json!({}));
    assert!(state.step(Instant::now()).is_none());
    add_pod(&mut state, "x", json!({"nodeName": "a"}));
    assert!(!state.forget_assumed(&first, Instant::now()));
    assert_eq!(state.world.host("a").unwrap().pods.len(), 1);
}

#[test]
fn a_pod_deleted_during_binding_is_not_retried() {
    let mut state = state();
    add_node(&mut state, "a");
    add_pod(&mut state, "x", json!({}));
    let (sent, _) = bound(state.step(Instant::now()));
    let mut leaving = Pod::clone(&sent);
    leaving.family = Arc::new(crate::view::affinity::Family {
        is_leaving: true,
        ..sent.family.as_ref().clone()
    });
    state.set_pod(Arc::new(leaving), Instant::now());
    state.forget_assumed(&sent, Instant::now());
    assert!(
        state
            .step(Instant::now() + Backoff::default().longest)
            .is_none()
    );
}

#[test]
fn an_unschedulable_pod_is_retried_after_a_relevant_event() {
    let mut state = state();
    add_pod(&mut state, "x", json!({}));
    let none = "no nodes available to schedule pods";
    assert_eq!(expect_failure(state.step(Instant::now())).message, none);
    assert!(state.step(Instant::now()).is_none());
    add_node(&mut state, "a");
    bound(state.step(Instant::now()));
}

#[test]
fn a_higher_priority_pod_preempts_and_is_bound() {
    let mut state = state();
    add_node(&mut state, "a");
    add_pod(&mut state, "low", json!({"nodeName": "a"}));
    add_pod(&mut state, "high", json!({"priority": 9}));
    let verdict = expect_failure(state.step(Instant::now()));
    assert_eq!(
        verdict.message,
        "0/1 nodes are available: 1 Insufficient cpu. preemption: found a potential placement for pod \
         on node a, preempting 1 victims"
    );
    assert_eq!(verdict.nominated.as_deref(), Some("a"));
    assert_eq!(verdict.plan.unwrap().victims[0].name, "low");
    // The victim is gone before its delete request returns.
    state.remove_pod(&pod("low", json!({"nodeName": "a"})), Instant::now());
    assert!(state.step(Instant::now()).is_none());
    state.finish_preemption(&pod("high", json!({})), true, Instant::now());
    assert_eq!(bound(state.step(Instant::now())).0.name, "high");
}

#[test]
fn pods_of_other_schedulers_are_left_alone() {
    let mut state = state();
    add_node(&mut state, "a");
    add_pod(&mut state, "x", json!({"schedulerName": "other"}));
    assert!(state.step(Instant::now()).is_none());
}

#[test]
fn a_failed_preemption_is_retried_with_backoff() {
    let mut state = state();
    add_node(&mut state, "a");
    add_pod(&mut state, "low", json!({"nodeName": "a"}));
    add_pod(&mut state, "high", json!({"priority": 9}));
    let mut now = Instant::now();
    for factor in [1, 2, 4, 8, 10] {
        assert!(expect_failure(state.step(now)).plan.is_some());
        state.finish_preemption(&pod("high", json!({})), false, now);
        assert!(state.step(now).is_none());
        now += Backoff::default().first * factor;
        assert_eq!(state.next(), Some(now));
    }
}
