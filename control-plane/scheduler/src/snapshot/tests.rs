use api::selector::LabelSelector;
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use serde_json::{Value, json};

use super::*;
use crate::fixture::{labelled, node, pod, world};
use crate::view::Resources;

fn placed(name: &str, on: &str) -> Arc<Pod> {
    let spec = json!({"nodeName": on, "containers": [
        {"name": "c", "resources": {"requests": {"cpu": "1", "example.com/gpu": "1"}},
         "ports": [{"containerPort": 1, "hostPort": 1}]},
    ]});
    Arc::new(labelled(
        name,
        &json!({"app": name.len().to_string()}),
        spec,
    ))
}

/// Checks the incremental counts against a recount.
fn check(world: &Snapshot) {
    let mut families = 0;
    for host in world.hosts() {
        let mut sum = Resources::default();
        host.pods
            .iter()
            .for_each(|pod| sum.add(&pod.requests.total));
        assert_eq!(host.requested.cpu, sum.cpu);
        assert_eq!(
            host.requested.get("example.com/gpu"),
            sum.get("example.com/gpu")
        );
        assert_eq!(host.ports.len(), host.pods.len());
        let load: i64 = host.pods.iter().map(|pod| pod.requests.load.0).sum();
        assert_eq!(host.load.0, load);
        let hostnames = world.column("kubernetes.io/hostname");
        assert!(hostnames.value(host.slot).is_some());
        families += host.pods.len();
    }
    let counted = world
        .families
        .all()
        .flat_map(|(_, slot_counts)| slot_counts)
        .map(|slot_count| slot_count.1);
    assert_eq!(counted.sum::<u32>() as usize, families);
    let mut order = world.node_order().to_vec();
    order.sort_unstable();
    assert!(order.into_iter().eq(world.hosts().map(|host| host.slot)));
}

#[test]
fn counts_stay_consistent_under_random_changes() {
    let mut random = StdRng::seed_from_u64(7);
    let mut world = Snapshot::default();
    for _ in 0..3000 {
        let name = format!("n{}", random.random_range(0..6));
        let pod = "p".repeat(random.random_range(1..20));
        match random.random_range(0..10) {
            0 => world.remove_node(&name),
            1 | 2 => {
                let zone = format!("z{}", random.random_range(0..3));
                let labels = json!({"topology.kubernetes.io/zone": zone});
                world.set_node(Arc::new(node(&name, &labels, &json!({}))));
            }
            3..=5 => drop(world.remove_pod(&pod)),
            _ => world.set_pod(placed(&pod, &name)),
        }
        check(&world);
    }
}

#[test]
fn pods_may_be_added_before_their_nodes() {
    let mut world = Snapshot::default();
    world.set_pod(placed("a", "later"));
    assert_eq!(world.families.all().count(), 0);
    world.set_node(Arc::new(node("later", &json!({}), &json!({}))));
    assert_eq!(world.host("later").unwrap().requested.cpu, 1000);
    world.remove_node("later");
    assert_eq!(world.families.all().count(), 0);
    world.set_node(Arc::new(node("later", &json!({}), &json!({}))));
    assert_eq!(world.host("later").unwrap().requested.cpu, 1000);
}

#[test]
fn nodes_are_ordered_round_robin_by_zone() {
    let at = |name: &str, zone: &str| {
        node(
            name,
            &json!({"topology.kubernetes.io/zone": zone}),
            &json!({}),
        )
    };
    let world = world([at("a1", "a"), at("a2", "a"), at("a3", "a"), at("b1", "b")]);
    let names: Vec<&str> = world
        .node_order()
        .iter()
        .map(|slot| &*world.at(*slot).unwrap().node.name)
        .collect();
    assert_eq!(names, ["a1", "b1", "a2", "a3"]);
}

#[test]
fn workloads_yield_the_default_spread_selector() {
    let mut workloads = Workloads::default();
    let selector = |labels: Value| Some(LabelSelector::from_map(&labels));
    workloads.set_service("n", "s", selector(json!({"app": "a"})));
    workloads.set_service("n", "other", selector(json!({"app": "b"})));
    let mut one = labelled("p", &json!({"app": "a", "tier": "x"}), json!({}));
    assert_eq!(workloads.default_selector(&one).to_string(), "app=a");
    let owner = Owner {
        kind: "ReplicaSet",
        namespace: "n".to_owned(),
        name: "r".to_owned(),
    };
    workloads.set_owner(owner, selector(json!({"tier": "x"})));
    one.owner = Some(serde_json::from_value(json!({
        "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "r", "uid": "u", "controller": true,
    })).unwrap());
    assert_eq!(workloads.default_selector(&one).to_string(), "app=a,tier=x");
    assert!(
        workloads
            .default_selector(&pod("alone", json!({})))
            .is_empty()
    );
}
