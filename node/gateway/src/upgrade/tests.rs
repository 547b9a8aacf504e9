use serde_json::{Value, json};

use super::*;
use crate::backend::ServiceInfo;
use crate::fixtures::{Objects, key, listener, object, rule};
use crate::objects::ingress;

/// The object and the remedy of each.
fn found(objects: &mut Objects) -> Vec<String> {
    objects.find_foreign_endpoints();
    let outcome = build_all(&mut objects.snapshot);
    let all = describe(&objects.snapshot, &outcome).into_iter();
    all.map(|it| format!("{}: {}", it.object, it.remedy))
        .collect()
}

fn site(url: &str, annotations: &Value, has_tls: bool) -> Objects {
    let mut objects = Objects::default();
    objects.settings(&json!({}));
    objects.service("web", "", &["10.244.0.7:80".parse().unwrap()]);
    objects.annotated_ingress((url, "Prefix"), "web", annotations, has_tls);
    objects
}

#[test]
fn one_remedy_lists_the_backend_hosts_of_all_objects() {
    let auth = json!({format!("{PREFIX}auth-url"): "http://login.sso.svc/check"});
    let mut objects = site("a/", &auth, false);
    let nas = object(json!({"type": "ExternalName", "externalName": "nas.test"}));
    let services = &mut objects.snapshot.services;
    services.insert(key("nas"), Arc::new(ServiceInfo::of(nas)));
    objects.annotated_ingress(("b/", "Prefix"), "nas", &json!({}), false);
    let remedy = set("backendHosts", "login.sso.svc,nas.test");
    let expected = ["00", "01"].map(|it| format!("Ingress ns/{it}: {remedy}"));
    assert_eq!(found(&mut objects), expected);

    // The old release has refused what an existing list lacks, but no endpoint.
    objects.settings(&json!({"backendHosts": "nas.test"}));
    assert!(found(&mut objects).is_empty());
    let address = Arc::new(vec!["10.244.0.7".parse().unwrap()]);
    objects.pods.push((key("other/db"), address));
    let remedy = set("backendHosts", "10.244.0.7,nas.test");
    assert_eq!(found(&mut objects), [format!("Ingress ns/00: {remedy}")]);
    objects.settings(&json!({"backendHosts": "10.244.0.7,nas.test"}));
    assert!(found(&mut objects).is_empty());
}

#[test]
fn a_host_that_leaves_paths_to_another_namespace_keeps_its_guests() {
    let with_fallback = |url, guests: &str| {
        let mut objects = site(url, &json!({SHARE_HOSTS_WITH: guests}), false);
        let fallback = json!({
            "metadata": {"namespace": "pages", "name": "all"},
            "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}},
        });
        let fallback = ingress::parse(serde_json::from_value(fallback).unwrap());
        let ingresses = &mut objects.snapshot.ingresses;
        ingresses.insert(key("pages/all"), Arc::new(fallback));
        found(&mut objects)
    };
    let expected = r"Ingress ns/00: kubectl -n ns annotate --overwrite ingress 00 pintle.io/share-hosts-with='it'\''s,pages'";
    assert_eq!(with_fallback("a/api", "it's"), [expected]);
    assert!(with_fallback("a/api", "pages").is_empty());
    assert!(with_fallback("a/", "").is_empty());
}

#[test]
fn only_a_redirect_that_nobody_has_decided_on_is_named() {
    let mut objects = site("a/", &json!({}), true);
    let remedy = annotate(&key("00"), &format!("{PREFIX}ssl-redirect"), "false");
    assert_eq!(found(&mut objects), [format!("Ingress ns/00: {remedy}")]);
    for value in ["true", "false"] {
        objects.settings(&json!({"sslRedirect": value}));
        assert!(found(&mut objects).is_empty());
        let annotations = json!({format!("{PREFIX}ssl-redirect"): value});
        assert!(found(&mut site("a/", &annotations, true)).is_empty());
    }
    assert!(found(&mut site("a/", &json!({}), false)).is_empty());
}

#[test]
fn the_remedy_for_a_shared_port_lists_both_users() {
    let mut objects = site("a/", &json!({}), false);
    objects.route("web", &["b"], json!([rule("/", "web")]));
    objects.gateway(json!([listener(8080, "")]));
    assert!(found(&mut objects).is_empty());
    objects.gateway(json!([listener(80, "")]));
    let both = "Gateway/ns/gateway,IngressClass/pintle";
    let remedy = set("sharedAddress", both);
    assert_eq!(found(&mut objects), [format!("Ingress ns/00: {remedy}")]);
    // The port's refusal hides no other change.
    objects.annotated_ingress(("c/", "Prefix"), "web", &json!({}), true);
    assert_eq!(found(&mut objects).len(), 3);
    objects.settings(&json!({"sharedAddress": both, "sslRedirect": "false"}));
    assert!(found(&mut objects).is_empty());
}

#[test]
fn a_protection_that_was_ignored_is_named() {
    let mut objects = site("a/", &json!({}), false);
    let protect = |objects: &mut Objects, key_of_annotation: &str| {
        let service = json!({"metadata": {"annotations": {key_of_annotation: "10.0.0.0/8"}}, "spec": {"ports": [{"port": 80}]}});
        let info = ServiceInfo::of(serde_json::from_value(service).unwrap());
        objects.snapshot.services.insert(key("web"), Arc::new(info));
    };
    // Kustomize's commonAnnotations put it there, where ingress-nginx does not read it.
    protect(&mut objects, &format!("{PREFIX}whitelist-source-range"));
    assert!(found(&mut objects).is_empty());
    protect(&mut objects, "haproxy.org/allow-list");
    let gateway = json!({
        "metadata": {"annotations": {api::balancer::SOURCE_RANGES: "10.0.0.0/8"}},
        "spec": {"listeners": [listener(8080, "")]},
    });
    let gateway = crate::objects::gateway::parse(serde_json::from_value(gateway).unwrap());
    let gateways = &mut objects.snapshot.gateways;
    gateways.insert(key("gateway"), Arc::new(gateway));
    let found = found(&mut objects);
    let named = Vec::from_iter(found.iter().filter_map(|it| it.split(':').next()));
    assert_eq!(named, ["Gateway ns/gateway", "Ingress ns/00"]);
}
