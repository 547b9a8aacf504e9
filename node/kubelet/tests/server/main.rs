//! Tests the kubelet's server with kubectl, through Pintle's API server. A fake runtime runs commands on the host.
//!
//! Needs the binary: `cargo build -p pintle`.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

mod runtime;

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;

use bytes::Bytes;
use harness::{ControlPlane, DEADLINE};
use http_body_util::{BodyExt as _, Empty};
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use k8s_openapi::api::core::v1::Pod;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use kubelet::pods::Pods;
use kubelet::server::{Options, Settings, serve};
use reconcile::call;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

/// A pod source with a single pod. As after a start, a request finds it only by waiting for the first list.
struct SinglePod(Arc<Pod>, CancellationToken);

impl Pods for SinglePod {
    fn synced(&self) -> CancellationToken {
        self.1.cancel();
        self.1.clone()
    }

    fn all(&self) -> Vec<Arc<Pod>> {
        vec![self.0.clone()]
    }

    fn get(&self, namespace: &str, name: &str) -> Option<Arc<Pod>> {
        let expected_key = (Some(namespace), Some(name));
        let metadata = &self.0.metadata;
        let is_match = (metadata.namespace.as_deref(), metadata.name.as_deref()) == expected_key;
        (is_match && self.1.is_cancelled()).then(|| self.0.clone())
    }
}

/// A single-node cluster, which stops when dropped.
struct Cluster {
    plane: ControlPlane,
    client: Client,
    stop: CancellationToken,
    /// The kubelet's address.
    kubelet: String,
    health: String,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

async fn start() -> Cluster {
    let plane = ControlPlane::start(&["--disable=gateway-api"]);
    let config = Kubeconfig::read_from(plane.kubeconfig()).unwrap();
    let config = Config::from_custom_kubeconfig(config, &KubeConfigOptions::default()).await;
    let client = Client::try_from(config.unwrap()).unwrap();
    let account = "/api/v1/namespaces/default/serviceaccounts/default";
    let exists = async || call::get(&client, account).await.is_ok();
    assert!(harness::eventually_async(DEADLINE, exists).await);

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let health = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let reported = health.local_addr().unwrap().to_string();
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}});
    call::create(&client, "/api/v1/nodes", &node).await.unwrap();
    let status = json!({"status": {"addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": address.port()}}}});
    patch(&client, "/api/v1/nodes/n/status", status).await;
    let pods = "/api/v1/namespaces/default/pods";
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": {
        "nodeName": "n", "containers": [{"name": "c", "image": "i", "stdin": true}]}});
    call::create(&client, pods, &pod).await.unwrap();
    let state = json!({"running": {"startedAt": "2026-01-02T03:04:05Z"}});
    let status = json!({"status": {"phase": "Running", "containerStatuses": [{"name": "c", "image": "i",
        "imageID": "i", "ready": true, "restartCount": 0, "state": state,
        "containerID": format!("fake://{}", runtime::CONTAINER)}]}});
    patch(&client, &format!("{pods}/web/status"), status).await;
    let pod = call::get(&client, &format!("{pods}/web")).await.unwrap();
    let pod: Pod = serde_json::from_value(pod).unwrap();

    let pki = plane.data_dir().join("pki");
    let settings = Settings {
        node: "n".to_owned(),
        listener,
        health: Some(health),
        tls: tls::Settings {
            cert: pki.join("apiserver.crt"),
            key: pki.join("apiserver.key"),
            ..tls::Settings::default()
        },
        client_authorities: std::fs::read_to_string(pki.join("ca.crt")).unwrap(),
        anonymous: false,
        pod_logs: plane.dir().to_owned(),
        system_logs: plane.dir().to_owned(),
        root: plane.dir().to_owned(),
        config: json!({"kind": "KubeletConfiguration"}),
    };
    let uid = pod.metadata.uid.clone().unwrap();
    let channel = runtime::start(plane.dir().join("c.log"), uid).await;
    let stop = CancellationToken::new();
    let serving = serve(
        settings,
        Options::default(),
        Arc::new(SinglePod(Arc::new(pod), CancellationToken::new())),
        channel,
        client.clone(),
        stop.clone(),
    );
    tokio::spawn(async move { serving.await.unwrap() });
    Cluster {
        plane,
        client,
        stop,
        kubelet: address.to_string(),
        health: reported,
    }
}

async fn patch(client: &Client, path: &str, change: serde_json::Value) {
    let request = http::Request::patch(path)
        .header("content-type", "application/merge-patch+json")
        .body(change.to_string().into_bytes())
        .unwrap();
    client.request_text(request).await.unwrap();
}

impl Cluster {
    fn kubectl(&self) -> Command {
        let mut command = Command::new(harness::peers::kubectl().unwrap());
        let config = self.plane.kubeconfig();
        command.arg("--kubeconfig").arg(config);
        command
    }

