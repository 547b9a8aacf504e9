//! Requests see the current objects while the watch that carries ConfigMaps is stalled.

use http::Method;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use crate::crd_changes::{CRD, KILNS, crd, kiln};
use crate::support::{ApiServer, Client, Environment, until};

/// A connection stalls when etcd sends this on it.
const MARKER: &str = "stall-this-connection";
const NAMESPACE: &str = "/api/v1/namespaces/late";

/// Relays a connection to etcd, and holds the marker back until `resume`.
async fn relay(
    mut near: TcpStream,
    etcd: String,
    resume: CancellationToken,
) -> std::io::Result<()> {
    let mut far = TcpStream::connect(etcd).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let (mut requests, mut to_server) = near.split();
    let (mut responses, mut to_etcd) = far.split();
    let responding = async {
        let mut buffer = vec![0; 64 << 10];
        while let length @ 1.. = responses.read(&mut buffer).await? {
            if memchr::memmem::find(&buffer[..length], MARKER.as_bytes()).is_some() {
                resume.cancelled().await;
            }
            to_server.write_all(&buffer[..length]).await?;
        }
        Ok(())
    };
    tokio::select! {
        sent = tokio::io::copy(&mut requests, &mut to_etcd) => sent.map(drop),
        responded = responding => responded,
    }
}

/// A server with a stalled watch, and a namespace that was created after the stall.
async fn stalled() -> (ApiServer, tokio_util::sync::DropGuard) {
    stalled_after(async |_| {}).await
}

async fn stalled_after(
    prepare: impl AsyncFnOnce(&Client),
) -> (ApiServer, tokio_util::sync::DropGuard) {
    let environment = Environment::new();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let flag = format!("--etcd-servers=http://{}", listener.local_addr().unwrap());
    let etcd = environment.etcd.client_url().replace("http://", "");
    let resume = CancellationToken::new();
    let stall = resume.clone().drop_guard();
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            tokio::spawn(relay(near, etcd.clone(), resume.clone()));
        }
    });
    let server = environment.start(&[&flag]).await.unwrap();
    let client = &server.client;
    prepare(client).await;
    let marked = json!({"metadata": {"name": "a"}, "data": {"a": MARKER.repeat(2)}});
    // In Kubernetes, the response to this write would share the stalled connection.
    let other = environment
        .start_pintle(&[
            "--authorization-mode=AlwaysAllow",
            "--endpoint-reconciler-type=none",
        ])
        .await
        .unwrap();
    other
        .client
        .post("/api/v1/namespaces/default/configmaps", &marked)
        .await
        .ok();
    client.post("/api/v1/namespaces", &named("late")).await.ok();
    client.get(NAMESPACE).await.ok();
    (server, stall)
}

fn named(name: &str) -> Value {
    json!({"metadata": {"name": name}})
}

