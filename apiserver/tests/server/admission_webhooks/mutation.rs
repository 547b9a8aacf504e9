//! Patches, and reinvocation.

use serde_json::{Value, json};

use super::{CONFIG_MAPS, Fixture, MUTATING, MockResponse, VALIDATING, labelled, patch, rule};

fn responder(path: &str, request: &Value) -> MockResponse {
    let add = |path: &str, value: Value| json!({"op": "add", "path": path, "value": value});
    patch(&match path {
        "first" | "never" | "last" => json!([add(&format!("/data/{path}"), "x".into())]),
        "sidecar" => json!([add(
            "/spec/containers/-",
            json!({"name": "s", "image": "s:1", "unknown": 1})
        )]),
        "managers" => json!([add("/metadata/managedFields/0/operation", "Bad".into())]),
        "extra" => json!([add("/spec", json!({"extra": true}))]),
        "seen" => json!([add(
            "/spec/seen",
            request["object"]["spec"]["extra"].clone()
        )]),
        "scale" => json!([add("/spec/replicas", 7.into())]),
        _ => return MockResponse::Response(json!({})),
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn patches_are_applied_in_order_then_defaulted_and_pruned() {
    let fixture = Fixture::start(&[], responder).await;
    let client = fixture.client();
    let fields = json!({"seen": {"type": "boolean"}, "size": {"type": "integer", "default": 1}, "replicas": {"type": "integer"}});
    let schema =
        json!({"type": "object", "properties": {"spec": {"type": "object", "properties": fields}}});
    let scale =
        json!({"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"});
    let version = json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}, "subresources": {"scale": scale}});
    let spec = json!({"group": "example.com", "scope": "Cluster", "names": {"plural": "pins", "kind": "Pin"}, "versions": [version]});
    client
        .create_crd(&json!({"metadata": {"name": "pins.example.com"}, "spec": spec}))
        .await;
    let selector = json!({"matchLabels": {"hook": "order"}});
    let ordered = |path, policy| {
        fixture.hook(
            path,
            json!({"reinvocationPolicy": policy, "objectSelector": selector}),
        )
    };
    let pins = json!({"rules": [rule("example.com", "v1", "pins")]});
    let hooks = vec![
        ordered("first", "IfNeeded"),
        ordered("never", "Never"),
        ordered("last", "IfNeeded"),
        fixture.hook("sidecar", json!({"rules": [rule("", "v1", "pods")]})),
        fixture.selective("managers", json!({})),
        fixture.hook("extra", pins.clone()),
        fixture.hook("seen", pins),
        fixture.hook(
            "scale",
            json!({"rules": [rule("example.com", "v1", "pins/scale")]}),
        ),
    ];
    fixture.configure(MUTATING, hooks).await;
    fixture
        .configure(
            VALIDATING,
            vec![fixture.hook("check", json!({"objectSelector": selector}))],
        )
        .await;

    let object = json!({"metadata": {"generateName": "a-", "uid": "forged", "labels": {"hook": "order"}}, "data": {"own": "x"}});
    let created = client.post(CONFIG_MAPS, &object).await.ok();
    assert_eq!(
        created["data"],
        json!({"own": "x", "first": "x", "never": "x", "last": "x"})
    );
    assert_eq!(
        created["metadata"]["managedFields"][0]["fieldsV1"]["f:data"],
        json!({".": {}, "f:own": {}})
    );
    let calls = fixture.take();
    let paths: Vec<&str> = calls.iter().map(|(path, _)| &**path).collect();
    assert_eq!(paths, ["first", "never", "last", "first", "check"]);
    assert_eq!(
        [
            &calls[0].1["name"],
            &calls[0].1["object"]["metadata"]["uid"]
        ],
        [&Value::Null; 2]
    );
    assert_eq!(calls[4].1["name"], created["metadata"]["name"]);

    let path = format!(
        "{CONFIG_MAPS}/{}",
        created["metadata"]["name"].as_str().unwrap()
    );
    assert_eq!(
        client.delete(&path).await.message(),
        "Internal error occurred: admission webhook \"first.example.com\" attempted to modify the object, which is not supported for this operation"
    );

    let response = client.post(CONFIG_MAPS, &labelled("managers")).await;
    assert_eq!(
        response.json["metadata"]["managedFields"][0]["operation"],
        "Update"
    );
    assert_eq!(
        response.warnings(),
        [
            ".metadata.managedFields was in an invalid state after admission; this could be caused by an outdated mutating \
          admission controller; please fix your requests: operation must be `Apply` or `Update`"
        ]
    );

    // The built-in plugins run again, so that the new container gets the service account's token.
    let account = json!({"metadata": {"name": "default"}});
    client
        .post("/api/v1/namespaces/default/serviceaccounts", &account)
        .await
        .ok();
    let pod =
        json!({"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i"}]}});
    let pod = client
        .post("/api/v1/namespaces/default/pods", &pod)
        .await
        .ok();
    let (own, sidecar) = (&pod["spec"]["containers"][0], &pod["spec"]["containers"][1]);
    assert_eq!(
        (&sidecar["imagePullPolicy"], &sidecar["unknown"]),
        (&json!("IfNotPresent"), &Value::Null)
    );
    assert!(own["volumeMounts"].is_array() && sidecar["volumeMounts"] == own["volumeMounts"]);

    let pin = json!({"apiVersion": "example.com/v1", "kind": "Pin", "metadata": {"name": "p"}});
    let pin = client.post("/apis/example.com/v1/pins", &pin).await.ok();
    assert_eq!(pin["spec"], json!({"seen": true, "size": 1}));
    let path = "/apis/example.com/v1/pins/p";
    client
        .patch(
            &format!("{path}/scale"),
            "merge",
            &json!({"spec": {"replicas": 2}}),
        )
        .await
        .ok();
    assert_eq!(client.get(path).await.ok()["spec"]["replicas"], 7);
}
