//! Requests see the current objects while the watch that carries ConfigMaps is stalled.

use http::Method;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::crd_changes::{CRD, KILNS, crd, kiln};
use crate::support::{ApiServer, Client, Environment, Response, is_real, until};
use crate::writes::sections;

/// A connection stalls when etcd sends this on it.
const MARKER: &str = "stall-this-connection";
const NAMESPACE: &str = "/api/v1/namespaces/late";
const BINDINGS: &str = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// Markers are held back until this is dropped or set to false.
type Stall = watch::Sender<bool>;

/// Relays a connection to etcd, and holds the marker back while `is_stalled`.
async fn relay(
    mut near: TcpStream,
    etcd: String,
    mut is_stalled: watch::Receiver<bool>,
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
                drop(is_stalled.wait_for(|it| !it).await);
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
async fn stalled() -> (ApiServer, Stall) {
    stalled_after(async |_| {}).await
}

async fn stalled_after(prepare: impl AsyncFnOnce(&Client)) -> (ApiServer, Stall) {
    let (server, stall) = stalled_unnoticed(prepare).await;
    let client = &server.client;
    client.post("/api/v1/namespaces", &named("late")).await.ok();
    client.get(NAMESPACE).await.ok();
    (server, stall)
}

/// Returns the flag for a stalled relay to etcd.
async fn start_relay(environment: &Environment) -> (String, Stall) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let flag = format!("--etcd-servers=http://{}", listener.local_addr().unwrap());
    let etcd = environment.etcd.client_url().replace("http://", "");
    let (stall, is_stalled) = watch::channel(true);
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            tokio::spawn(relay(near, etcd.clone(), is_stalled.clone()));
        }
    });
    (flag, stall)
}

/// No read has yet shown this server that its cache lags.
async fn stalled_unnoticed(prepare: impl AsyncFnOnce(&Client)) -> (ApiServer, Stall) {
    let environment = Environment::new();
    let (flag, stall) = start_relay(&environment).await;
    let server = environment
        .start(&[&flag, "--enable-bootstrap-token-auth=true"])
        .await
        .unwrap();
    let client = &server.client;
    prepare(client).await;
    // In Kubernetes, the response to this write would share the stalled connection.
    let other = environment
        .start_pintle(&[
            "--authorization-mode=AlwaysAllow",
            "--endpoint-reconciler-type=none",
        ])
        .await
        .unwrap();
    other.client.post(CONFIG_MAPS, &marked("a")).await.ok();
    (server, stall)
}

fn marked(name: &str) -> Value {
    json!({"metadata": {"name": name}, "data": {"a": MARKER.repeat(2)}})
}