async fn create(client: &Client, resource: &str, object: &Value) -> Value {
    client
        .post(&format!("{NAMESPACE}/{resource}"), object)
        .await
        .ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_go_to_the_store_and_watches_continue_from_there() {
    let (server, stall) = stalled().await;
    let client = &server.client;
    let secrets = format!("{NAMESPACE}/secrets");
    let first = create(client, "secrets", &named("a")).await;
    create(client, "secrets", &named("ab")).await;
    assert_eq!(client.get(&format!("{secrets}/a")).await.ok(), first);
    let list = async |query: &str| client.get(&format!("{secrets}?{query}")).await.ok();
    let names = |list: &Value| -> Vec<Value> {
        let items = list["items"].as_array().unwrap().iter();
        items.map(|it| it["metadata"]["name"].clone()).collect()
    };
    assert_eq!(names(&list("fieldSelector=metadata.name=a").await), ["a"]);
    let page = list("limit=1").await;
    let token = page["metadata"]["continue"].as_str().unwrap();
    assert_eq!(names(&list(&format!("continue={token}")).await), ["ab"]);
    let version = page["metadata"]["resourceVersion"].as_str().unwrap();
    assert_eq!(
        names(&list(&format!("resourceVersion={version}")).await),
        ["a", "ab"]
    );
    client.get("/readyz").await.ok();

    let watch = client.request(Method::GET, &format!("{secrets}?watch=true"));
    let mut watch = watch.timeout(harness::DEADLINE).send().await.unwrap();
    client.delete(&format!("{secrets}/a")).await.ok();
    assert_eq!(client.get(&format!("{secrets}/a")).await.code, 404);
    drop(stall);
    let mut events = String::new();
    while !events.contains("DELETED") {
        events += str::from_utf8(&watch.chunk().await.unwrap().unwrap()).unwrap();
    }
    assert_eq!(events.matches("ADDED").count(), 2, "{events}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_pod_gets_its_limits_its_token_and_its_budget() {
    let (server, _stall) = stalled().await;
    let client = &server.client;
    create(client, "serviceaccounts", &named("default")).await;
    let mut range = named("a");
    range["spec"] = json!({"limits": [{"type": "Container", "default": {"cpu": "2"}}]});
    create(client, "limitranges", &range).await;
    let mut pod = named("a");
    pod["spec"] = json!({"containers": [{"name": "a", "image": "a"}]});
    let pod = create(client, "pods", &pod).await;
    assert_eq!(
        pod["spec"]["containers"][0]["resources"]["limits"]["cpu"],
        "2"
    );
    let path = format!("{NAMESPACE}/pods/a");
    assert_eq!(client.get(&format!("{path}/log")).await.code, 204);

    let bound =
        json!({"spec": {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "a"}}});
    let issued = create(client, "serviceaccounts/default/token", &bound).await;
    let as_pod = client.with_token(issued["status"]["token"].as_str().unwrap());
    as_pod.get("/api").await.ok();

    let running = json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}});
    client
        .patch(&format!("{path}/status"), "merge", &running)
        .await
        .ok();
    let budgets = "/apis/policy/v1/namespaces/late/poddisruptionbudgets";
    let mut budget = named("a");
    budget["spec"] = json!({"minAvailable": 1, "selector": {}});
    client.post(budgets, &budget).await.ok();
    let eviction =
        json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "a"}});
    assert_eq!(
        client
            .post(&format!("{path}/eviction"), &eviction)
            .await
            .code,
        429
    );
    client.delete(&format!("{budgets}/a")).await.ok();
    create(client, "pods/a/eviction", &eviction).await;

    until("the deleted pod's token is refused", async || {
        as_pod.get("/api").await.code == 401
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_access_follows_the_current_label() {
    let (server, _stall) = stalled().await;
    let client = &server.client;
    let claims = "/apis/resource.k8s.io/v1/namespaces/late/resourceclaims";
    let request = json!({"name": "r", "exactly": {"deviceClassName": "c", "adminAccess": true}});
    for (value, code) in [("true", 201), ("false", 422)] {
        let label = json!({"metadata": {"labels": {"resource.kubernetes.io/admin-access": value}}});
        client.patch(NAMESPACE, "merge", &label).await.ok();
        let mut claim = named(value);
        claim["spec"] = json!({"devices": {"requests": [request]}});
        assert_eq!(client.post(claims, &claim).await.code, code);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_binding_gives_no_access_to_the_store() {
    let bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
    let mut binding = named("bob");
    binding["roleRef"] = json!({"kind": "ClusterRole", "name": "cluster-admin"});
    binding["subjects"] = json!([{"kind": "User", "name": "bob"}]);
    let (server, _stall) = stalled_after(async |client| {
        client.post(bindings, &binding).await.ok();
        let bob = client.with_token("bob");
        until("bob may read", async || bob.get(bindings).await.code == 200).await;
    })
    .await;
    let bob = server.client.with_token("bob");
    bob.get(NAMESPACE).await.ok();
    server.client.delete(&format!("{bindings}/bob")).await.ok();
    until("bob is refused", async || {
        bob.get(NAMESPACE).await.code != 200
    })
    .await;
    for path in ["secrets", "secrets?watch=true", "pods/a/log", "pods/a/exec"] {
        let code = bob.get(&format!("{NAMESPACE}/{path}")).await.code;
        assert!(matches!(code, 403 | 503), "{path}: {code}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outdated_schema_prunes_no_newer_object() {
    let (server, _stall) =
        stalled_after(async |client| client.create_crd(&crd(&json!({}))).await).await;
    let with_fuel = crd(&json!({"fuel": {"type": "string"}}));
    server.client.patch(CRD, "merge", &with_fuel).await.ok();
    let other = server.environment.start(&[]).await.unwrap();
    other
        .client
        .post(KILNS, &kiln(&json!({"name": "a"})))
        .await
        .ok();
    let path = format!("{KILNS}/a");
    let label = json!({"metadata": {"labels": {"site": "north"}}});
    for response in [
        server.client.get(&path).await,
        server.client.get(KILNS).await,
        server.client.patch(&path, "merge", &label).await,
    ] {
        let is_retried = response.code == 503 && response.header("retry-after") == "1";
        assert!(is_retried || response.text.contains("wood"), "{response:?}");
    }
    assert_eq!(other.client.get(&path).await.ok()["fuel"], "wood");
}
