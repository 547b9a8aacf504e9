//! Table tests of each plugin. `tests/upstream.rs` compares all of them with those of Kubernetes.

use serde_json::{Value, json};

use super::node_resources::Strategy;
use super::*;
use crate::cluster_event::ClusterEvent;
use crate::fixture::{cpu, labelled, node, pod, world};
use crate::view::Node;

fn plugin(name: &str) -> Arc<dyn Plugin> {
    let entry = all().into_iter().find(|entry| entry.plugin.name() == name);
    entry.unwrap().plugin
}

/// A plugin's filter result for a pod in a cluster of one node.
fn verdict(name: &str, pod: &Pod, node: Node) -> Result<(), String> {
    on_world(name, pod, &world([node]))
}

fn on_world(name: &str, pod: &Pod, world: &Snapshot) -> Result<(), String> {
    let plugin = plugin(name);
    let message = |rejection: Unschedulable| rejection.reasons.join(", ");
    let scope = plugin.prepare(pod, world).map_err(message)?;
    let host = world.hosts().next().unwrap();
    scope
        .check
        .map_or(Ok(()), |check| check.fits(host))
        .map_err(message)
}

fn scores(name: &str, pod: &Pod, world: &Snapshot) -> Option<Vec<i64>> {
    let hosts: Vec<&NodeInfo> = world.hosts().collect();
    plugin(name).score(pod, world, &hosts)
}

fn plain(name: &str) -> Node {
    node(name, &json!({}), &json!({}))
}

fn tainted(taints: Value) -> Node {
    node("n", &json!({}), &json!({"spec": {"taints": taints}}))
}

#[test]
fn untolerated_taints_filter_a_node() {
    let taint = |effect: &str| json!([{"key": "k", "value": "v", "effect": effect}]);
    let tolerating = |toleration: Value| pod("a", json!({"tolerations": [toleration]}));
    let rejected = Err("node(s) had untolerated taint(s)".to_owned());
    let check = |pod: &Pod, effect: &str| verdict("TaintToleration", pod, tainted(taint(effect)));
    assert_eq!(check(&pod("a", json!({})), "NoSchedule"), rejected);
    assert_eq!(check(&pod("a", json!({})), "NoExecute"), rejected);
    assert_eq!(check(&pod("a", json!({})), "PreferNoSchedule"), Ok(()));
    for (toleration, expected) in [
        (json!({"operator": "Exists"}), true),
        (json!({"key": "k", "operator": "Exists"}), true),
        (json!({"key": "k", "value": "v"}), true),
        (
            json!({"key": "k", "value": "v", "effect": "NoExecute"}),
            false,
        ),
        (json!({"key": "k", "value": "w"}), false),
        (json!({"key": "l", "operator": "Exists"}), false),
        (json!({"key": "k", "operator": "Gt", "value": "1"}), false),
    ] {
        let verdict = check(&tolerating(toleration.clone()), "NoSchedule");
        assert_eq!(verdict.is_ok(), expected, "{toleration}");
    }
}

#[test]
fn prefer_no_schedule_taints_lower_the_score() {
    let unwanted = |count: usize| {
        json!(vec![
            json!({"key": "k", "effect": "PreferNoSchedule"});
            count
        ])
    };
    let nodes = [0, 1, 2].map(|count| Node {
        name: count.to_string(),
        ..tainted(unwanted(count))
    });
    let scores = scores("TaintToleration", &pod("a", json!({})), &world(nodes));
    assert_eq!(scores, Some(vec![100, 50, 0]));
}

#[test]
fn cordoned_nodes_need_a_toleration() {
    let closed = || node("n", &json!({}), &json!({"spec": {"unschedulable": true}}));
    let verdict = |pod: Pod| verdict("NodeUnschedulable", &pod, closed());
    assert_eq!(
        verdict(pod("a", json!({}))),
        Err("node(s) were unschedulable".to_owned())
    );
    let toleration = json!({"key": "node.kubernetes.io/unschedulable", "operator": "Exists"});
    assert_eq!(
        verdict(pod("a", json!({"tolerations": [toleration]}))),
        Ok(())
    );
}

#[test]
fn insufficient_resources_are_named() {
    let full = || {
        node(
            "n",
            &json!({}),
            &json!({"status": {"allocatable": {"cpu": "1", "pods": "1"}}}),
        )
    };
    let requests = json!({"cpu": "900m", "memory": "1", "example.com/gpu": "1"});
    let incoming = pod(
        "a",
        json!({"containers": [{"name": "c", "resources": {"requests": requests}}]}),
    );
    let mut world = world([full()]);
    world.set_pod(Arc::new(pod(
        "b",
        json!({"nodeName": "n", "containers": cpu("500m")["containers"]}),
    )));
    assert_eq!(
        on_world("NodeResourcesFit", &incoming, &world).unwrap_err(),
        "Too many pods, Insufficient cpu, Insufficient memory, Insufficient example.com/gpu"
    );
    let check = plugin("NodeResourcesFit");
    let scope = check.prepare(&incoming, &world).unwrap();
    let rejection = scope
        .check
        .unwrap()
        .fits(world.host("n").unwrap())
        .unwrap_err();
    // Memory is insufficient even without the other pod.
    assert!(rejection.is_final);
}

