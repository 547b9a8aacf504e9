//! The audit log and the audit webhook.

use std::sync::Arc;

use http::Method;
use parking_lot::Mutex;
use reqwest::RequestBuilder;
use serde_json::{Value, json};

use crate::support::{ApiServer, Environment, Mock, Response, until};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

const POLICY: &str = "
apiVersion: audit.k8s.io/v1
kind: Policy
omitManagedFields: true
rules:
- {level: None, users: ['system:apiserver']}
- {level: Metadata, resources: [{resources: [secrets, pods]}], omitStages: [RequestReceived]}
- {level: RequestResponse, resources: [{resources: [configmaps]}]}
";

async fn start(environment: &Arc<Environment>, flags: &[&str]) -> ApiServer {
    let policy = environment.write("policy.yaml", POLICY);
    let policy = format!("--audit-policy-file={policy}");
    let log = format!("--audit-log-path={}", environment.path("a/log").display());
    let flags = [flags, &[&policy, &log]].concat();
    environment.start(&flags).await.unwrap()
}

/// Sends a request, and returns its events once there are `count`.
async fn events(server: &ApiServer, request: RequestBuilder, count: usize) -> Vec<Value> {
    let id = uuid::Uuid::new_v4().to_string();
    let response = Response::of(request.header("audit-id", &id)).await;
    assert_eq!(response.header("audit-id"), id);
    let read = || -> Vec<Value> {
        let log = std::fs::read_to_string(server.environment.path("a/log")).unwrap();
        let events = log.lines().flat_map(serde_json::from_str::<Value>);
        events.filter(|event| event["auditID"] == *id).collect()
    };
    until("the events are logged", async || read().len() >= count).await;
    let events = read();
    assert_eq!(events.len(), count, "{events:#?}");
    events
}

fn stages(events: &[Value]) -> Vec<&str> {
    let stages = events.iter().map(|event| event["stage"].as_str());
    stages.flatten().collect()
}

#[tokio::test]
async fn the_log_records_each_stage_at_the_policys_level() {
    let server = start(&Environment::new(), &[]).await;
    let admin = &server.client;

    let map = json!({"kind": "ConfigMap", "apiVersion": "v1", "metadata": {"name": "a"}, "data": {"a": "b"}});
    let request = admin.request(Method::POST, MAPS).json(&map);
    let request = request
        .header("accept", "application/vnd.kubernetes.protobuf")
        .header("x-forwarded-for", "192.0.2.7, nonsense")
        .header("user-agent", "test");
    let mut created = events(&server, request, 2).await;
    let mut stored = admin.get(&format!("{MAPS}/a")).await.ok();
    let metadata = stored["metadata"].as_object_mut().unwrap();
    metadata.remove("managedFields").unwrap();
    let received = created[0]["stageTimestamp"].clone();
    assert_eq!(received.as_str().unwrap().len(), 27, "microseconds");
    let mut expected = json!({
        "kind": "Event", "apiVersion": "audit.k8s.io/v1", "level": "RequestResponse", "stage": "RequestReceived",
        "auditID": created[0]["auditID"], "requestURI": MAPS, "verb": "create",
        "user": {"username": "admin", "uid": "1", "groups": ["system:masters", "system:authenticated"]},
        "sourceIPs": ["192.0.2.7", "127.0.0.1"], "userAgent": "test",
        "objectRef": {"resource": "configmaps", "namespace": "default", "apiVersion": "v1"},
        "requestReceivedTimestamp": received, "stageTimestamp": received,
    });
    assert_eq!(created[0], expected);
    expected["stage"] = "ResponseComplete".into();
    expected["stageTimestamp"] = created[1]["stageTimestamp"].clone();
    expected["objectRef"]["name"] = "a".into();
    expected["responseStatus"] = json!({"metadata": {}, "code": 201});
    (expected["requestObject"], expected["responseObject"]) = (map, stored);
    expected["annotations"] =
        json!({"authorization.k8s.io/decision": "allow", "authorization.k8s.io/reason": ""});
    // Kubernetes adds these to a slow request.
    let annotations = created[1]["annotations"].as_object_mut().unwrap();
    annotations.retain(|key, _| !key.starts_with("apiserver.latency"));
    assert_eq!(created[1], expected);

    let request = admin.request(Method::PATCH, &format!("{MAPS}/a?fieldManager=m"));
    let request = request.header("content-type", "application/apply-patch+yaml");
    let applied = events(&server, request.body("apiVersion: v1\nkind: ConfigMap"), 2).await;
    let patch = json!({"apiVersion": "v1", "kind": "ConfigMap"});
    assert_eq!(applied[1]["requestObject"], patch);

    let watch = admin.request(Method::GET, &format!("{MAPS}?watch=1&timeoutSeconds=1"));
    let watched = events(&server, watch, 3).await;
    let all = ["RequestReceived", "ResponseStarted", "ResponseComplete"];
    assert_eq!(stages(&watched), all);
    assert_eq!(watched[2]["responseStatus"]["code"], 200);

    let secrets = "/api/v1/namespaces/default/secrets";
    let secret = json!({"metadata": {"name": "s"}, "stringData": {"a": "b"}});
    let hidden = events(
        &server,
        admin.request(Method::POST, secrets).json(&secret),
        1,
    )
    .await;
    assert_eq!(hidden[0]["objectRef"]["name"], "s");
    assert!(hidden[0]["requestObject"].is_null() && hidden[0]["responseObject"].is_null());
    let request = admin.request(Method::DELETE, &format!("{secrets}/s"));
    let deleted = events(&server, request, 1).await;
    assert_eq!(deleted[0]["responseStatus"]["status"], "Success");

    let request = admin.request(Method::GET, secrets);
    let denied = events(&server, request.header("impersonate-user", "bob"), 1).await;
    let bob = json!({"username": "bob", "groups": ["system:authenticated"]});
    assert_eq!(denied[0]["impersonatedUser"], bob);
    assert_eq!(denied[0]["user"]["username"], "admin");
    assert_eq!(denied[0]["responseStatus"]["reason"], "Forbidden");
    let decision = &denied[0]["annotations"]["authorization.k8s.io/decision"];
    assert_eq!(decision, "forbid");

    let request = admin.with_token("wrong").request(Method::GET, MAPS);
    let failed = events(&server, request, 1).await;
    assert_eq!(stages(&failed), ["ResponseStarted"]);
    assert_eq!(failed[0]["user"], json!({}));
    assert_eq!(failed[0]["responseStatus"]["code"], 401);

    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    let account = json!({"metadata": {"name": "default"}});
    events(
        &server,
        admin.request(Method::POST, accounts).json(&account),
        0,
    )
    .await;
    let pod =
        json!({"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i"}]}});
    let request = admin.request(Method::POST, "/api/v1/namespaces/default/pods");
    let admitted = events(&server, request.json(&pod), 1).await;
    let policy = &admitted[0]["annotations"]["pod-security.kubernetes.io/enforce-policy"];
    assert_eq!(policy, "privileged:latest");
}

