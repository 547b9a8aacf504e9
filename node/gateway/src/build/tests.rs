use http::Request;
use serde_json::{Value, json};

use super::*;
use crate::fixtures::{Objects, backend, certificate, listener, rule};
use crate::table;

/// The name of the Service that a request for `url` goes to, or its status code.
fn lookup(table: &Table, request: http::request::Builder) -> String {
    let request = request.body(()).unwrap().into_parts().0;
    let host = request.uri.host().unwrap();
    let port = &table.ports[&request.uri.port_u16().unwrap_or(80)];
    match port
        .listeners
        .best(host)
        .and_then(|it| table::find(it, host, &request))
    {
        None => "404".to_owned(),
        Some((action, _)) if action.backends[0].is_none() => "500".to_owned(),
        Some((action, _)) => action.rule.backends[0]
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
    let invalid = [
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
    let mut expected = vec![["UnsupportedValue", ""]; 5];
    expected.extend([["NoMatchingListenerHostname", ""], ["", "BackendNotFound"]]);
    assert_eq!(reasons(&outcome), expected);
    let found =
        ["/", "/missing", "/web"].map(|path| get(&table, &format!("http://a.example{path}")));
    assert_eq!(found, ["404", "500", "web"]);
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
fn an_ingress_opens_443_only_with_a_certificate() {
    let mut objects = with_services(&["web", "fallback"]);
    let service = |name| json!({"service": {"name": name, "port": {"number": 80}}});
    objects.ingress(json!({
        "tls": [{"hosts": ["*.example"], "secretName": "tls"}],
        "defaultBackend": service("fallback"),
        "rules": [{"host": "*.example", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": service("web")}]}}],
    }));
    let (table, outcome) = objects.build();
    assert_eq!(outcome.ingresses[0].ports, [80]);
    assert_eq!(
        outcome.ingresses[0].problems[0].reason,
        "InvalidCertificateRef"
    );
    assert_eq!(
        [
            get(&table, "http://a.example/"),
            get(&table, "http://a.b.example/")
        ],
        ["web", "fallback"]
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
