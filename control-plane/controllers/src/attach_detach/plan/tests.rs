use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::*;

const VOLUME: &str = "kubernetes.io/csi/d^h";

fn read<T: DeserializeOwned>(object: Value) -> Arc<T> {
    Arc::new(serde_json::from_value(object).unwrap())
}

fn node(name: &str, ready: &str, in_use: bool, attached: bool) -> Arc<Node> {
    read(
        json!({"metadata": {"name": name, "annotations": {MANAGED: "true"}}, "status": {
            "conditions": [{"type": "Ready", "status": ready}],
            "volumesInUse": in_use.then_some([VOLUME]),
            "volumesAttached": attached.then(|| json!([{"name": VOLUME, "devicePath": ""}])),
        }}),
    )
}

/// A bound claim, and a pod that uses it on each of `users`.
fn cluster(mode: &str, users: &[&str]) -> Cluster {
    let pod = |node: &&str| {
        read(
            json!({"metadata": {"name": format!("on-{node}"), "namespace": "n"}, "spec": {
            "nodeName": node, "containers": [], "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "c"}}]}}),
        )
    };
    Cluster {
        pods: users
            .iter()
            .map(pod)
            .map(|it: Arc<Value>| Arc::new(PodSummary::from_json(&it)))
            .collect(),
        claims: vec![read(
            json!({"metadata": {"name": "c", "namespace": "n", "uid": "u"}, "spec": {"volumeName": "pv"}}),
        )],
        volumes: vec![read(json!({"metadata": {"name": "pv"}, "spec": {
            "accessModes": [mode], "claimRef": {"uid": "u"}, "csi": {"driver": "d", "volumeHandle": "h"}}}))],
        nodes: vec![
            node("a", "True", false, false),
            node("b", "True", false, false),
        ],
        ..Cluster::default()
    }
}

fn attached_to_a(users: &[&str], status: Value) -> Cluster {
    let mut cluster = cluster("ReadWriteOnce", users);
    cluster.attachments.push(read(json!({
        "metadata": {"name": attachment_name(VOLUME, "a")},
        "spec": {"attacher": "d", "nodeName": "a", "source": {"persistentVolumeName": "pv"}},
        "status": status,
    })));
    cluster
}

fn summary(cluster: &Cluster, is_overdue: bool) -> Vec<String> {
    let plan = plan(cluster, |_| is_overdue);
    let actions = plan.actions.iter().map(|action| match action {
        Action::Attach(it) => format!("attach {}", it.spec.node_name),
        Action::Detach(it) => format!("detach {}", it.spec.node_name),
        Action::Report(node, all) => format!("report {} {}", node.name_any(), all.len()),
    });
    actions
        .chain(plan.notices.into_iter().map(|it| it.message))
        .collect()
}

#[test]
fn only_shared_volumes_are_attached_twice() {
    assert_eq!(
        summary(&cluster("ReadWriteMany", &["a", "b"]), false),
        ["attach a", "attach b"]
    );
    assert_eq!(
        summary(&cluster("ReadWriteOnce", &["a", "b"]), false),
        [
            "attach a",
            r#"Multi-Attach error for volume "pv" Volume is already used by pod(s) on-a"#
        ]
    );
    let moved = summary(&attached_to_a(&["b"], json!({"attached": true})), false);
    assert_eq!(moved[0], "detach a");
    assert!(
        moved[1].contains("exclusively attached to one node"),
        "{moved:?}"
    );
}

#[test]
fn some_volumes_are_not_attached() {
    let mut skipped = cluster("ReadWriteOnce", &["a"]);
    skipped.drivers.push(read(
        json!({"metadata": {"name": "d"}, "spec": {"attachRequired": false}}),
    ));
    let mut foreign = cluster("ReadWriteOnce", &["a"]);
    Arc::make_mut(&mut foreign.claims[0]).metadata.uid = Some("other".to_owned());
    let mut finished = cluster("ReadWriteOnce", &["a"]);
    let failed = PodSummary::from_json(&json!({"status": {"phase": "Failed"}}));
    Arc::make_mut(&mut finished.pods[0]).phase = failed.phase;
    for cluster in [
        skipped,
        foreign,
        finished,
        cluster("ReadWriteOnce", &["unknown"]),
    ] {
        assert_eq!(summary(&cluster, false), [""; 0]);
    }
}

#[test]
fn the_attacher_s_outcome_is_reported() {
    assert_eq!(
        summary(&attached_to_a(&["a"], json!({"attached": true})), false),
        [
            "report a 1",
            r#"AttachVolume.Attach succeeded for volume "pv" "#
        ]
    );
    let failed = json!({"attached": false, "attachError": {"message": "no slot"}});
    assert_eq!(
        summary(&attached_to_a(&["a"], failed), false),
        [r#"AttachVolume.Attach failed for volume "pv" : no slot"#]
    );
}

#[test]
fn a_volume_in_use_is_detached_only_from_a_dead_node() {
    let mut cluster = attached_to_a(&[], json!({"attached": true}));
    for (ready, in_use, listed, is_overdue, expected) in [
        ("True", true, true, true, ""),
        ("Unknown", true, true, false, ""),
        ("Unknown", true, true, true, "report a 0"),
        ("Unknown", true, false, true, "detach a"),
        ("True", false, true, false, "report a 0"),
        ("True", false, false, false, "detach a"),
    ] {
        cluster.nodes = vec![node("a", ready, in_use, listed)];
        let actions = summary(&cluster, is_overdue).join(", ");
        assert_eq!(actions, expected, "{ready} {in_use} {listed} {is_overdue}");
    }
    cluster.nodes = vec![node("a", "Unknown", true, false)];
    let taints = json!({"taints": [{"key": OUT_OF_SERVICE, "effect": "NoExecute"}]});
    Arc::make_mut(&mut cluster.nodes[0]).spec = serde_json::from_value(taints).unwrap();
    assert_eq!(summary(&cluster, false), ["detach a"]);
    cluster.nodes.clear();
    assert_eq!(summary(&cluster, false), [""; 0]);
    assert_eq!(summary(&cluster, true), ["detach a"]);
}

#[test]
fn an_attachment_of_another_name_is_left_alone() {
    let mut cluster = attached_to_a(&[], json!({"attached": true}));
    Arc::make_mut(&mut cluster.attachments[0]).metadata.name = Some("by-hand".to_owned());
    assert_eq!(summary(&cluster, true), [""; 0]);
}
