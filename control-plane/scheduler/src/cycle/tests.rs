use std::sync::Arc;

use serde_json::json;

use super::*;
use crate::fixture::{cpu, node, pod, search_state, world};

fn failure_message(pod: &Pod, world: &Snapshot) -> String {
    decide(&Profile::default(), pod, world, &mut search_state())
        .unwrap_err()
        .to_string()
}

#[test]
fn reasons_are_counted_and_sorted() {
    let plain = |name: &str| node(name, &json!({}), &json!({}));
    let tainted = |name: &str| {
        let taints = json!([{"key": "k", "effect": "NoSchedule"}]);
        node(name, &json!({}), &json!({"spec": {"taints": taints}}))
    };
    let world = world([plain("a"), tainted("b"), tainted("c")]);
    assert_eq!(
        failure_message(&pod("p", cpu("9")), &world),
        "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) had untolerated taint(s)."
    );
}

#[test]
fn an_empty_cluster_has_its_own_message() {
    assert_eq!(
        failure_message(&pod("p", json!({})), &Snapshot::default()),
        "no nodes available to schedule pods"
    );
}

#[test]
fn a_prefilter_rejection_is_reported_once() {
    let world = world(["a", "b"].map(|name| node(name, &json!({}), &json!({}))));
    let volume = json!({"name": "v", "persistentVolumeClaim": {"claimName": "c"}});
    assert_eq!(
        failure_message(&pod("p", json!({"volumes": [volume]})), &world),
        "0/2 nodes are available: persistentvolumeclaim \"c\" not found."
    );
}

#[test]
fn affinity_by_name_limits_the_candidates() {
    let named = |name: &str| {
        let field = json!({"key": "metadata.name", "operator": "In", "values": [name]});
        let terms = json!({"nodeSelectorTerms": [{"matchFields": [field]}]});
        let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": terms});
        pod("p", json!({"affinity": {"nodeAffinity": required}}))
    };
    let mut world = world(["a", "b", "c"].map(|name| node(name, &json!({}), &json!({}))));
    let placement = decide(
        &Profile::default(),
        &named("b"),
        &world,
        &mut search_state(),
    )
    .unwrap();
    assert_eq!(placement.node, "b");
    world.set_node(Arc::new(node(
        "b",
        &json!({}),
        &json!({"spec": {"unschedulable": true}}),
    )));
    assert_eq!(
        failure_message(&named("b"), &world),
        "0/3 nodes are available: 1 node(s) were unschedulable, 2 node(s) didn't satisfy plugin(s) [NodeAffinity]."
    );
}

#[test]
fn the_best_node_wins_and_ties_are_random() {
    let mut world = world(["a", "b", "c"].map(|name| node(name, &json!({}), &json!({}))));
    let mut search_state = search_state();
    let mut chosen = |world: &Snapshot| {
        let placement = decide(
            &Profile::default(),
            &pod("p", cpu("1")),
            world,
            &mut search_state,
        );
        placement.unwrap().node
    };
    let nodes: std::collections::BTreeSet<String> = (0..50).map(|_| chosen(&world)).collect();
    assert_eq!(nodes.len(), 3);
    for name in ["a", "b"] {
        let spec = json!({"nodeName": name, "containers": cpu("1")["containers"]});
        world.set_pod(Arc::new(pod(name, spec)));
    }
    assert!((0..50).all(|_| chosen(&world) == "c"));
}

#[test]
fn large_clusters_are_sampled_round_robin() {
    let profile = Profile::default();
    for (nodes, enough) in [
        (50, 50),
        (100, 100),
        (1000, 420),
        (5000, 500),
        (10_000, 500),
    ] {
        assert_eq!(profile.feasible_nodes_to_find(nodes), enough);
    }
    let world = world((0..250).map(|at| node(&at.to_string(), &json!({}), &json!({}))));
    let mut search_state = search_state();
    let placement = decide(&profile, &pod("p", json!({})), &world, &mut search_state).unwrap();
    assert_eq!((placement.feasible, search_state.start), (120, 120));
    decide(&profile, &pod("p", json!({})), &world, &mut search_state).unwrap();
    assert_eq!(search_state.start, 240);
}

#[test]
fn nominated_pods_reserve_resources_against_lower_priorities() {
    let mut world = world([node("a", &json!({}), &json!({}))]);
    let requesting = |name: &str, priority: i32| {
        pod(
            name,
            json!({"priority": priority, "containers": cpu("3")["containers"]}),
        )
    };
    world.nominated.set(&Arc::new(requesting("first", 5)), "a");
    let fits = |pod: &Pod| decide(&Profile::default(), pod, &world, &mut search_state()).is_ok();
    assert!(!fits(&requesting("later", 5)));
    assert!(fits(&requesting("important", 6)));
    assert!(fits(&requesting("first", 5)));
}
