use serde_json::json;

use super::always_deny::AlwaysDeny;
use super::always_pull::AlwaysPullImages;
use super::anti_affinity::LimitPodHardAntiAffinityTopology;
use super::exists::NamespaceExists;
use super::extended_resources::ExtendedResourceToleration;
use super::external_ip_restriction::ExternalIpRestriction;
use super::external_ips::DenyServiceExternalIPs;
use crate::admission::fixture::{Cluster, creates_pod, namespace, rejection, request_for};
use crate::admission::request::Operation;

#[test]
fn images_are_always_pulled() {
    let pod = json!({"spec": {
        "containers": [{"name": "c", "image": "i", "imagePullPolicy": "Never"}],
        "volumes": [{"name": "v", "image": {}}, {"name": "w"}],
    }});
    let none = Cluster::default();
    assert_eq!(
        rejection(creates_pod().validate(&AlwaysPullImages, &pod, &none)),
        (
            500,
            "[pods \"x\" is forbidden: spec.containers[0].imagePullPolicy: Unsupported value: \"Never\": \
             supported values: \"Always\", pods \"x\" is forbidden: spec.volumes[0].image.pullPolicy: \
             Unsupported value: \"\": supported values: \"Always\"]"
                .to_owned()
        )
    );
    let update = request_for(Operation::Update, "", "pods", "Pod").over(pod.clone());
    let same = update.admit(&AlwaysPullImages, pod.clone(), &none).unwrap();
    assert_eq!(same, pod);
    let admitted = creates_pod().admit(&AlwaysPullImages, pod, &none).unwrap();
    assert!(
        creates_pod()
            .validate(&AlwaysPullImages, &admitted, &none)
            .is_ok()
    );
}

#[test]
fn rejects_new_external_ips() {
    let service = |ips: &[&str]| json!({"spec": {"externalIPs": ips}});
    let none = Cluster::default();
    let create = request_for(Operation::Create, "", "services", "Service");
    let outcome = create.validate(&DenyServiceExternalIPs, &service(&["1.2.3.4"]), &none);
    assert_eq!(
        rejection(outcome).1,
        "services \"x\" is forbidden: Use of external IPs is denied by admission control"
    );
    let update =
        request_for(Operation::Update, "", "services", "Service").over(service(&["1.2.3.4"]));
    let check = |ips: &[&str]| update.validate(&DenyServiceExternalIPs, &service(ips), &none);
    assert!(check(&["1.2.3.4"]).is_ok());
    assert!(check(&[]).is_ok());
    assert!(check(&["1.2.3.4", "5.6.7.8"]).is_err());
}

#[test]
fn a_new_external_ip_takes_a_permission_for_the_whole_cluster() {
    let service = |ips: &[&str]| json!({"spec": {"externalIPs": ips}});
    let mut update =
        request_for(Operation::Update, "", "services", "Service").over(service(&["192.0.2.1"]));
    update.may = |it| !it.namespace.is_empty() || it.name == "192.0.2.2";
    let none = Cluster::default();
    let check = |ips: &[&str]| update.validate(&ExternalIpRestriction, &service(ips), &none);
    assert!(check(&["192.0.2.1", "192.0.2.2"]).is_ok());
    let (code, message) = rejection(check(&["192.0.2.2", "192.0.2.3"]));
    assert!(code == 403 && message.contains("192.0.2.3"), "{message}");
}

#[test]
fn adds_tolerations_for_extended_resources() {
    let pod = json!({"spec": {
        "containers": [{"resources": {"requests": {"e.com/gpu": "1", "cpu": "1"}}}],
        "tolerations": [
            {"key": "e.com/gpu", "operator": "Exists", "effect": "NoSchedule", "tolerationSeconds": 5},
        ],
        "initContainers": [{"resources": {"requests": {"e.com/fpga": "1"}}}],
    }});
    let none = Cluster::default();
    let admitted = creates_pod().admit(&ExtendedResourceToleration, pod, &none);
    let expected = json!([
        {"key": "e.com/gpu", "operator": "Exists", "effect": "NoSchedule"},
        {"key": "e.com/fpga", "operator": "Exists", "effect": "NoSchedule"},
    ]);
    assert_eq!(admitted.unwrap()["spec"]["tolerations"], expected);
}

#[test]
fn limits_required_anti_affinity_to_hostname() {
    let pod = |key: &str| {
        let terms = json!([{"topologyKey": key}]);
        json!({"metadata": {"name": "x"}, "spec": {"affinity": {"podAntiAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": terms,
        }}}})
    };
    let none = Cluster::default();
    let plugin = LimitPodHardAntiAffinityTopology;
    assert!(
        creates_pod()
            .validate(&plugin, &pod("kubernetes.io/hostname"), &none)
            .is_ok()
    );
    assert_eq!(
        rejection(creates_pod().validate(&plugin, &pod("zone"), &none)).1,
        "pods \"x\" is forbidden: affinity.PodAntiAffinity.RequiredDuringScheduling has TopologyKey zone \
         but only key kubernetes.io/hostname is allowed"
    );
}

#[test]
fn rejects_requests_in_missing_namespaces() {
    let existing = Cluster::default().with("", "namespaces", namespace("n", json!({})));
    assert!(
        creates_pod()
            .validate(&NamespaceExists, &json!({}), &existing)
            .is_ok()
    );
    let outcome = creates_pod().validate(&NamespaceExists, &json!({}), &Cluster::default());
    let expected = (404, "namespaces \"n\" not found".to_owned());
    assert_eq!(rejection(outcome), expected);
}

#[test]
fn always_deny_rejects_writes() {
    let outcome = creates_pod().admit(&AlwaysDeny, json!({}), &Cluster::default());
    assert_eq!(
        rejection(outcome).1,
        "pods \"x\" is forbidden: admission control is denying all modifications"
    );
}