#[test]
fn the_least_allocated_node_scores_highest() {
    let mut world = world([plain("a"), plain("b")]);
    world.set_pod(Arc::new(pod(
        "x",
        json!({"nodeName": "a", "containers": cpu("2")["containers"]}),
    )));
    let incoming = pod("p", cpu("1"));
    // CPU: 25% and 75% free. Memory, with 200 MiB for each pod without a request: 95% and 97%.
    assert_eq!(
        scores("NodeResourcesFit", &incoming, &world),
        Some(vec![60, 86])
    );
    // Without memory requests, more CPU is less balanced.
    assert_eq!(
        scores("NodeResourcesBalancedAllocation", &incoming, &world),
        Some(vec![68, 68])
    );
    assert_eq!(
        scores(
            "NodeResourcesBalancedAllocation",
            &pod("p", json!({})),
            &world
        ),
        None
    );
}

#[test]
fn the_shape_is_interpolated_and_clamped() {
    let points = [(10, 100), (50, 20), (90, 40)];
    for (at, expected) in [(0, 100), (10, 100), (30, 60), (50, 20), (70, 30), (95, 40)] {
        assert_eq!(node_resources::line(&points, at), expected, "{at}");
    }
}

#[test]
fn a_scoring_strategy_can_prefer_fuller_nodes() {
    let fit = |strategy| Fit {
        strategy,
        ..Fit::default()
    };
    let mut world = world([plain("a"), plain("b")]);
    world.set_pod(Arc::new(pod(
        "x",
        json!({"nodeName": "a", "containers": cpu("2")["containers"]}),
    )));
    let hosts: Vec<&NodeInfo> = world.hosts().collect();
    let score = |fit: Fit| fit.score(&pod("p", cpu("1")), &world, &hosts).unwrap();
    assert_eq!(score(fit(Strategy::MostAllocated)), [39, 13]);
    let ratio = Strategy::RequestedToCapacityRatio(vec![(0, 0), (100, 100)]);
    assert_eq!(score(fit(ratio)), [40, 14]);
}

#[test]
fn images_score_by_size_and_spread() {
    let with = |name: &str, size: i64| {
        let images = json!([{"names": ["i:1"], "sizeBytes": size}]);
        node(name, &json!({}), &json!({"status": {"images": images}}))
    };
    let incoming = pod("p", json!({"containers": [{"name": "c", "image": "i:1"}]}));
    let world = world([with("a", 500 * 1024 * 1024), plain("b")]);
    // Half of the nodes have it: 250 MiB in the range from 23 to 1000.
    assert_eq!(
        scores("ImageLocality", &incoming, &world),
        Some(vec![23, 0])
    );
    assert_eq!(scores("ImageLocality", &pod("p", json!({})), &world), None);
}

/// A node's raw score is `round(pods * ln(nodes + 2) + maxSkew - 1)`, normalized to `100 * (max + min - raw) / max`.
#[test]
fn domains_with_fewer_pods_score_higher() {
    let spread = |topology: &str, skew: i64| {
        json!({"maxSkew": skew, "topologyKey": topology, "whenUnsatisfiable": "ScheduleAnyway",
               "labelSelector": {"matchLabels": {"app": "a"}}})
    };
    let host = "kubernetes.io/hostname";
    for (constraints, pods, expected) in [
        (json!([spread(host, 1)]), [1, 5, 2, 0], [77, 0, 55, 100]),
        (json!([spread(host, 4)]), [1, 5, 2, 0], [83, 25, 66, 100]),
        (json!([spread(host, 2)]), [6, 2, 2, 3], [41, 100, 100, 91]),
        (json!([spread(host, 1)]), [0, 0, 0, 0], [100, 100, 100, 100]),
    ] {
        let nodes = ["a", "b", "c", "d"];
        let mut world = world(nodes.map(plain));
        for (node, count) in nodes.iter().zip(pods) {
            for at in 0..count {
                let spec = json!({"nodeName": node});
                let name = format!("{node}{at}");
                world.set_pod(Arc::new(labelled(&name, &json!({"app": "a"}), spec)));
            }
        }
        let incoming = labelled(
            "p",
            &json!({"app": "a"}),
            json!({"topologySpreadConstraints": constraints}),
        );
        let scores = scores("PodTopologySpread", &incoming, &world);
        assert_eq!(scores, Some(expected.to_vec()), "{constraints}");
    }
}

#[test]
fn no_domain_may_exceed_max_skew() {
    check_max_skew(&json!({"matchLabels": {"app": "a"}}));
    check_max_skew(&json!({}));
}

