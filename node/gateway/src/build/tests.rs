use http::Request;
use serde_json::{Value, json};

use super::*;
use crate::fixtures::{Objects, backend, certificate, listener, rule};

/// The name of the Service that a request for `url` goes to, or its status code.
fn lookup(table: &Table, request: http::request::Builder) -> String {
    let request = request.body(()).unwrap().into_parts().0;
    let host = request.uri.host().unwrap();
    let port = request.uri.port_u16().unwrap_or(80);
    let listener = table.shared().ports[&port].listeners.best(host);
    let listener = listener.ok_or(http::StatusCode::NOT_FOUND);
    match listener.and_then(|it| table.shared().route(port, it, host, &request)) {
        Err(status) => status.as_str().to_owned(),
        Ok((action, _)) if action.backends.first().is_none_or(Option::is_none) => "500".to_owned(),
        Ok((action, _)) => action.rule.backends[0]
            .service
            .as_ref()
            .unwrap()
            .name
            .clone(),
    }
}

fn get(table: &Table, url: &str) -> String {
    lookup(table, Request::get(url))
}

fn with_services(names: &[&str]) -> Objects {
    let mut objects = Objects::default();
    names.iter().for_each(|name| objects.service(name, "", &[]));
    objects
}

/// For each route, the reasons why it is not accepted and not resolved.
fn reasons(outcome: &Outcome) -> Vec<[&'static str; 2]> {
    let reason = |problem: &Option<Problem>| problem.as_ref().map_or("", |it| it.reason);
    outcome
        .routes
        .iter()
        .map(|it| [reason(&it.parents[0].1), reason(&it.unresolved)])
        .collect()
}

#[test]
fn the_most_specific_host_and_then_path_wins() {
    let mut objects = with_services(&["root", "long", "exact", "header", "wild", "named"]);
    objects.gateway(json!([listener(80, "")]));
    let exact = json!({"matches": [{"path": {"type": "Exact", "value": "/a"}}], "backendRefs": [backend("exact")]});
    let header = json!({"matches": [{"path": {"value": "/a"}, "headers": [{"name": "Beta", "value": "1"}]}], "backendRefs": [backend("header")]});
    objects.route(
        "all",
        &[],
        json!([rule("/", "root"), rule("/a/", "long"), exact, header]),
    );
    objects.route("wild", &["*.example"], json!([rule("/w", "wild")]));
    objects.route("named", &["x.example"], json!([rule("/", "named")]));
    let (table, _) = objects.build();
    for (url, service) in [
        ("http://h/", "root"),
        ("http://h/ab", "root"),
        ("http://h/a", "exact"),
        ("http://h/a/", "long"),
        ("http://h/a/b?c", "long"),
        ("http://a.b.example/w", "wild"),
        ("http://example/w", "root"),
        ("http://y.example/a/b", "long"),
        ("http://x.example/w", "named"),
    ] {
        assert_eq!(get(&table, url), service, "{url}");
    }
    assert_eq!(
        lookup(&table, Request::get("http://h/a/b").header("beta", "1")),
        "header"
    );
}

#[test]
fn an_invalid_route_shows_why_and_affects_no_other() {
    let mut objects = with_services(&["web"]);
    objects.gateway(json!([listener(80, "*.example")]));
    let filtered = |filter: Value| json!([{"filters": [filter], "backendRefs": [backend("web")]}]);
    let set = |name: &str, value: &str| {
        filtered(
            json!({"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": [{"name": name, "value": value}]}}),
        )
    };
    let rewrite = json!({"type": "URLRewrite", "urlRewrite": {"path": {"type": "ReplaceFullPath", "replaceFullPath": "/a HTTP/1.1"}}});
    let regex = json!([{"matches": [{"path": {"type": "RegularExpression", "value": "a)|(.*"}}]}]);
    let large = json!({"path": {"type": "RegularExpression", "value": "[a-z]{1,1500}"}});
    let invalid = [
        json!([{"matches": vec![large; 64]}]),
        set("a", "b\r\nc: d"),
        set("Content-Length", "0"),
        filtered(rewrite),
        filtered(json!({"type": "RequestMirror"})),
        regex,
    ];
    for (index, rules) in invalid.into_iter().enumerate() {
        objects.route(&index.to_string(), &[], rules);
    }
    objects.route("host", &["other"], json!([rule("/", "web")]));
    objects.route(
        "missing",
        &[],
        json!([rule("/missing", "gone"), rule("/web", "web")]),
    );
    let (table, outcome) = objects.build();
    let mut expected = vec![["UnsupportedValue", ""]; 6];
    expected.extend([["NoMatchingListenerHostname", ""], ["", "BackendNotFound"]]);
    assert_eq!(reasons(&outcome), expected);
    let found =
        ["/", "/missing", "/web"].map(|path| get(&table, &format!("http://a.example{path}")));
    assert_eq!(found, ["404", "500", "web"]);
}

