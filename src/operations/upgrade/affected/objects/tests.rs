use serde_json::json;

use super::*;

fn object(namespace: &str, name: &str, spec: Value) -> Value {
    json!({"kind": "Pod", "metadata": {"namespace": namespace, "name": name}, "spec": spec})
}

fn pod(name: &str, container: Value) -> Value {
    object("a", name, json!({"containers": [container]}))
}

/// The subjects that are affected in a cluster that was imported, and runs with these settings.
fn subjects(objects: &Objects, settings: &str) -> Vec<String> {
    let directory = tempfile::tempdir().unwrap();
    let found = objects.affected(
        directory.path(),
        &Settings::of(vec![settings.to_owned()], directory.path()).unwrap(),
    );
    found.into_iter().map(|it| it.subject).collect()
}

#[test]
fn policies_and_routing_pods_are_named_until_they_have_their_remedy() {
    let router = json!({"securityContext": {"capabilities": {"add": ["CAP_NET_ADMIN"]}}});
    let mut objects = Objects {
        pods: vec![pod("vpn", router), pod("web", json!({}))],
        addons: json!({"network-policy": "disabled"}),
        ..Objects::default()
    };
    assert_eq!(subjects(&objects, ""), [""; 0]);
    objects.policies.push(object("a", "closed", json!({})));
    assert_eq!(
        subjects(&objects, ""),
        ["NetworkPolicy a/closed", "Pod a/vpn"]
    );
    assert_eq!(subjects(&objects, "--disable=network-policy"), [""; 0]);
    objects.addons = json!({"network-policy": "enabled"});
    assert_eq!(subjects(&objects, ""), ["Pod a/vpn"]);
    objects.namespaces =
        vec![json!({"metadata": {"name": "a", "labels": {FORGED_SOURCES: "true"}}})];
    assert_eq!(subjects(&objects, ""), [""; 0]);
}

#[test]
fn only_pods_whose_variables_or_confinement_change_are_named() {
    let variable =
        |key| json!({"env": [{"valueFrom": {"secretKeyRef": {"name": "s", "key": key}}}]});
    let mounting = |profile| json!({"securityContext": {"capabilities": {"add": ["SYS_ADMIN"]}, "appArmorProfile": profile}});
    let objects = Objects {
        pods: vec![
            pod("binary", variable("key")),
            pod("text", variable("word")),
            pod("all", json!({"envFrom": [{"secretRef": {"name": "s"}}]})),
            object("b", "namesake", json!({"containers": [variable("key")]})),
            pod("mounts", mounting(Value::Null)),
            pod("unconfined", mounting(json!({"type": "Unconfined"}))),
        ],
        secrets: vec![
            json!({"metadata": {"namespace": "a", "name": "s"}, "data": {"key": "/w==", "word": "w6Q="}}),
        ],
        ..Objects::default()
    };
    assert_eq!(
        subjects(&objects, ""),
        ["Pod a/binary", "Pod a/all", "Pod a/mounts"]
    );
}

#[test]
fn services_and_classes_are_named_if_they_rely_on_an_old_default() {
    let ports = json!([{"nodePort": 30080, "protocol": "TCP"}]);
    let ranged = |name, class: Value| {
        let spec = json!({"type": "LoadBalancer", "loadBalancerClass": class, "loadBalancerSourceRanges": ["10.0.0.0/8"], "ports": [{"nodePort": 30001}]});
        object("a", name, spec)
    };
    let class = |name, parameters| json!({"metadata": {"name": name}, "provisioner": local_volume::PROVISIONER, "parameters": parameters});
    let objects = Objects {
        services: vec![
            ranged("ranged", Value::Null),
            ranged("foreign", json!("other")),
            object("a", "external", json!({"externalIPs": ["192.0.2.1"]})),
            object(
                "a",
                "contested",
                json!({"type": "NodePort", "ports": ports}),
            ),
        ],
        pods: vec![pod(
            "web",
            json!({"ports": [{"hostPort": 30080, "protocol": "TCP"}, {"protocol": "TCP"}]}),
        )],
        classes: vec![
            class("untyped", Value::Null),
            class("typed", json!({"type": "image"})),
        ],
        ..Objects::default()
    };
    assert_eq!(
        subjects(&objects, ""),
        [
            "StorageClass untyped",
            "Service a/ranged",
            "Service a/external",
            "Service a/contested"
        ]
    );
}
