//! Which requests a webhook sees, and what it sees of them.

use apiserver::storage::{Store, route};
use http::Method;
use serde_json::{Value, json};

use super::{CONFIG_MAPS, Fixture, MockResponse, VALIDATING, labelled, merged, rule};
use crate::support::{Response, until};

fn allow(_: &str, _: &Value) -> MockResponse {
    MockResponse::Response(json!({}))
}

fn options(kind: &str, fields: Value) -> Value {
    merged(
        json!({"apiVersion": "meta.k8s.io/v1", "kind": kind}),
        fields,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn every_verb_is_reviewed_once_with_its_objects_and_options() {
    let fixture = Fixture::start(&["--disable-admission-plugins=ServiceAccount"], allow).await;
    let resources = [
        "pods/binding",
        "pods/eviction",
        "pods/exec",
        "pods/proxy",
        "serviceaccounts/token",
    ];
    let mut rules: Vec<Value> = resources.iter().map(|it| rule("", "v1", it)).collect();
    rules.push(rule("apps", "v1", "replicasets/scale"));
    let hooks = vec![
        fixture.selective("a", json!({})),
        fixture.hook("parts", json!({"rules": rules})),
    ];
    fixture.configure(VALIDATING, hooks).await;
    let (client, path) = (fixture.client(), format!("{CONFIG_MAPS}/a"));

    let mut stored = client
        .post(&format!("{CONFIG_MAPS}?fieldManager=m"), &labelled("a"))
        .await
        .ok();
    let mut request = fixture.take_one();
    assert_eq!(
        request["object"].take()["metadata"]["uid"],
        stored["metadata"]["uid"]
    );
    request["uid"].take();
    let kind = json!({"group": "", "version": "v1", "kind": "ConfigMap"});
    let resource = json!({"group": "", "version": "v1", "resource": "configmaps"});
    assert_eq!(
        request,
        json!({"uid": null, "kind": kind, "requestKind": kind, "resource": resource, "requestResource": resource,
            "name": "a", "namespace": "default", "operation": "CREATE", "object": null, "oldObject": null, "dryRun": false,
            "userInfo": {"username": "admin", "uid": "1", "groups": ["system:masters", "system:authenticated"]},
            "options": options("CreateOptions", json!({"fieldManager": "m"}))})
    );

    // Each follows the last at once, while the watch cache may lag.
    for count in 0..20 {
        let change = json!({"data": {"count": count.to_string()}});
        let next = client.patch(&path, "merge", &change).await.ok();
        let (_, request) = fixture.take().pop().unwrap();
        assert_eq!(
            (&request["oldObject"], &request["object"]["data"]),
            (&stored, &change["data"])
        );
        stored = next;
    }
    client
        .put(&format!("{path}?dryRun=All"), &stored)
        .await
        .ok();
    let request = fixture.take_one();
    assert_eq!(
        (&request["operation"], &request["dryRun"]),
        (&json!("UPDATE"), &json!(true))
    );
    assert_eq!(
        request["options"],
        options("UpdateOptions", json!({"dryRun": ["All"]}))
    );

    client
        .delete(&format!("{path}?propagationPolicy=Background"))
        .await
        .ok();
    let request = fixture.take_one();
    assert_eq!(
        (&request["object"], &request["oldObject"]),
        (&Value::Null, &stored)
    );
    assert_eq!(
        request["options"],
        options("DeleteOptions", json!({"propagationPolicy": "Background"}))
    );

    let applied = merged(
        labelled("a"),
        json!({"apiVersion": "v1", "kind": "ConfigMap"}),
    );
    client
        .patch(&format!("{path}?fieldManager=m"), "apply", &applied)
        .await
        .ok();
    assert_eq!(
        fixture.take_one()["options"],
        options("CreateOptions", json!({"fieldManager": "m"}))
    );
    client.delete(CONFIG_MAPS).await.ok();
    let request = fixture.take_one();
    assert_eq!(
        (&request["name"], &request["oldObject"]["metadata"]["name"]),
        (&Value::Null, &json!("a"))
    );

    let (pods, labels) = ("/api/v1/namespaces/default/pods", json!({"a": "b"}));
    let spec = json!({"containers": [{"name": "c", "image": "i"}]});
    let named = |fields| merged(json!({"metadata": {"name": "p"}}), fields);
    client.post(pods, &named(json!({"spec": spec}))).await.ok();
    client
        .post(
            &format!("{pods}/p/exec?command=ls&command=-l&stdout=1&container=c"),
            &json!({}),
        )
        .await;
    let request = fixture.take_one();
    assert_eq!(
        (&request["operation"], &request["options"]),
        (&json!("CONNECT"), &Value::Null)
    );
    assert_eq!(
        request["object"],
        json!({"apiVersion": "v1", "kind": "PodExecOptions", "command": ["ls", "-l"], "stdout": true, "container": "c"})
    );
    // The pod has no address, so nothing is dialled.
    Response::of(client.request(Method::GET, &format!("{pods}/nowhere/proxy/a/b/"))).await;
    assert_eq!(
        fixture.take_one()["object"],
        json!({"apiVersion": "v1", "kind": "PodProxyOptions", "path": "/a/b/"})
    );

    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    client.post(accounts, &named(json!({}))).await.ok();
    for (path, body, kind) in [
        (
            format!("{pods}/p/binding"),
            named(json!({"target": {"name": "n"}})),
            "Binding",
        ),
        (
            format!("{pods}/p/eviction"),
            named(json!({"apiVersion": "policy/v1", "kind": "Eviction"})),
            "Eviction",
        ),
        (
            format!("{accounts}/p/token"),
            json!({"spec": {}}),
            "TokenRequest",
        ),
    ] {
        client.post(&path, &body).await.ok();
        let request = fixture.take_one();
        let seen = [
            &request["kind"]["kind"],
            &request["object"]["kind"],
            &request["name"],
            &request["operation"],
        ];
        assert_eq!(seen, [kind, kind, "p", "CREATE"]);
    }

    let sets = "/apis/apps/v1/namespaces/default/replicasets";
    let template = json!({"metadata": {"labels": labels}, "spec": spec});
    client
        .post(
            sets,
            &named(json!({"spec": {"selector": {"matchLabels": labels}, "template": template}})),
        )
        .await
        .ok();
    client
        .patch(
            &format!("{sets}/p/scale"),
            "merge",
            &json!({"spec": {"replicas": 3}}),
        )
        .await
        .ok();
    let (_, request) = fixture.take().pop().unwrap();
    assert_eq!(
        request["kind"],
        json!({"group": "autoscaling", "version": "v1", "kind": "Scale"})
    );
    assert_eq!(
        [&request["oldObject"]["spec"], &request["object"]["spec"]],
        [&json!({"replicas": 1}), &json!({"replicas": 3})]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn selectors_scope_and_match_policy_choose_the_webhooks() {
    let fixture = Fixture::start(&[], allow).await;
    let both = json!([rule("", "v1", "namespaces"), rule("", "v1", "configmaps")]);
    let selected = json!({"matchLabels": {"team": "a"}});
    let cluster = merged(rule("", "v1", "*"), json!({"scope": "Cluster"}));
    let autoscalers = json!([rule("autoscaling", "v1", "horizontalpodautoscalers")]);
    let by_service = json!({"service": {"namespace": "default", "name": "hooks", "path": "/service", "port": fixture.mock.port},
        "caBundle": fixture.mock.ca_bundle()});
    let hooks = vec![
        fixture.hook(
            "namespace",
            json!({"rules": both, "namespaceSelector": selected}),
        ),
        fixture.hook("cluster", json!({"rules": [cluster]})),
        fixture.selective("object", json!({})),
        fixture.selective(
            "condition",
            json!({"matchConditions": [{"name": "a", "expression": "object.data.call == 'yes'"}]}),
        ),
        fixture.selective("service", json!({"clientConfig": by_service})),
        fixture.hook("equivalent", json!({"rules": autoscalers})),
        fixture.hook(
            "exact",
            json!({"rules": autoscalers, "matchPolicy": "Exact"}),
        ),
    ];
    let client = fixture.client();
    let service = json!({"metadata": {"name": "hooks"}, "spec": {"type": "ExternalName", "externalName": "localhost"}});
    client
        .post("/api/v1/namespaces/default/services", &service)
        .await
        .ok();
    fixture.configure(VALIDATING, hooks).await;
    let called = || {
        let mut paths = fixture.take_paths();
        paths.sort();
        paths.dedup();
        paths
    };

    client
        .post(
            "/api/v1/namespaces",
            &json!({"metadata": {"name": "a", "labels": {"team": "a"}}}),
        )
        .await
        .ok();
    assert_eq!(called(), ["cluster", "namespace"]);
    client
        .post("/api/v1/namespaces/a/configmaps", &labelled("other"))
        .await
        .ok();
    assert_eq!(called(), ["namespace"]);
    client.post(CONFIG_MAPS, &labelled("service")).await.ok();
    assert_eq!(called(), ["service"]);
    client.post(CONFIG_MAPS, &labelled("object")).await.ok();
    assert_eq!(called(), ["object"]);
    let (path, unlabel) = (
        format!("{CONFIG_MAPS}/object"),
        json!({"metadata": {"labels": null}}),
    );
    client.patch(&path, "merge", &unlabel).await.ok();
    assert_eq!(called(), ["object"], "the old object matches");

    let dry_run = format!("{CONFIG_MAPS}?dryRun=All");
    for (data, code, calls) in [
        (json!({"call": "yes"}), 201, 1),
        (json!({"call": "no"}), 201, 0),
        (json!({"a": "b"}), 403, 0),
    ] {
        let response = client
            .post(
                &dry_run,
                &merged(labelled("condition"), json!({"data": data})),
            )
            .await;
        assert_eq!(
            (response.code, called().len()),
            (code, calls),
            "{}",
            response.text
        );
    }

    let metric = json!({"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}});
    let spec = json!({"maxReplicas": 2, "metrics": [metric], "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "d"}});
    let path = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers";
    client
        .post(path, &json!({"metadata": {"name": "h"}, "spec": spec}))
        .await
        .ok();
    let request = fixture.take_one();
    assert_eq!(
        [
            &request["kind"]["version"],
            &request["requestKind"]["version"]
        ],
        ["v1", "v2"]
    );
    assert_eq!(
        request["object"]["spec"]["targetCPUUtilizationPercentage"],
        50
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_is_reached_by_its_endpoints_with_aggregator_routing() {
    let fixture = Fixture::start(&["--enable-aggregator-routing=true"], allow).await;
    let client = fixture.client();
    let service =
        json!({"metadata": {"name": "hooks"}, "spec": {"ports": [{"name": "https", "port": 443}]}});
    client
        .post("/api/v1/namespaces/default/services", &service)
        .await
        .ok();
    let config = json!({"service": {"namespace": "default", "name": "hooks", "path": "/a"}, "caBundle": fixture.mock.ca_bundle()});
    fixture
        .configure(
            VALIDATING,
            vec![fixture.hook("a", json!({"clientConfig": config}))],
        )
        .await;
    let response = client.post(CONFIG_MAPS, &labelled("a")).await;
    assert!(
        response
            .message()
            .ends_with("no endpoints available for service \"hooks\""),
        "{}",
        response.text
    );

    // The API rejects loopback addresses in an EndpointSlice.
    let slice = json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"namespace": "default", "name": "hooks", "labels": {"kubernetes.io/service-name": "hooks"}},
        "ports": [{"name": "https", "port": fixture.mock.port}], "endpoints": [{"addresses": ["127.0.0.1"]}]});
    let etcd = [fixture.server.environment.etcd.client_url()];
    let store = Store::new(route::to_servers(&etcd, None).unwrap());
    let created = store.create(
        b"/registry/endpointslices/default/hooks",
        slice.to_string().into(),
        0,
    );
    assert!(created.await.unwrap().is_ok());
    until("the endpoint is used", async || {
        client.post(CONFIG_MAPS, &labelled("a")).await.code == 201
    })
    .await;
    assert_eq!(fixture.take_paths(), ["a"]);
}