#[test]
fn a_gateway_whose_load_balancer_must_keep_clients_out_is_not_served() {
    for (annotation, value, is_served) in [
        ("azure-load-balancer-internal", "true", false),
        ("load-balancer-source-ranges", "192.0.2.0/24", false),
        ("azure-load-balancer-internal", "false", true),
        ("aws-load-balancer-type", "nlb", true),
    ] {
        let annotation = format!("service.beta.kubernetes.io/{annotation}");
        let infrastructure = json!({"annotations": {annotation.as_str(): value}});
        let spec = json!({"listeners": [listener(80, "")], "infrastructure": infrastructure});
        let gateway = crate::objects::gateway::parse(crate::fixtures::object(spec));
        let mut objects = Objects::default();
        let gateways = &mut objects.snapshot.gateways;
        gateways.insert(key("ns", "gateway"), Arc::new(gateway));
        let (_, outcome) = objects.build();
        let found = &outcome.gateways[&key("ns", "gateway")];
        assert_eq!(found.rejected.is_none(), is_served, "{annotation}={value}");
        assert_eq!(found.listeners[0].is_served, is_served);
    }
}

#[test]
fn a_route_with_plugins_of_kong_has_no_backends() {
    for (plugins, backends) in [("login", 0), ("", 1)] {
        let route = json!({
            "metadata": {"namespace": "ns", "annotations": {"konghq.com/plugins": plugins}},
            "spec": {"rules": [rule("/", "web")]},
        });
        let route = crate::objects::route::parse_http(serde_json::from_value(route).unwrap());
        assert_eq!(
            route.spec.rules.unwrap()[0].backends.len(),
            backends,
            "{plugins}"
        );
    }
}

#[test]
fn an_extension_filter_closes_its_path() {
    let mut objects = with_services(&["web"]);
    objects.gateway(json!([listener(80, "")]));
    let mut guarded = rule("/admin", "web");
    guarded["filters"] = json!([{"type": "ExtensionRef", "extensionRef": {"name": "login"}}]);
    objects.route("admin", &[], json!([guarded]));
    objects.route("web", &[], json!([rule("/", "web")]));
    let (table, outcome) = objects.build();
    assert_eq!(
        [get(&table, "http://a/"), get(&table, "http://a/admin")],
        ["web", "500"]
    );
    let mut problems = outcome
        .routes
        .iter()
        .filter_map(|it| it.unresolved.as_ref());
    assert!(problems.next().unwrap().message.contains("ExtensionRef"));
}

#[test]
fn a_service_with_another_controllers_access_control_gets_no_requests() {
    let mut objects = with_services(&["web"]);
    objects.gateway(json!([listener(80, "")]));
    objects.route("web", &[], json!([rule("/", "web")]));
    let service = json!({"metadata": {"annotations": {"haproxy.org/allow-list": "10.0.0.0/8"}}, "spec": {"ports": [{"port": 80}]}});
    let info = crate::backend::ServiceInfo::of(serde_json::from_value(service).unwrap());
    objects
        .snapshot
        .services
        .insert(key("ns", "web"), Arc::new(info));
    let (table, outcome) = objects.build();
    assert_eq!(get(&table, "http://a/"), "500");
    assert!(
        outcome.routes[0]
            .unresolved
            .as_ref()
            .unwrap()
            .message
            .contains("haproxy.org/allow-list")
    );
}

