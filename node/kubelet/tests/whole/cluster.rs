//! A test cluster: a store, an API server, a fake runtime and an in-process kubelet.

use std::sync::Arc;

use futures::StreamExt as _;
use harness::wait_for_async;
use http_body_util::{BodyStream, StreamBody};
use kube::{Client, Config};
use reconcile::call;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use crate::runtime::Runtime;

/// The API path of the test pod.
pub(crate) const POD: &str = "/api/v1/namespaces/default/pods/web";

pub(crate) struct Cluster {
    _api: harness::ApiServer,
    pub(crate) client: Client,
    pub(crate) runtime: Runtime,
    config: kubelet::Config,
    stop: CancellationToken,
    kubelet: tokio::task::JoinHandle<()>,
    _directory: tempfile::TempDir,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

impl Cluster {
    /// Starts the cluster, and waits until pods can be created in `default`.
    pub(crate) async fn start() -> Self {
        Self::with_flags("").await
    }

    /// The same with these flags for the kubelet, separated by spaces.
    pub(crate) async fn with_flags(flags: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let key = directory.path().join("sa.key");
        std::fs::write(&key, rcgen::KeyPair::generate().unwrap().serialize_pem()).unwrap();
        let api_flags = [
            "--service-account-issuer=https://test",
            &format!("--service-account-key-file={}", key.display()),
            &format!("--service-account-signing-key-file={}", key.display()),
            "--disable-admission-plugins=ServiceAccount",
        ];
        let api = harness::ApiServer::standalone(directory.path(), &api_flags);
        let mut config = Config::new(api.url().parse().unwrap());
        config.accept_invalid_certs = true;
        config.auth_info.token = Some("admin".to_owned().into());
        let client = Client::try_from(config).unwrap();
        let runtime = Runtime::start(&directory.path().join("cri.sock"));
        // How full this machine is must not matter.
        let line =
            format!("kubelet --hostname-override=n1 --oom-score-adj=0 --eviction-hard= {flags}");
        let (mut config, _) =
            kubelet::run::configure(line.split_whitespace().map(str::to_owned).collect()).unwrap();
        config.runtime_endpoint = runtime.endpoint().to_owned();
        config.root_dir = directory.path().join("kubelet");
        config.pod_logs_dir = directory.path().join("logs");
        config.cgroups_per_qos = false;
        (config.port, config.healthz_port) = (0, 0);
        config.node_ips = vec!["192.0.2.1".parse().unwrap()];
        let (stop, kubelet) = launch(&config, &client);
        let cluster = Self {
            _api: api,
            client,
            runtime,
            config,
            stop,
            kubelet,
            _directory: directory,
        };
        cluster.until("/api/v1/namespaces/default", |_| true).await;
        cluster
    }

    /// Restarts the kubelet.
    pub(crate) async fn restart(&mut self) {
        self.stop_kubelet().await;
        self.start_kubelet();
    }

    pub(crate) async fn stop_kubelet(&mut self) {
        self.stop.cancel();
        (&mut self.kubelet).await.unwrap();
    }

    pub(crate) fn start_kubelet(&mut self) {
        (self.stop, self.kubelet) = launch(&self.config, &self.client);
    }

    /// Restarts the kubelet with a client whose watches of Nodes deliver nothing while the returned lock is held.
    pub(crate) async fn restart_with_gate(&mut self) -> Arc<Mutex<()>> {
        self.stop_kubelet().await;
        let (client, gate) = (self.client.clone(), Arc::new(Mutex::new(())));
        let shared = gate.clone();
        let gated = tower::service_fn(move |request: http::Request<kube::client::Body>| {
            let is_list = request.uri().path() == "/api/v1/nodes";
            let (client, gate) = (client.clone(), is_list.then(|| shared.clone()));
            let pass = move |frame| {
                let gate = gate.clone().unwrap_or_default();
                async move {
                    drop(gate.lock().await);
                    frame
                }
            };
            async move {
                let response = client.send(request).await?;
                let response =
                    response.map(|body| StreamBody::new(BodyStream::new(body).then(pass)));
                Ok::<_, kube::Error>(response)
            }
        });
        (self.stop, self.kubelet) = launch(&self.config, &Client::new(gated, "default"));
        gate
    }

    pub(crate) fn root_dir(&self) -> &std::path::Path {
        &self.config.root_dir
    }

    /// Creates the pod, bound to the node.
    pub(crate) async fn create(&self, spec: &Value) {
        let mut pod = json!({ "metadata": { "name": "web" }, "spec": spec });
        pod["spec"]["nodeName"] = "n1".into();
        self.post("/api/v1/namespaces/default/pods", &pod).await;
    }

    pub(crate) async fn post(&self, path: &str, object: &Value) {
        call::create(&self.client, path, object).await.unwrap();
    }

    pub(crate) async fn put(&self, path: &str, object: &Value) {
        call::replace(&self.client, path, object).await.unwrap();
    }

    /// Patches an object.
    pub(crate) async fn patch(&self, path: &str, part: &Value) {
        let request = http::Request::patch(path)
            .header("Content-Type", "application/merge-patch+json")
            .body(part.to_string().into_bytes());
        self.client
            .request::<Value>(request.unwrap())
            .await
            .unwrap();
    }

    pub(crate) async fn delete(&self, options: &Value) {
        call::delete(&self.client, POD, options).await.unwrap();
    }

    /// Waits until an object exists and satisfies the predicate.
    pub(crate) async fn until(&self, path: &str, predicate: impl Fn(&Value) -> bool) -> Value {
        let get = async || call::get(&self.client, path).await;
        let found = wait_for_async(path, get, |found| found.as_ref().is_ok_and(&predicate));
        found.await.unwrap()
    }

    /// The states of the pods since a resource version.
    pub(crate) async fn pods_since(&self, version: &str) -> Vec<Value> {
        let path = format!("/api/v1/pods?watch=1&timeoutSeconds=1&resourceVersion={version}");
        let request = http::Request::get(path).body(Vec::new()).unwrap();
        let events = self.client.request_text(request).await.unwrap();
        let object = |line| serde_json::from_str::<Value>(line).unwrap()["object"].take();
        events.lines().map(object).collect()
    }

    pub(crate) async fn until_phase(&self, phase: &str) -> Value {
        self.until(POD, |pod| pod["status"]["phase"] == phase).await
    }

    /// Waits for an Event with this reason whose message contains `text`.
    pub(crate) async fn until_event(&self, reason: &str, text: &str) {
        let matches = |event: &Value| {
            event["reason"] == reason && call::text(event, "/message").contains(text)
        };
        let has_event = |list: &Value| list["items"].as_array().unwrap().iter().any(matches);
        self.until("/api/v1/events", has_event).await;
    }

    pub(crate) async fn until_gone(&self) {
        let get = async || call::get(&self.client, POD).await;
        let gone = wait_for_async(POD, get, |found| {
            found.as_ref().is_err_and(|error| error.is_not_found())
        });
        gone.await.unwrap_err();
    }
}

struct NoHooks;

impl kubelet::Hooks for NoHooks {}

fn launch(
    config: &kubelet::Config,
    client: &Client,
) -> (CancellationToken, tokio::task::JoinHandle<()>) {
    let stop = CancellationToken::new();
    let (shutdown, hooks) = (tokio::sync::watch::channel(None).1, Arc::new(NoHooks));
    let serving = config
        .clone()
        .serve(client.clone(), stop.clone(), shutdown, hooks);
    let task = tokio::spawn(async move { serving.await.unwrap() });
    (stop, task)
}
