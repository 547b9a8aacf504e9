//! The health and metrics endpoints.

use serde_json::json;

use crate::cluster::Cluster;

#[test]
fn health_is_reported_overall_and_per_check() {
    let cluster = Cluster::start();
    let admin = cluster.admin();
    for name in ["healthz", "livez", "readyz"] {
        let reply = admin.get(&format!("/{name}"));
        assert_eq!((reply.code, reply.text()), (200, "ok".to_owned()));
        let text = admin.get(&format!("/{name}?verbose")).text();
        assert!(
            text.starts_with("[+]ping ok\n[+]log ok\n[+]etcd ok\n"),
            "{text}"
        );
        assert!(
            text.contains("\n[+]poststarthook/rbac/bootstrap-roles ok\n"),
            "{text}"
        );
        assert!(
            text.ends_with(&format!("\n{name} check passed\n")),
            "{text}"
        );
        let is_readiness = text.contains("[+]etcd-readiness ok\n[+]informer-sync ok\n");
        assert_eq!(is_readiness, name == "readyz", "{text}");
        assert_eq!(
            text.contains("[+]shutdown ok\n"),
            name == "readyz",
            "{text}"
        );
    }
    for check in ["etcd", "ping", "poststarthook/crd-informer-synced"] {
        let reply = admin.get(&format!("/readyz/{check}"));
        assert_eq!(
            (reply.code, reply.text()),
            (200, "ok".to_owned()),
            "{check}"
        );
    }
    assert_eq!(admin.get("/readyz/none").code, 404);
    let text = admin.get("/livez?verbose&exclude=etcd&exclude=none").text();
    assert!(text.contains("\n[+]etcd excluded: ok\n"), "{text}");
    let warning = "warn: some health checks cannot be excluded: no matches for \"none\"\n";
    assert!(text.contains(warning), "{text}");
}

#[test]
fn health_fails_without_a_store_and_withholds_the_reason() {
    let store = harness::Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
    let api = crate::cluster::Api::start(&store.client_url(), &crate::cluster::Options::default());
    api.await_ready();
    drop(store);
    let admin = api.admin();
    let reply = admin.get("/readyz");
    assert_eq!(reply.code, 500);
    let text = reply.text();
    assert!(
        text.contains("\n[-]etcd failed: reason withheld\n"),
        "{text}"
    );
    assert!(text.ends_with("\nreadyz check failed\n"), "{text}");
    assert_eq!(admin.get("/healthz?verbose").code, 500);
    let names_request = |line: &str| {
        line.contains("Z  INFO apiserver::server::health: healthz check failed")
            && line.ends_with(r#" request="GET /healthz""#)
    };
    harness::wait_until(|| api.log().lines().any(names_request));
    let text = admin.get("/livez/etcd").text();
    assert!(text.starts_with("internal server error: "), "{text}");
    let text = admin.get("/livez?exclude=etcd").text();
    assert_eq!(text, "ok");
}

#[test]
fn metrics_have_kubernetes_names() {
    let cluster = Cluster::start();
    let admin = cluster.admin();
    let maps = "/api/v1/namespaces/default/configmaps";
    admin.make(maps, &json!({"metadata": {"name": "it"}}));
    admin.get(maps);
    admin.get(&format!(
        "{maps}?watch=1&resourceVersion=0&timeoutSeconds=1"
    ));
    let text = admin.get("/metrics").text();
    let of = |rest: &str| {
        format!("component=\"apiserver\",dry_run=\"\",group=\"\",resource=\"configmaps\",{rest}")
    };
    let posted = of("scope=\"resource\",subresource=\"\",verb=\"POST\",version=\"v1\"}");
    let listed = of("scope=\"namespace\",subresource=\"\",verb=\"LIST\",version=\"v1\"}");
    for line in [
        format!("apiserver_request_total{{code=\"201\",{posted} 1"),
        format!("apiserver_request_duration_seconds_count{{{listed} 1"),
        "apiserver_storage_objects{resource=\"namespaces\"} 4".to_owned(),
        "apiserver_resource_objects{group=\"\",resource=\"configmaps\"} ".to_owned(),
        "etcd_request_duration_seconds_count{group=\"\",operation=\"create\",resource=\"configmaps\"} ".to_owned(),
        "apiserver_longrunning_requests{component=\"apiserver\",group=\"\",resource=\"configmaps\",scope=\"namespace\",subresource=\"\",verb=\"WATCH\",version=\"v1\"} 0".to_owned(),
        "apiserver_watch_events_total{group=\"\",resource=\"configmaps\",version=\"v1\"} ".to_owned(),
        "apiserver_current_inflight_requests{request_kind=\"readOnly\"} 1".to_owned(),
        "kubernetes_build_info{".to_owned(),
        "process_resident_memory_bytes ".to_owned(),
    ] {
        assert!(text.contains(&line), "{line}\n{text}");
    }
    let refused = cluster.client(None).get("/metrics");
    assert_eq!(refused.code, 403);
}

#[test]
fn refused_and_unserved_paths_add_no_series() {
    let cluster = Cluster::start();
    let (admin, anonymous) = (cluster.admin(), cluster.client(None));
    assert_eq!(anonymous.get("/api/v1/nodes/n/made-up-1").code, 403);
    assert_eq!(admin.get("/api/v1/nodes/n/made-up-2").code, 404);
    assert_eq!(anonymous.get("/api/v1/podtemplates?dryRun=All").code, 403);
    assert_eq!(admin.get("/api/v1/nodes/n/status").code, 404);
    let text = admin.get("/metrics").text();
    assert!(!text.contains("made-up"), "{text}");
    assert!(!text.contains("dry_run=\"All\""), "{text}");
    assert!(text.contains(r#"resource="nodes",scope="resource",subresource="status""#));
}
