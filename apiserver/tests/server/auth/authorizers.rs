//! The webhook, ABAC and Node authorizers, and `--authorization-config`.

use std::sync::Arc;

use http::Method;
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::{ACCESS_REVIEWS, RBAC, SELF_REVIEWS, assert_contains, kubeconfig, replace};
use crate::support::{Environment, Mock, Response, until};

type Log = Arc<Mutex<Vec<Value>>>;

/// A webhook that logs the reviews, and decides by the verb and the name. It hangs on the name `hang`.
async fn webhook(decide: fn(&str, &str) -> Value) -> (Mock, Log) {
    let log = Log::default();
    let seen = log.clone();
    let mock = Mock::start(&[], move |request| {
        let mut review: Value = serde_json::from_slice(request.body()).unwrap();
        seen.lock().push(review.clone());
        async move {
            let attributes = review["spec"]["resourceAttributes"].clone();
            let [verb, name] =
                ["verb", "name"].map(|key| attributes[key].as_str().unwrap_or_default());
            if name == "hang" {
                std::future::pending::<()>().await;
            }
            review["status"] = decide(verb, name);
            apiserver::response::bytes(200, "application/json", review.to_string())
        }
    })
    .await;
    (mock, log)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_webhook_is_consulted_by_every_check() {
    let (mock, log) = webhook(|verb, name| match (verb, name) {
        (_, "garbage") => json!("garbage"),
        (_, "secret") => json!({"denied": true, "reason": "classified"}),
        ("list" | "update", _)
        | ("create", "" | "yes")
        | ("bind", "view")
        | ("impersonate", "bob") => json!({"allowed": true}),
        _ => json!({"reason": "unsure"}),
    })
    .await;
    let environment = Environment::new();
    let flag = format!(
        "--authorization-webhook-config-file={}",
        kubeconfig(&environment, &mock)
    );
    let server = environment
        .start(&[&flag, "--authorization-mode=RBAC,Webhook"])
        .await
        .unwrap();
    let (admin, alice) = (&server.client, server.client.with_token("alice"));
    let pods = "/api/v1/namespaces/default/pods";

    for _ in 0..2 {
        alice
            .get(&format!(
                "{pods}?labelSelector=app&fieldSelector=spec.nodeName!=n"
            ))
            .await
            .ok();
    }
    let sent = log.lock().clone();
    assert_eq!(
        (sent.len(), &sent[0]["apiVersion"]),
        (1, &json!("authorization.k8s.io/v1beta1"))
    );
    let attributes = json!({
        "namespace": "default", "verb": "list", "version": "v1", "resource": "pods",
        "fieldSelector": {"requirements": [{"key": "spec.nodeName", "operator": "NotIn", "values": ["n"]}]},
        "labelSelector": {"requirements": [{"key": "app", "operator": "Exists"}]},
    });
    let groups = ["developers", "system:authenticated"];
    assert_eq!(
        sent[0]["spec"],
        json!({"user": "alice", "uid": "2", "group": groups, "resourceAttributes": attributes})
    );
    for (name, code, end) in [
        ("secret", 403, "\"default\": classified"),
        ("other", 403, "default: unsure"),
        ("garbage", 500, ""),
    ] {
        let response = alice.get(&format!("{pods}/{name}")).await;
        assert!(
            response.code == code && response.message().ends_with(end),
            "{response:?}"
        );
    }

    let review = async |name: &str| {
        let spec = json!({"user": "bob", "resourceAttributes": {"verb": "get", "resource": "pods", "name": name}});
        admin
            .post(ACCESS_REVIEWS, &json!({"spec": spec}))
            .await
            .ok()["status"]
            .take()
    };
    assert_eq!(
        review("secret").await,
        json!({"allowed": false, "denied": true, "reason": "classified"})
    );
    assert!(review("garbage").await["evaluationError"].is_string());
    let rules = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews";
    let rules = alice
        .post(rules, &json!({"spec": {"namespace": "default"}}))
        .await
        .ok();
    assert_eq!(rules["status"]["incomplete"], true);
    assert_contains(
        &rules["status"]["evaluationError"],
        "webhook authorizer does not support user rule resolution",
    );

    for (name, code) in [("bob", 201), ("eve", 403)] {
        let request = alice
            .request(Method::POST, SELF_REVIEWS)
            .header("impersonate-user", name);
        assert_eq!(Response::of(request.json(&json!({}))).await.code, code);
    }
    for (role, code) in [("view", 201), ("cluster-admin", 403)] {
        let binding =
            json!({"metadata": {"name": role}, "roleRef": {"kind": "ClusterRole", "name": role}});
        assert_eq!(
            alice
                .post(&format!("{RBAC}/namespaces/default/rolebindings"), &binding)
                .await
                .code,
            code
        );
    }
    for (name, code) in [("yes", 201), ("no", 403)] {
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/default/leases/{name}");
        assert_eq!(
            alice
                .put(&path, &json!({"metadata": {"name": name}}))
                .await
                .code,
            code
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_has_conditions_and_failure_policies_and_is_reloaded() {
    let (mock, log) = webhook(|_, _| json!({"denied": true})).await;
    let environment = Environment::new();
    let write = |policy: &str| {
        let conditions = [
            "has(request.resourceAttributes)",
            "request.resourceAttributes.resource == 'secrets'",
        ];
        let webhook = json!({
            "timeout": "300ms", "failurePolicy": policy, "subjectAccessReviewVersion": "v1",
            "connectionInfo": {"type": "KubeConfigFile", "kubeConfigFile": kubeconfig(&environment, &mock)},
            "matchConditionSubjectAccessReviewVersion": "v1",
            "matchConditions": conditions.map(|expression| json!({"expression": expression})),
        });
        let file = json!({
            "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthorizationConfiguration",
            "authorizers": [{"type": "Webhook", "name": "guard", "webhook": webhook}, {"type": "ABAC", "name": "abac"}],
        });
        replace(&environment, "authorization.json", &file)
    };
    let policies = [
        json!({"group": "developers", "namespace": "default", "resource": "*", "readonly": true}),
        json!({"user": "*", "nonResourcePath": "/ver*"}),
    ];
    let policies = policies.map(|spec| json!({"apiVersion": "abac.authorization.kubernetes.io/v1beta1", "kind": "Policy", "spec": spec}).to_string());
    let flags = [
        "authorization-mode",
        &format!("--authorization-config={}", write("Deny")),
        &format!(
            "--authorization-policy-file={}",
            environment.write("abac.jsonl", policies.join("\n"))
        ),
    ];
    let server = environment.start(&flags).await.unwrap();
    let [alice, bob] = ["alice", "bob"].map(|token| server.client.with_token(token));
    let (maps, secrets) = (
        "/api/v1/namespaces/default/configmaps",
        "/api/v1/namespaces/default/secrets",
    );

    assert_eq!(alice.get(maps).await.code, 200);
    assert_eq!(alice.delete(maps).await.code, 403);
    assert_eq!(alice.get("/api/v1/configmaps").await.code, 403);
    assert!(
        bob.get(maps)
            .await
            .message()
            .ends_with("abac: No policy matched.")
    );
    assert_eq!(bob.get("/version").await.code, 200);
    assert_eq!(bob.anonymous().get("/version").await.code, 403);
    assert_eq!(log.lock().len(), 0);

    until("the webhook denies", async || {
        alice.get(secrets).await.code == 403
    })
    .await;
    assert_eq!(log.lock()[0]["spec"]["groups"][0], "developers");
    let hang = format!("{secrets}/hang");
    assert_eq!(alice.get(&hang).await.code, 500);
    write("NoOpinion");
    until("the file is reloaded", async || {
        alice.get(&hang).await.code == 404
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_may_read_the_secrets_of_a_pod_as_soon_as_it_can_see_the_pod() {
    // This is Pintle's own guarantee, so it is not compared with Kubernetes.
    let flags = [
        "--authorization-mode=Node,RBAC",
        "--disable-admission-plugins=ServiceAccount",
    ];
    let server = Environment::new().start_pintle(&flags).await.unwrap();
    let (admin, namespace) = (&server.client, "/api/v1/namespaces/default");
    let get_as = async |node: &str, secret: &str| {
        let request = admin.request(Method::GET, &format!("{namespace}/secrets/{secret}"));
        let request = request.header("impersonate-user", format!("system:node:{node}"));
        let request = request.header("impersonate-group", "system:nodes");
        Response::of(request).await.code
    };
    let pods = format!("{namespace}/pods");
    // Large pods keep the authorizer busy.
    let env: Vec<_> = (0..2000)
        .map(|it| json!({"name": format!("v{it}")}))
        .collect();
    let check = async |number: u32| {
        let name = format!("p{number}");
        let pod = json!({
            "metadata": {"name": name},
            "spec": {
                "nodeName": "n",
                "imagePullSecrets": [{"name": name}],
                "containers": [{"name": "main", "image": "app", "env": env}],
            },
        });
        admin.post(&pods, &pod).await.ok();
        admin.get(&format!("{pods}/{name}")).await.ok();
        assert_eq!(get_as("n", &name).await, 404);
        assert_eq!(get_as("other", &name).await, 403);
    };
    for number in 0..5 {
        tokio::join!(check(2 * number), check(2 * number + 1));
    }
}