#[test]
fn a_tls_policy_for_a_missing_port_allows_no_plain_requests() {
    let mut objects = with_services(&["web"]);
    objects.gateway(json!([listener(80, "")]));
    objects.route("web", &[], json!([rule("/", "web")]));
    assert_eq!(get(&objects.build().0, "http://a/"), "web");
    let policy = crate::objects::parse(crate::fixtures::object(json!({
        "targetRefs": [{"group": "", "kind": "Service", "name": "web", "sectionName": "htps"}],
        "validation": {"hostname": "web.example", "wellKnownCACertificates": "System"},
    })));
    let policies = &mut objects.snapshot.tls_policies;
    policies.insert(key("ns", "policy"), Arc::new(policy));
    let (table, outcome) = objects.build();
    assert_eq!(get(&table, "http://a/"), "500");
    let rejected = outcome.tls_policies[0].rejected.as_ref();
    assert_eq!(rejected.unwrap().reason, "TargetNotFound");
}

#[test]
fn another_namespace_needs_a_reference_grant() {
    let mut objects = Objects::default();
    objects.gateway(json!([listener(80, "")]));
    let foreign =
        json!({"group": "", "kind": "Service", "namespace": "other", "name": "web", "port": 80});
    objects.route("web", &[], json!([{"backendRefs": [foreign]}]));
    for (from, name, reason) in [
        ("elsewhere", "web", "RefNotPermitted"),
        ("ns", "db", "RefNotPermitted"),
        ("ns", "web", "BackendNotFound"),
    ] {
        objects.grant(json!({
            "from": [{"group": crate::GROUP, "kind": "HTTPRoute", "namespace": from}],
            "to": [{"group": "", "kind": "Service", "name": name}],
        }));
        assert_eq!(reasons(&objects.build().1), [["", reason]]);
    }
}

#[test]
fn a_default_backend_serves_other_hosts_only_without_rules() {
    let service = json!({"service": {"name": "fallback", "port": {"number": 80}}});
    for (rules, other_host) in [(json!([{"host": "own"}]), "404"), (json!([]), "fallback")] {
        let mut objects = with_services(&["fallback"]);
        objects.ingress(json!({"defaultBackend": service, "rules": rules}));
        let (table, _) = objects.build();
        assert_eq!(get(&table, "http://own/a"), "fallback");
        assert_eq!(get(&table, "http://other/a"), other_host);
    }
}