    /// Runs kubectl, and returns its stdout and stderr, and its exit code.
    async fn run(&self, line: &str, input: &'static [u8]) -> (String, i32) {
        let mut reported = self.once(line, input).await;
        for _ in 0..9 {
            // kubectl discards data that arrives before it has opened its streams, which happens under load.
            if !reported.0.contains("Unknown stream id") {
                break;
            }
            reported = self.once(line, input).await;
        }
        reported
    }

    async fn once(&self, line: &str, input: &'static [u8]) -> (String, i32) {
        let mut command = self.kubectl();
        command.args(line.split(' '));
        let running = tokio::task::spawn_blocking(move || {
            let mut child = command
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .stderr(Stdio::piped())
                .spawn()
                .unwrap();
            // It may exit without reading its input.
            let _ = child.stdin.take().unwrap().write_all(input);
            child.wait_with_output().unwrap()
        });
        let output = running.await.unwrap();
        let text = [output.stdout, output.stderr].concat();
        let text = String::from_utf8_lossy(&text).into_owned();
        (text, output.status.code().unwrap_or(-1))
    }
}

fn log(path: &Path, text: &str) {
    let mut file = std::fs::OpenOptions::new()
        .create(true)
        .append(true)
        .open(path)
        .unwrap();
    writeln!(file, "2026-01-02T03:04:05.5Z stdout F {text}").unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_reaches_containers_through_the_kubelet() {
    let cluster = start().await;
    let directory = cluster.plane.dir();
    let path = directory.join("c.log");
    log(&path, "hello");

    let kubectl_output = async |line: &str, input| cluster.run(line, input).await;
    assert_eq!(
        kubectl_output("logs web", b"").await,
        ("hello\n".to_owned(), 0)
    );
    let stamped = "2026-01-02T03:04:05.500000000Z hello\n".to_owned();
    assert_eq!(
        kubectl_output("logs web --timestamps --tail=1", b"").await,
        (stamped, 0)
    );
    let (text, code) = kubectl_output("logs web --previous", b"").await;
    let expected_error = "previous terminated container \"c\" in pod \"web\" not found";
    assert!(code == 1 && text.contains(expected_error), "{text}");

    assert_eq!(
        kubectl_output("exec -i web -- tr a-z A-Z", b"shout").await,
        ("SHOUT".to_owned(), 0)
    );
    let (text, code) = kubectl_output("exec web -- sh -c exit\\ 3", b"").await;
    assert!(code != 0, "{text}");
    let (text, code) = kubectl_output("exec web -- false", b"").await;
    assert_eq!((&*text, code), ("command terminated with exit code 1\n", 1));
    let (text, code) = kubectl_output("attach -i web", b"who is there").await;
    assert!(
        code == 0 && text.contains("attached\nwho is there"),
        "{text}"
    );

    std::fs::write(directory.join("from"), "some\0bytes").unwrap();
    let (from, to) = (directory.join("from"), directory.join("to"));
    let (text, code) =
        kubectl_output(&format!("cp {} web:{}", from.display(), to.display()), b"").await;
    assert_eq!(code, 0, "{text}");
    assert_eq!(std::fs::read(&to).unwrap(), b"some\0bytes");

    // A followed log ends when the client disconnects.
    let mut following = tokio::process::Command::from(cluster.kubectl())
        .args(["logs", "-f", "web"])
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(following.stdout.take().unwrap()).lines();
    assert_eq!(lines.next_line().await.unwrap().unwrap(), "hello");
    log(&path, "again");
    assert_eq!(lines.next_line().await.unwrap().unwrap(), "again");
}

#[tokio::test(flavor = "multi_thread")]
async fn ports_are_forwarded() {
    let cluster = start().await;
    let port = cluster.health.rsplit(':').next().unwrap().to_owned();
    let mut forwarding = tokio::process::Command::from(cluster.kubectl())
        .args(["port-forward", "web", &format!(":{port}")])
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(forwarding.stdout.take().unwrap()).lines();
    let line = lines.next_line().await.unwrap().unwrap();
    let address = line.strip_prefix("Forwarding from ").unwrap();
    let mut socket = TcpStream::connect(address.split(' ').next().unwrap())
        .await
        .unwrap();
    socket
        .write_all(b"GET /healthz HTTP/1.0\r\n\r\n")
        .await
        .unwrap();
    let mut response = String::new();
    socket.read_to_string(&mut response).await.unwrap();
    assert!(response.ends_with("ok"), "{response}");
}

#[tokio::test(flavor = "multi_thread")]
async fn endpoints_require_authorization() {
    let cluster = start().await;
    let page = async |path: &str| {
        let request = http::Request::get(format!("/api/v1/nodes/n/proxy{path}"));
        let request = request.body(Vec::new()).unwrap();
        cluster.client.request_text(request).await.unwrap()
    };
    assert_eq!(page("/healthz").await, "ok");
    assert!(page("/pods").await.contains("\"name\":\"web\""));
    assert!(page("/configz").await.contains("KubeletConfiguration"));
    assert!(
        page("/logs/")
            .await
            .contains("<a href=\"pintle-data/\">pintle-data/</a>")
    );
    let summary: serde_json::Value = serde_json::from_str(&page("/stats/summary").await).unwrap();
    assert!(
        summary["node"]["memory"]["workingSetBytes"]
            .as_u64()
            .unwrap()
            > 0,
        "{summary}"
    );
    assert_eq!(summary["pods"][0]["podRef"]["name"], "web");
    let metrics = page("/metrics/resource").await;
    let line = "pod_cpu_usage_seconds_total{namespace=\"default\",pod=\"web\"} 2 1700000000000";
    assert!(metrics.lines().any(|it| it == line), "{metrics}");
    assert!(page("/metrics").await.contains("kubelet_running_pods 1"));

    // Direct requests to the kubelet are authenticated and authorized.
    let token = async |name: &str| {
        let account =
            json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}});
        let accounts = "/api/v1/namespaces/default/serviceaccounts";
        call::create(&cluster.client, accounts, &account)
            .await
            .unwrap();
        let request =
            json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}});
        let path = format!("{accounts}/{name}/token");
        let created = call::create(&cluster.client, &path, &request)
            .await
            .unwrap();
        created["status"]["token"].as_str().unwrap().to_owned()
    };
    let binding = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding",
        "metadata": {"name": "metrics"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "metrics"},
        "subjects": [{"kind": "ServiceAccount", "namespace": "default", "name": "metrics"}]});
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": "metrics"},
        "rules": [{"apiGroups": [""], "resources": ["nodes/metrics"], "verbs": ["get"]}]});
    let rbac = "/apis/rbac.authorization.k8s.io/v1";
    call::create(&cluster.client, &format!("{rbac}/clusterroles"), &role)
        .await
        .unwrap();
    call::create(
        &cluster.client,
        &format!("{rbac}/clusterrolebindings"),
        &binding,
    )
    .await
    .unwrap();
    // RBAC changes take effect asynchronously, and the kubelet would cache a denial.
    let review = json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": {
        "user": "system:serviceaccount:default:metrics",
        "resourceAttributes": {"verb": "get", "resource": "nodes", "subresource": "metrics"}}});
    let is_allowed = async || {
        let reviews = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
        let reviewed = call::create(&cluster.client, reviews, &review).await;
        reviewed.unwrap()["status"]["allowed"] == true
    };
    assert!(harness::eventually_async(DEADLINE, is_allowed).await);
    let (metrics, other) = (token("metrics").await, token("other").await);
    let get = async |path: &str, token: &str| {
        let settings = tls::Settings::default();
        let client = tls::Client::new(&settings, tls::Trust::Anybody).unwrap();
        let socket = TcpStream::connect(&cluster.kubelet).await.unwrap();
        let mut stream = client.connect_http1("127.0.0.1", socket).await.unwrap();
        let text = format!("GET {path} HTTP/1.1\r\nHost: h\r\nConnection: close\r\n{token}\r\n");
        stream.write_all(text.as_bytes()).await.unwrap();
        let mut response = String::new();
        // The connection may close without a TLS close_notify.
        let _ = stream.read_to_string(&mut response).await;
        response
    };
    let bearer = |token: &str| format!("Authorization: Bearer {token}\r\n");
    let response = get("/pods", "").await;
    assert!(
        response.starts_with("HTTP/1.1 401 ") && response.ends_with("Unauthorized"),
        "{response}"
    );
    assert!(
        get("/pods", &bearer("wrong"))
            .await
            .starts_with("HTTP/1.1 401 ")
    );
    assert!(
        get("/metrics/resource", &bearer(&metrics))
            .await
            .starts_with("HTTP/1.1 200 ")
    );
    let response = get("/pods", &bearer(&metrics)).await;
    let expected_error = "Forbidden (user=system:serviceaccount:default:metrics, verb=get, resource=nodes, \
                   subresource(s)=[pods proxy])\n";
    assert!(
        response.starts_with("HTTP/1.1 403 ") && response.ends_with(expected_error),
        "{response}"
    );
    assert!(
        get("/metrics", &bearer(&other))
            .await
            .starts_with("HTTP/1.1 403 ")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_response_to_head_has_no_body_in_http2() {
    let cluster = start().await;
    let client = tls::Client::new(&tls::Settings::default(), tls::Trust::Anybody).unwrap();
    let socket = TcpStream::connect(&cluster.kubelet).await.unwrap();
    let stream = TokioIo::new(client.connect_http1("127.0.0.1", socket).await.unwrap());
    let (mut sender, connection) = http2::handshake(TokioExecutor::new(), stream)
        .await
        .unwrap();
    tokio::spawn(connection);
    let request = http::Request::head("https://127.0.0.1/metrics").body(Empty::<Bytes>::new());
    let response = sender.send_request(request.unwrap()).await.unwrap();
    assert_eq!(response.status(), 401);
    assert_eq!(response.collect().await.unwrap().to_bytes(), "");
}
