use serde_json::{Value, json};

use super::*;
use crate::cycle::decide;
use crate::fixture::{cpu, labelled, node, pod, read, search_state, world};

fn requesting(name: &str, priority: i32, amount: &str, more: Value) -> Pod {
    let mut spec = cpu(amount);
    spec["priority"] = priority.into();
    for (field, value) in more.as_object().unwrap() {
        spec[field] = value.clone();
    }
    labelled(name, &json!({"app": name}), spec)
}

fn placed(name: &str, priority: i32, amount: &str, on: &str) -> Arc<Pod> {
    Arc::new(requesting(name, priority, amount, json!({"nodeName": on})))
}

fn cluster(nodes: &[&str], pods: &[Arc<Pod>]) -> Snapshot {
    let mut world = world(nodes.iter().map(|name| node(name, &json!({}), &json!({}))));
    pods.iter().for_each(|pod| world.set_pod(pod.clone()));
    world
}

fn plan_for(pod: &Pod, world: &Snapshot) -> Result<Plan, PreemptionFailed> {
    let (profile, mut search_state) = (Profile::default(), search_state());
    let fit_error = decide(&profile, pod, world, &mut search_state).unwrap_err();
    plan(&profile, pod, world, &fit_error, &mut search_state)
}

fn names(plan: &Plan) -> Vec<&str> {
    plan.victims.iter().map(|pod| &*pod.name).collect()
}

#[test]
fn the_fewest_and_lowest_priority_victims_are_chosen() {
    let pods = [
        placed("low", 1, "2", "a"),
        placed("lower", 0, "1", "a"),
        placed("mid", 2, "1", "a"),
    ];
    let world = cluster(&["a"], &pods);
    let plan = plan_for(&requesting("p", 10, "1", json!({})), &world).unwrap();
    assert_eq!(names(&plan), ["lower"]);
    let plan = plan_for(&requesting("p", 10, "3", json!({})), &world).unwrap();
    assert_eq!(names(&plan), ["low", "lower"]);
}

#[test]
fn the_node_with_the_cheapest_victims_is_chosen() {
    let pods = [
        placed("x", 5, "4", "a"),
        placed("y", 3, "4", "b"),
        placed("z", 4, "4", "c"),
    ];
    let world = cluster(&["a", "b", "c"], &pods);
    let plan = plan_for(&requesting("p", 10, "1", json!({})), &world).unwrap();
    assert_eq!((plan.node.as_str(), names(&plan)), ("b", vec!["y"]));
}

#[test]
fn disruption_budgets_are_respected_if_possible() {
    let mut spec = cpu("4");
    (spec["nodeName"], spec["priority"]) = ("b".into(), 5.into());
    let metadata = json!({"name": "y", "namespace": "other", "uid": "y"});
    let elsewhere: k8s_openapi::api::core::v1::Pod =
        read(json!({"metadata": metadata, "spec": spec}));
    let pods = [placed("x", 1, "4", "a"), Arc::new(elsewhere.into())];
    for (selector, victim) in [
        (json!({"matchLabels": {"app": "x"}}), "y"),
        (json!({}), "y"),
        (Value::Null, "x"),
    ] {
        let mut world = cluster(&["a", "b"], &pods);
        let budget: k8s_openapi::api::policy::v1::PodDisruptionBudget = read(json!({
            "metadata": {"name": "b", "namespace": "n"},
            "spec": {"selector": selector},
            "status": {"disruptionsAllowed": 0},
        }));
        world
            .budgets
            .insert(("n".to_owned(), "b".to_owned()), budget.into());
        let plan = plan_for(&requesting("p", 10, "1", json!({})), &world).unwrap();
        assert_eq!((names(&plan), plan.violations), (vec![victim], 0));
    }
}

#[test]
fn a_failed_preemption_has_a_reason() {
    let world = cluster(
        &["a", "b"],
        &[placed("x", 5, "4", "a"), placed("y", 5, "1", "b")],
    );
    let reason = |pod: &Pod| plan_for(pod, &world).unwrap_err().reason;
    assert_eq!(
        reason(&requesting("p", 5, "4", json!({}))),
        "0/2 nodes are available: 2 No preemption victims found for incoming pod."
    );
    assert_eq!(
        reason(&requesting("p", 9, "5", json!({}))),
        "0/2 nodes are available: 2 Preemption is not helpful for scheduling."
    );
    let non_preempting = requesting("p", 9, "4", json!({"preemptionPolicy": "Never"}));
    assert_eq!(
        reason(&non_preempting),
        "not eligible due to preemptionPolicy=Never."
    );
}

#[test]
fn a_pod_with_terminating_victims_does_not_preempt_again() {
    let mut leaving = Pod::clone(&placed("x", 1, "4", "a"));
    leaving.is_preempted = true;
    let mut world = cluster(&["a"], &[Arc::new(leaving)]);
    let waiting = requesting("p", 9, "4", json!({}));
    world.nominated.set(&Arc::new(waiting.clone()), "a");
    let failed = plan_for(&waiting, &world).unwrap_err();
    assert_eq!(
        failed.reason,
        "not eligible due to a terminating pod on the nominated node."
    );
    assert!(failed.is_hopeful);
}

#[test]
fn pods_that_conflict_by_constraint_are_victims_too() {
    let term = json!([{"labelSelector": {"matchLabels": {"app": "x"}}, "topologyKey": "kubernetes.io/hostname"}]);
    let apart =
        json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": term}});
    let world = cluster(
        &["a"],
        &[placed("x", 1, "1", "a"), placed("y", 1, "1", "a")],
    );
    let plan = plan_for(&requesting("p", 9, "1", json!({"affinity": apart})), &world).unwrap();
    assert_eq!(names(&plan), ["x"]);
    assert!(pod("p", json!({})).preempts);
}
