//! The test cluster: a control plane in one process, with simulated nodes.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use harness::eventually_async;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use reconcile::call;
use serde_json::{Value, json};
use tokio::task::AbortHandle;

use crate::machines;

/// A generous timeout for every wait.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

/// The processes of a cluster and their directory. They are killed when this is dropped.
pub(crate) struct Processes {
    children: Vec<(&'static str, Child)>,
    directory: tempfile::TempDir,
}

impl Drop for Processes {
    fn drop(&mut self) {
        for (name, mut child) in std::mem::take(&mut self.children) {
            let _ = child.kill();
            let _ = child.wait();
            if std::thread::panicking() {
                let log = self.log(name);
                let lines: Vec<_> = log
                    .lines()
                    .filter(|line| !line.contains(" DEBUG "))
                    .collect();
                let last = lines.len().saturating_sub(30);
                println!("the log of {name} ends so:\n{}", lines[last..].join("\n"));
            }
        }
    }
}

impl Processes {
    pub(crate) fn new() -> Self {
        Self {
            children: Vec::new(),
            directory: tempfile::tempdir().unwrap(),
        }
    }

    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub(crate) fn spawn(&mut self, name: &'static str, command: &mut Command) {
        let log = File::create(self.directory().join(name)).unwrap();
        let child = command.stdout(Stdio::null()).stderr(log).spawn().unwrap();
        self.children.push((name, child));
    }

    pub(crate) fn log(&self, name: &str) -> String {
        String::from_utf8_lossy(&std::fs::read(self.directory().join(name)).unwrap()).into_owned()
    }

    /// The file by which clients find the cluster.
    fn kubeconfig(&self) -> PathBuf {
        self.directory().join("data/admin.kubeconfig")
    }

    /// A client of the administrator.
    pub(crate) async fn admin(&self) -> Client {
        let path = self.kubeconfig();
        assert!(
            eventually_async(TIMEOUT, async || path.is_file()).await,
            "it does not come up"
        );
        let file = Kubeconfig::read_from(&path).unwrap();
        let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await;
        let mut config = config.unwrap();
        // An eviction that a PDB forbids returns 429, which the client would keep retrying.
        config.default_retry = false;
        Client::try_from(config).unwrap()
    }
}

/// A control plane without nodes.
pub(crate) struct Cluster {
    pub(crate) processes: Processes,
    machines: AbortHandle,
    /// The administrator's client.
    pub(crate) client: Client,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.machines.abort();
    }
}

impl Cluster {
    /// Starts one with the nodes `a` and `b`.
    pub(crate) async fn start() -> Self {
        let mut processes = Processes::new();
        let data = processes.directory().join("data");
        let [api, store] = [(); 2].map(|()| harness::free_port().unwrap());
        let mut up = Command::new(harness::binary("pintle").unwrap());
        up.args(["up", "--no-node"])
            .arg("--disable=gateway-api,ingress,load-balancer,local-storage")
            .arg(format!("--data-dir={}", data.display()))
            .arg(format!("--api-port={api}"))
            .arg(format!("--store-port={store}"));
        processes.spawn("up", &mut up);
        Self::attach(processes).await
    }

    /// Adds the nodes `a` and `b` to a control plane.
    pub(crate) async fn attach(processes: Processes) -> Self {
        let client = processes.admin().await;
        // Pods cannot be created before the default ServiceAccount exists.
        let account = "/api/v1/namespaces/default/serviceaccounts/default";
        let exists = async || call::get(&client, account).await.is_ok();
        assert!(
            eventually_async(TIMEOUT, exists).await,
            "no account for pods"
        );
        let machines = tokio::spawn(machines::run(client.clone(), &["a", "b"]));
        Self {
            processes,
            machines: machines.abort_handle(),
            client,
        }
    }

    /// Runs kubectl and returns its output.
    pub(crate) fn kubectl(&self, line: &str) -> String {
        let kubectl = harness::peers::kubectl().unwrap();
        let mut command = Command::new(kubectl);
        command
            .args(line.split(' '))
            .env("KUBECONFIG", self.processes.kubeconfig())
            .env("HOME", self.processes.directory());
        let output = harness::output(&mut command, TIMEOUT).unwrap();
        let reported = [output.stdout, output.stderr].concat();
        String::from_utf8_lossy(&reported).trim().to_owned()
    }

    pub(crate) async fn create(&self, path: &str, object: Value) -> Value {
        call::create(&self.client, path, &object).await.unwrap()
    }

    pub(crate) async fn get(&self, path: &str) -> Value {
        call::get(&self.client, path).await.unwrap()
    }

    pub(crate) async fn edit(&self, path: &str, change: impl Fn(&mut Value)) {
        call::edit(&self.client, path, |object| {
            change(object);
            Ok(true)
        })
        .await
        .unwrap();
    }

    pub(crate) async fn delete(&self, path: &str) {
        let options =
            json!({"apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": "Background"});
        call::delete(&self.client, path, &options).await.unwrap();
    }

    /// Waits until an object meets a condition.
    pub(crate) async fn wait_for(&self, path: &str, predicate: impl Fn(&Value) -> bool) -> Value {
        let mut last = Value::Null;
        let is_met = eventually_async(TIMEOUT, async || {
            last = call::get(&self.client, path).await.unwrap_or_default();
            predicate(&last)
        });
        assert!(is_met.await, "{path}: {last:#}");
        last
    }

    /// Waits until an object is gone.
    pub(crate) async fn wait_for_deletion(&self, path: &str) {
        let gone = eventually_async(TIMEOUT, async || {
            let found = call::get(&self.client, path).await;
            found.is_err_and(|error| error.is_not_found())
        });
        assert!(gone.await, "{path}: {:#}", self.get(path).await);
    }

    /// Waits until the pods of a selector meet a condition.
    pub(crate) async fn pods(
        &self,
        selector: &str,
        predicate: impl Fn(&[Value]) -> bool,
    ) -> Vec<Value> {
        let path = format!("/api/v1/namespaces/default/pods?labelSelector={selector}");
        let pods = self
            .wait_for(&path, |list| predicate(call::array(list, "/items")))
            .await;
        call::array(&pods, "/items").to_vec()
    }
}