#[test]
fn a_tls_entry_opens_443_before_its_secret_exists() {
    let mut objects = with_services(&["web", "fallback"]);
    let service = |name| json!({"service": {"name": name, "port": {"number": 80}}});
    objects.ingress(json!({
        "tls": [{"hosts": ["*.example"], "secretName": "tls"}],
        "defaultBackend": service("fallback"),
        "rules": [{"host": "*.example", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": service("web")}]}}],
    }));
    let (table, outcome) = objects.build();
    assert_eq!(outcome.ingresses[0].ports, [80, 443]);
    assert_eq!(
        outcome.ingresses[0].problems[0].reason,
        "InvalidCertificateRef"
    );
    assert_eq!(
        [
            get(&table, "http://a.example/"),
            get(&table, "http://a.b.example/")
        ],
        ["web", "404"]
    );

    objects.secret("tls", &certificate("a.example"));
    let (table, outcome) = objects.build();
    assert!(outcome.ingresses[0].problems.is_empty());
    assert_eq!(get(&table, "https://a.example:443/"), "web");

    objects.gateway(json!([listener(443, "")]));
    assert_eq!(
        objects.build().1.ingresses[0].problems[0].reason,
        "ProtocolConflict"
    );
}

#[test]
fn passthrough_takes_no_host_of_a_more_specific_listener() {
    let mut objects = with_services(&["web"]);
    objects.secret("tls", &certificate("a.example"));
    let tls = json!({"certificateRefs": [{"kind": "Secret", "name": "tls"}]});
    objects.gateway(
        json!([{"port": 443, "protocol": "HTTPS", "hostname": "*.corp.example", "tls": tls}]),
    );
    objects.tls_route("a.corp.example", "web");
    objects.tls_route("*.example", "web");
    let annotations = json!({"nginx.ingress.kubernetes.io/ssl-passthrough": "true"});
    objects.annotated_ingress(("b.corp.example/", "Prefix"), "web", &annotations, false);
    let (table, outcome) = objects.build();
    assert_eq!(reasons(&outcome), [["HostnameConflict", ""], ["", ""]]);
    assert_eq!(outcome.ingresses[0].problems[0].reason, "HostnameConflict");
    let port = &table.shared().ports[&443];
    let passed = ["a.corp.example", "b.corp.example", "a.example"]
        .map(|it| port.passthrough_for(it).is_some());
    assert_eq!(passed, [false, false, true]);
}

fn password() -> Value {
    json!({"nginx.ingress.kubernetes.io/auth-type": "basic"})
}

#[test]
fn an_ingress_with_an_unenforceable_protection_is_rejected() {
    let mut objects = with_services(&["web", "other"]);
    objects.secret("tls", &certificate("a.example"));
    let https_only = json!({"haproxy.org/ssl-redirect": "true"});
    let off = json!({"haproxy.org/ssl-redirect": "false"});
    objects.annotated_ingress(("password/", "Prefix"), "web", &password(), true);
    objects.annotated_ingress(("https/", "Prefix"), "web", &https_only, true);
    objects.annotated_ingress(("off/", "Prefix"), "web", &off, true);
    objects.annotated_ingress(("/", "Prefix"), "other", &json!({}), true);
    let (table, outcome) = objects.build();
    let found = ["password", "https", "off", "any"]
        .map(|host| [80, 443].map(|port| get(&table, &format!("http://{host}:{port}/"))));
    let expected = [
        ["403", "403"],
        ["403", "web"],
        ["web", "web"],
        ["other", "other"],
    ];
    assert_eq!(found, expected);
    let reported = outcome.ingresses[..3].iter();
    let reported: Vec<_> = reported
        .map(|it| (&it.ports[..], it.problems[0].reason))
        .collect();
    let expected: [(&[u16], _); 3] = [
        (&[], "ProtectionNotEnforced"),
        (&[443], "ProtectionNotEnforced"),
        (&[80, 443], "AnnotationsIgnored"),
    ];
    assert_eq!(reported, expected);
}

#[test]
fn a_refused_request_reaches_its_service_by_no_other_route() {
    let mut objects = with_services(&["web", "other"]);
    objects.secret("tls", &certificate("a.example"));
    objects.gateway(json!([listener(80, "*.listener")]));
    objects.route("all", &[], json!([rule("/", "web")]));
    for open in ["/", "same/", "site/", "site/admin/hook"] {
        objects.annotated_ingress((open, "Prefix"), "web", &json!({}), true);
    }
    objects.annotated_ingress(("site/admin-docs", "Prefix"), "other", &json!({}), false);
    for protected in [
        ("same/", "Prefix"),
        ("whole/", "Prefix"),
        ("a.listener/", "Prefix"),
        ("site/admin", "Prefix"),
        ("site/metrics", "Exact"),
        ("site/.git", "ImplementationSpecific"),
        ("site/api(/|$)(.*)", "ImplementationSpecific"),
        ("site/files/.*", "Prefix"),
    ] {
        objects.annotated_ingress(protected, "web", &password(), false);
    }
    let (table, _) = objects.build();
    for url in [
        "same/",
        "whole/a",
        "whole:443/a",
        "a.listener/",
        "site/admin/users",
        "site//admin",
        "site/%61dmin",
        "site/ADMIN",
        "site/admin;a/users",
        "site/admin%2fusers",
        "site/metric%73",
        "site/.gitconfig",
        "site/api/v1",
        "site/files/a",
    ] {
        assert_eq!(get(&table, &format!("http://{url}")), "403", "{url}");
    }
    for (url, service) in [
        ("any/admin", "web"),
        ("b.listener/", "web"),
        ("site/", "web"),
        ("site/administrator", "web"),
        ("site/admin/hook/a", "web"),
        ("site/metrics/a", "web"),
        ("site/admin-docs", "other"),
    ] {
        assert_eq!(get(&table, &format!("http://{url}")), service, "{url}");
    }
}

/// The endpoints that the table has for an Ingress's Service and auth service, if `name.test` has an address.
fn endpoints(service: &Value, annotations: &Value, address: &str) -> Vec<String> {
    let mut objects = Objects::default();
    objects.settings(&json!({"backendHosts": "*"}));
    let service = crate::backend::ServiceInfo::of(crate::fixtures::object(service.clone()));
    objects
        .snapshot
        .services
        .insert(key("ns", "web"), Arc::new(service));
    objects
        .snapshot
        .addresses
        .insert("name.test".to_owned(), vec![address.parse().unwrap()]);
    objects.annotated_ingress(("a/", "Prefix"), "web", annotations, false);
    let table = objects.build().0;
    let (action, _) = table.shared().ports[&80]
        .listeners
        .best("a")
        .unwrap()
        .best("a")
        .unwrap()[0]
        .parts();
    let backends = action
        .backends
        .iter()
        .chain(action.policy.as_ref().map(|it| &it.auth_backend));
    backends
        .flatten()
        .flat_map(|it| it.endpoints())
        .map(|it| it.to_string())
        .collect()
}

#[test]
fn an_external_name_has_no_endpoint_that_only_the_node_can_reach() {
    let resolve = |name: &str, address| {
        let service = json!({"type": "ExternalName", "externalName": name});
        let auth = json!({"nginx.ingress.kubernetes.io/auth-url": format!("http://{name}:81")});
        endpoints(&service, &auth, address)
    };
    assert_eq!(
        resolve("name.test", "192.0.2.1"),
        ["192.0.2.1:80", "192.0.2.1:81"]
    );
    for address in [
        "127.0.0.9",
        "0.0.0.0",
        "169.254.0.1",
        "224.0.0.1",
        "::1",
        "::",
        "::ffff:127.0.0.1",
        "fe80::1",
    ] {
        assert!(
            resolve("name.test", address).is_empty() && resolve(address, address).is_empty(),
            "{address}"
        );
    }
}

#[test]
fn service_upstream_uses_the_cluster_ip() {
    let service = json!({"clusterIP": "10.96.0.9", "ports": [{"port": 80, "targetPort": 8080}]});
    let annotations = json!({"nginx.ingress.kubernetes.io/service-upstream": "true"});
    assert_eq!(
        endpoints(&service, &annotations, "192.0.2.1"),
        ["10.96.0.9:80"]
    );
}

#[test]
fn service_upstream_does_not_lead_to_a_foreign_endpoint() {
    let mut objects = Objects::default();
    let addresses = ["10.244.0.7:80", "10.244.0.8:80"].map(|it| it.parse().unwrap());
    objects.service("web", "", &addresses);
    let spec = json!({"clusterIP": "10.96.0.9", "ports": [{"port": 80}]});
    let service = crate::backend::ServiceInfo::of(crate::fixtures::object(spec));
    let services = &mut objects.snapshot.services;
    services.insert(key("ns", "web"), Arc::new(service));
    objects.pods = vec![(key("other", "db"), Arc::new(vec![addresses[0].ip()]))];
    objects.find_foreign_endpoints();
    let annotations = json!({"nginx.ingress.kubernetes.io/service-upstream": "true"});
    objects.annotated_ingress(("a/", "Prefix"), "web", &annotations, false);
    let table = objects.build().0;
    let listener = table.shared().ports[&80].listeners.best("a").unwrap();
    let backend = listener.best("a").unwrap()[0].parts().0.backends[0].as_ref();
    assert_eq!(backend.unwrap().endpoints(), addresses[1..]);
}
