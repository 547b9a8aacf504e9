//! Pods that are created as copies. A debug build compares each with the result of the ordinary steps.

use http::Method;
use serde_json::{Value, json};

use super::sections::counter;
use crate::support::{Client, Response, is_real, until};

pub(super) async fn each_has_its_own_identity(client: &Client) {
    let namespace = Namespace::with_prototype(client, "identity").await;
    let mut pods = Vec::new();
    for body in [pod(), pod(), named("a"), named(&"b".repeat(63))] {
        let created = namespace.create(&body).await.ok();
        let name = created["metadata"]["name"].as_str().unwrap();
        assert_eq!(
            client
                .get(&format!("{}/pods/{name}", namespace.path))
                .await
                .ok(),
            created
        );
        pods.push(created);
    }
    for pair in pods.chunks(2) {
        for field in ["/metadata/name", "/metadata/uid", "/spec/volumes/0/name"] {
            assert_ne!(pair[0].pointer(field), pair[1].pointer(field), "{field}");
        }
        let spec = &pair[1]["spec"];
        assert_eq!(
            spec["containers"][0]["volumeMounts"][0]["name"],
            spec["volumes"][0]["name"]
        );
    }
    let before = copies(client).await;
    let mut number = 0;
    until("a pod with a name is copied", async || {
        number += 1;
        namespace.create(&named(&format!("n{number}"))).await.ok();
        is_real() || copies(client).await > before
    })
    .await;
}

pub(super) async fn the_request_still_decides(client: &Client) {
    let namespace = Namespace::with_prototype(client, "request").await;
    namespace.create(&named("a")).await.ok();
    assert_eq!(namespace.create(&named("a")).await.code, 409);
    assert_eq!(namespace.create(&named("A")).await.code, 422);
    assert_eq!(namespace.create(&named("a.b")).await.warnings().len(), 1);

    let pods = format!("{}/pods", namespace.path);
    client
        .post(&format!("{pods}?dryRun=All"), &named("dry"))
        .await
        .ok();
    assert_eq!(client.get(&format!("{pods}/dry")).await.code, 404);
    let managed = client
        .post(&format!("{pods}?fieldManager=m"), &pod())
        .await
        .ok();
    assert_eq!(managed["metadata"]["managedFields"][0]["manager"], "m");
    let as_node = client
        .request(Method::POST, &pods)
        .header("impersonate-user", "system:node:n")
        .header("impersonate-group", "system:nodes")
        .body(pod().to_string());
    assert_eq!(Response::of(as_node).await.code, 403);
}

pub(super) async fn some_pods_have_none(client: &Client) {
    let namespace = Namespace::with_prototype(client, "none").await;
    let before = copies(client).await;
    let claim =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}});
    for (field, value) in [
        ("nodeName", json!("n")),
        ("schedulingGates", json!([{"name": "g"}])),
        ("volumes", json!([{"name": "kube-api-access-own"}])),
        (
            "volumes",
            json!([{"name": "v", "ephemeral": {"volumeClaimTemplate": {"spec": claim}}}]),
        ),
        ("unknown", json!(1)),
    ] {
        let mut body = pod();
        body["spec"][field] = value;
        let escaped = body.to_string().replace('e', "\\u0065");
        for text in [body.to_string(), body.to_string(), escaped.clone(), escaped] {
            let request = client.request(Method::POST, &format!("{}/pods", namespace.path));
            Response::of(request.body(text)).await.ok();
        }
    }
    assert_eq!(copies(client).await, before);
}

pub(super) async fn new_rules_apply(client: &Client) {
    let namespace = Namespace::with_prototype(client, "limits").await;
    let limits = json!([{"type": "Container", "default": {"cpu": "2"}}]);
    namespace
        .add("limitranges", json!({"spec": {"limits": limits}}))
        .await;
    until("the default applies", async || {
        let created = namespace.create(&pod()).await.ok();
        created["spec"]["containers"][0]["resources"]["limits"]["cpu"] == "2"
    })
    .await;

    let namespace = Namespace::with_prototype(client, "security").await;
    let mut labeled = client.get(&namespace.path).await.ok();
    labeled["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] = "restricted".into();
    client.put(&namespace.path, &labeled).await.ok();
    namespace.expect_refusal("violates PodSecurity").await;

    let namespace = Namespace::with_prototype(client, "account").await;
    client
        .delete(&format!("{}/serviceaccounts/default", namespace.path))
        .await
        .ok();
    namespace.expect_refusal("service account").await;

    let namespace = Namespace::with_prototype(client, "quota").await;
    let none = json!({"pods": "0"});
    let mut quota = namespace
        .add("resourcequotas", json!({"spec": {"hard": none}}))
        .await;
    quota["status"] = json!({"hard": none, "used": none});
    client
        .put(
            &format!("{}/resourcequotas/default/status", namespace.path),
            &quota,
        )
        .await
        .ok();
    namespace.expect_refusal("exceeded quota").await;

    let namespace = Namespace::with_prototype(client, "policy").await;
    let rule = json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]});
    let policy = json!({"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "false"}]});
    let binding = json!({"policyName": "p", "validationActions": ["Deny"]});
    for (suffix, spec) in [("policies", policy), ("policybindings", binding)] {
        let path = format!("/apis/admissionregistration.k8s.io/v1/validatingadmission{suffix}");
        client
            .post(&path, &json!({"metadata": {"name": "p"}, "spec": spec}))
            .await
            .ok();
    }
    namespace.expect_refusal("denied request").await;
}

struct Namespace<'a> {
    client: &'a Client,
    path: String,
}

impl<'a> Namespace<'a> {
    /// A new namespace in which a [`pod`] has been copied.
    async fn with_prototype(client: &'a Client, name: &str) -> Self {
        client
            .post("/api/v1/namespaces", &json!({"metadata": {"name": name}}))
            .await
            .ok();
        let path = format!("/api/v1/namespaces/{name}");
        let namespace = Self { client, path };
        namespace.add("serviceaccounts", json!({})).await;
        let before = copies(client).await;
        until("a pod is copied", async || {
            namespace.create(&pod()).await.ok();
            is_real() || copies(client).await > before
        })
        .await;
        namespace
    }

    /// Creates an object named `default`.
    async fn add(&self, resource: &str, mut object: Value) -> Value {
        object["metadata"]["name"] = "default".into();
        self.client
            .post(&format!("{}/{resource}", self.path), &object)
            .await
            .ok()
    }

    async fn create(&self, pod: &Value) -> Response {
        self.client.post(&format!("{}/pods", self.path), pod).await
    }

    async fn expect_refusal(&self, message: &str) {
        until(message, async || {
            self.create(&pod()).await.text.contains(message)
        })
        .await;
    }
}

fn pod() -> Value {
    json!({
        "metadata": {"generateName": "p-", "labels": {"a": "b"}, "annotations": {"c": "d"}},
        "spec": {"containers": [{"name": "c", "image": "i"}], "initContainers": [{"name": "i", "image": "i"}]},
    })
}

fn named(name: &str) -> Value {
    let mut pod = pod();
    pod["metadata"]["name"] = name.into();
    pod
}

async fn copies(client: &Client) -> u32 {
    counter(client, "pintle_apiserver_replica_creates_total ").await
}