async fn make_bob_admin(client: &Client) {
    let mut binding = named("bob");
    binding["roleRef"] = json!({"kind": "ClusterRole", "name": "cluster-admin"});
    binding["subjects"] = json!([{"kind": "User", "name": "bob"}]);
    client.post(BINDINGS, &binding).await.ok();
    let bob = client.with_token("bob");
    until("bob may read", async || bob.get(BINDINGS).await.code == 200).await;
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

mod long {
    use super::*;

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
        let request =
            json!({"name": "r", "exactly": {"deviceClassName": "c", "adminAccess": true}});
        for (value, code) in [("true", 201), ("false", 422)] {
            let label =
                json!({"metadata": {"labels": {"resource.kubernetes.io/admin-access": value}}});
            client.patch(NAMESPACE, "merge", &label).await.ok();
            let mut claim = named(value);
            claim["spec"] = json!({"devices": {"requests": [request]}});
            assert_eq!(client.post(claims, &claim).await.code, code);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_deleted_binding_gives_no_access_to_the_store() {
        let (server, _stall) = stalled_after(make_bob_admin).await;
        let bob = server.client.with_token("bob");
        bob.get(NAMESPACE).await.ok();
        server.client.delete(&format!("{BINDINGS}/bob")).await.ok();
        until("bob is refused", async || {
            bob.get(NAMESPACE).await.code != 200
        })
        .await;
        for path in ["secrets", "secrets?watch=true", "pods/a/log", "pods/a/exec"] {
            let code = bob.get(&format!("{NAMESPACE}/{path}")).await.code;
            assert!(matches!(code, 403 | 503), "{path}: {code}");
        }
        let as_superuser = bob
            .request(Method::GET, NAMESPACE)
            .header("impersonate-user", "root")
            .header("impersonate-group", "system:masters");
        let code = Response::of(as_superuser).await.code;
        assert!(matches!(code, 403 | 503), "as a superuser: {code}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_lease_is_renewed_behind_an_unrelated_change_of_rbac() {
        let (server, _stall) = stalled_after(make_bob_admin).await;
        let unrelated = format!("{BINDINGS}/system:basic-user");
        server.client.delete(&unrelated).await.ok();
        let leases = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
        server.client.post(leases, &named("a")).await.ok();
        let bob = server.client.with_token("bob");
        until("the change is noticed", async || {
            is_real() || bob.get(NAMESPACE).await.code == 503
        })
        .await;
        let path = format!("{leases}/a");
        let mut lease = bob.get(&path).await.ok();
        lease["spec"]["holderIdentity"] = "bob".into();
        assert_eq!(bob.put(&path, &lease).await.ok()["spec"], lease["spec"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn writes_notice_that_a_lag_has_returned() {
        let (server, stall) = stalled_after(make_bob_admin).await;
        let other = server.environment.start_pintle(&[]).await.unwrap();
        other.client.post(CONFIG_MAPS, &named("last")).await.ok();
        stall.send_replace(false);
        let cached = format!("{CONFIG_MAPS}/last?resourceVersion=0");
        until("the cache has caught up", async || {
            server.client.get(&cached).await.code == 200
        })
        .await;

        stall.send_replace(true);
        other.client.post(CONFIG_MAPS, &marked("b")).await.ok();
        other.client.delete(&format!("{BINDINGS}/bob")).await.ok();
        let bob = server.client.with_token("bob");
        let code = bob
            .post(&format!("{NAMESPACE}/secrets"), &named("a"))
            .await
            .code;
        assert!(matches!(code, 403 | 503), "{code}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_token_ends_with_its_secret_for_requests_and_reviews() {
        let (server, _stall) = stalled().await;
        let client = &server.client;
        let secrets = "/api/v1/namespaces/kube-system/secrets";
        let is_accepted = async |id: &str| {
            let token = format!("{id}.0123456789abcdef");
            if id == "direct" {
                return client.with_token(&token).get("/api").await.code != 401;
            }
            let review = json!({"spec": {"token": token}});
            let reviewed = client
                .post("/apis/authentication.k8s.io/v1/tokenreviews", &review)
                .await;
            reviewed.ok()["status"]["authenticated"] == true
        };
        for id in ["direct", "review"] {
            let name = format!("bootstrap-token-{id}");
            let mut secret = named(&name);
            secret["type"] = "bootstrap.kubernetes.io/token".into();
            secret["stringData"] = json!({
                "token-id": id, "token-secret": "0123456789abcdef", "usage-bootstrap-authentication": "true",
            });
            client.post(secrets, &secret).await.ok();
            until("the token is accepted", async || is_accepted(id).await).await;
            client.delete(&format!("{secrets}/{name}")).await.ok();
            until("the token is refused", async || !is_accepted(id).await).await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_unsigned_token_reads_nothing_from_the_store() {
        let (server, _stall) = stalled().await;
        let client = &server.client;
        // A read of this account would stall the connection, and with it the request.
        let other = server.environment.start_pintle(&[]).await.unwrap();
        let mut account = named("a");
        account["metadata"]["annotations"] = json!({"a": MARKER.repeat(2)});
        create(&other.client, "serviceaccounts", &account).await;
        let issued = create(
            &other.client,
            "serviceaccounts/a/token",
            &json!({"spec": {}}),
        )
        .await;
        let token = issued["status"]["token"].as_str().unwrap();
        let (message, _signature) = token.rsplit_once('.').unwrap();
        let unsigned = client.with_token(&format!("{message}.AAAA"));
        assert_eq!(unsigned.get("/api?timeout=20s").await.code, 401);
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
            server
                .client
                .post(KILNS, &kiln(&json!({"name": "b"})))
                .await,
        ] {
            let is_retried = response.code == 503 && response.header("retry-after") == "1";
            assert!(is_retried || response.text.contains("wood"), "{response:?}");
        }
        assert_eq!(other.client.get(&path).await.ok()["fuel"], "wood");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_status_is_patched_by_section_on_the_stored_version() {
        let pods = "/api/v1/namespaces/default/pods";
        let path = format!("{pods}/a/status");
        let (server, _stall) = stalled_after(async |client| {
            let accounts = "/api/v1/namespaces/default/serviceaccounts";
            client.post(accounts, &named("default")).await.ok();
            let mut pod = named("a");
            pod["spec"] = json!({"containers": [{"name": "a", "image": "a"}]});
            client.post(pods, &pod).await.ok();
            client.get(&path).await.ok();
        })
        .await;
        let client = &server.client;
        let before = sections::count(client, "pods").await;
        // The cache has the version that the first patch replaces, but not its result.
        for status in [json!({"message": "a"}), json!({"reason": "b"})] {
            let patch = json!({"status": status});
            client.patch(&path, "merge", &patch).await.ok();
        }
        let status = client.get(&path).await.ok()["status"].take();
        assert_eq!([&status["message"], &status["reason"]], ["a", "b"]);
        assert!(is_real() || sections::count(client, "pods").await == before + 2);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_write_does_not_warn_of_what_only_the_cached_object_has() {
        let services = "/api/v1/namespaces/default/services";
        let path = format!("{services}/web");
        let (server, _stall) = stalled_unnoticed(async |client| {
            let mut service = named("web");
            service["spec"] = json!({"clusterIP": "None", "externalName": "example.com"});
            let created = client.post(services, &service).await;
            assert_eq!(created.warnings().len(), 1);
            client.get(&path).await.ok();
        })
        .await;
        let repair = json!({"spec": {"externalName": null}});
        server.client.patch(&path, "merge", &repair).await.ok();
        let label = json!({"metadata": {"labels": {"a": "b"}}});
        for path in [format!("{path}?dryRun=All"), path] {
            let response = server.client.patch(&path, "merge", &label).await;
            assert_eq!(response.warnings(), [""; 0], "{path}");
            assert_eq!(response.ok()["spec"]["externalName"], Value::Null);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_node_is_told_to_retry_while_the_cache_is_filled() {
        const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/a";
        let environment = Environment::new();
        let first = environment
            .start_pintle(&["--authorization-mode=AlwaysAllow"])
            .await
            .unwrap();
        first.client.post(CONFIG_MAPS, &marked("a")).await.ok();
        let mut node = first.client.with_token("node");
        drop(first);

        let (etcd_flag, stall) = start_relay(&environment).await;
        let port = harness::free_port().unwrap();
        node.url = format!("https://127.0.0.1:{port}");
        let port_flag = format!("--secure-port={port}");
        let flags = [&*etcd_flag, &*port_flag, "--authorization-mode=Node"];
        let asking = async {
            until("the server listens", async || {
                TcpStream::connect(("127.0.0.1", port)).await.is_ok()
            })
            .await;
            let response = node.get(LEASE).await;
            stall.send_replace(false);
            response
        };
        let (second, early) = tokio::join!(environment.start_pintle(&flags), asking);
        let _second = second.unwrap();
        assert_eq!(
            (early.code, early.message()),
            (503, "apiserver is starting")
        );
        assert_eq!(early.header("retry-after"), "1");
        assert_eq!(node.get(LEASE).await.code, 404);
    }
}