fn check_max_skew(selector: &Value) {
    let hard = json!([{"maxSkew": 1, "topologyKey": "kubernetes.io/hostname",
                       "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector}]);
    let incoming = labelled(
        "p",
        &json!({"app": "a"}),
        json!({"topologySpreadConstraints": hard}),
    );
    let mut world = world([plain("n"), plain("m")]);
    assert_eq!(on_world("PodTopologySpread", &incoming, &world), Ok(()));
    world.set_pod(Arc::new(labelled(
        "q",
        &json!({"app": "a"}),
        json!({"nodeName": "n"}),
    )));
    let rejected = "node(s) didn't match pod topology spread constraints";
    assert_eq!(
        on_world("PodTopologySpread", &incoming, &world),
        Err(rejected.to_owned())
    );
    world.set_pod(Arc::new(labelled(
        "r",
        &json!({"app": "a"}),
        json!({"nodeName": "m"}),
    )));
    assert_eq!(on_world("PodTopologySpread", &incoming, &world), Ok(()));
}

#[test]
fn pod_affinity_and_anti_affinity_apply() {
    let term = |app: &str| json!([{"labelSelector": {"matchLabels": {"app": app}}, "topologyKey": "kubernetes.io/hostname"}]);
    let required = |kind: &str, app: &str| json!({"affinity": {kind: {"requiredDuringSchedulingIgnoredDuringExecution": term(app)}}});
    let mut world = world([plain("n")]);
    let near = |app: &str| labelled("p", &json!({"app": "a"}), required("podAffinity", app));
    let apart = |app: &str| labelled("p", &json!({"app": "a"}), required("podAntiAffinity", app));
    let check = |pod: &Pod, world: &Snapshot| on_world("InterPodAffinity", pod, world);
    // The first pod of a group with affinity to itself is schedulable.
    assert_eq!(check(&near("a"), &world), Ok(()));
    let affinity_error = Err("node(s) didn't match pod affinity rules".to_owned());
    assert_eq!(check(&near("b"), &world), affinity_error);
    world.set_pod(Arc::new(labelled(
        "q",
        &json!({"app": "b"}),
        json!({"nodeName": "n"}),
    )));
    assert_eq!(check(&near("b"), &world), Ok(()));
    let anti_affinity_error = Err("node(s) didn't match pod anti-affinity rules".to_owned());
    assert_eq!(check(&apart("b"), &world), anti_affinity_error);
    let mut exclusive = required("podAntiAffinity", "a");
    exclusive["nodeName"] = json!("n");
    world.set_pod(Arc::new(labelled("r", &json!({"app": "c"}), exclusive)));
    let unwanted = Err("node(s) didn't satisfy existing pods anti-affinity rules".to_owned());
    assert_eq!(
        check(&labelled("p", &json!({"app": "a"}), json!({})), &world),
        unwanted
    );
    assert_eq!(
        check(&labelled("p", &json!({"app": "x"}), json!({})), &world),
        Ok(())
    );
}

#[test]
fn pods_with_unknown_resource_claims_stay_pending() {
    let incoming = pod(
        "p",
        json!({"resourceClaims": [{"name": "gpu", "resourceClaimName": "x"}]}),
    );
    assert!(verdict("DynamicResources", &incoming, plain("n")).is_err());
}

#[test]
fn only_what_may_help_is_event() {
    let world = Snapshot::default();
    let big = pod("p", cpu("3"));
    let small = node(
        "n",
        &json!({}),
        &json!({"status": {"allocatable": {"cpu": "1", "pods": "1"}}}),
    );
    let helps =
        |name: &str, pod: &Pod, event: &ClusterEvent<'_>| plugin(name).helps(pod, event, &world);
    let gone = pod("q", json!({"nodeName": "n"}));
    assert!(helps(
        "NodeResourcesFit",
        &big,
        &ClusterEvent::PodGone(&gone)
    ));
    assert!(helps(
        "NodeResourcesFit",
        &big,
        &ClusterEvent::NodeAdded(&plain("n"))
    ));
    assert!(!helps(
        "NodeResourcesFit",
        &big,
        &ClusterEvent::NodeAdded(&small)
    ));
    assert!(helps(
        "NodeResourcesFit",
        &big,
        &ClusterEvent::NodeChanged(&small, &plain("n"))
    ));
    assert!(!helps(
        "NodeResourcesFit",
        &big,
        &ClusterEvent::NodeChanged(&plain("n"), &plain("n"))
    ));
    assert!(!helps("NodePorts", &big, &ClusterEvent::PodGone(&gone)));
    let tainted = tainted(json!([{"key": "k", "effect": "NoSchedule"}]));
    let untainted = plain("n");
    let event = ClusterEvent::NodeChanged(&tainted, &untainted);
    assert!(helps("TaintToleration", &big, &event));
    assert!(!helps("NodeUnschedulable", &big, &event));
}