#[tokio::test]
async fn a_strict_webhook_gets_truncated_events_and_can_fail_a_request() {
    let received: Arc<Mutex<Vec<Value>>> = Arc::default();
    let seen = received.clone();
    let webhook = Mock::start(&[], move |request| {
        let list: Value = serde_json::from_slice(request.body()).unwrap();
        assert_eq!(list["kind"], "EventList");
        let items = list["items"].as_array().unwrap();
        let is_rejected = items.iter().any(|event| event["auditID"] == "rejected");
        seen.lock().extend_from_slice(items);
        let code = if is_rejected { 400 } else { 200 };
        std::future::ready(apiserver::response::bytes(code, "application/json", "{}"))
    })
    .await;
    let cluster =
        json!({"server": webhook.url("/"), "certificate-authority-data": webhook.ca_bundle()});
    let kubeconfig = json!({
        "clusters": [{"name": "a", "cluster": cluster}],
        "contexts": [{"name": "a", "context": {"cluster": "a"}}],
        "current-context": "a",
    });
    let environment = Environment::new();
    let kubeconfig = environment.write("webhook.json", kubeconfig.to_string());
    let flags = [
        &format!("--audit-webhook-config-file={kubeconfig}"),
        "--audit-webhook-mode=blocking-strict",
        "--audit-webhook-initial-backoff=1ms",
        "--audit-webhook-truncate-enabled",
        "--audit-webhook-truncate-max-event-size=2000",
        "--audit-log-mode=batch",
        "--audit-log-format=legacy",
        "--authorization-mode=AlwaysAllow",
    ];
    let server = start(&environment, &flags).await;
    let create = async |name: &str| {
        let map = json!({"metadata": {"name": name}, "data": {"a": "b".repeat(2000)}});
        let request = server.client.request(Method::POST, MAPS).json(&map);
        Response::of(request.header("audit-id", name)).await.code
    };

    assert_eq!(create("rejected").await, 500);
    let path = format!("{MAPS}/rejected");
    assert_eq!(server.client.get(&path).await.code, 404);

    assert_eq!(create("large").await, 201);
    let complete = || {
        let mut events = received.lock().clone().into_iter();
        events.find(|it| it["auditID"] == "large" && it["stage"] == "ResponseComplete")
    };
    until("the webhook has the event", async || complete().is_some()).await;
    let event = complete().unwrap();
    assert_eq!(event["annotations"]["audit.k8s.io/truncated"], "true");
    assert!(event["requestObject"].is_null());

    let line = format!(
        r#" AUDIT: id="large" stage="ResponseComplete" ip="127.0.0.1" method="create" user="admin" groups="\"system:masters\",\"system:authenticated\"" as="<self>" asgroups="<lookup>" user-agent="" namespace="default" uri="{MAPS}" response="201""#
    );
    let log = || std::fs::read_to_string(environment.path("a/log")).unwrap();
    until("the log has the line", async || log().contains(&line)).await;
}
