//! The test cluster: a control plane in one process, with simulated nodes.

use std::path::{Path, PathBuf};
use std::process::Command;

use harness::{ControlPlane, DEADLINE, eventually_async, wait_for_async};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use reconcile::call;
use serde_json::{Value, json};
use tokio::task::AbortHandle;

use crate::machines;

/// A client with the credentials of a kubeconfig.
pub(crate) async fn connect(kubeconfig: &Path) -> Client {
    let file = Kubeconfig::read_from(kubeconfig).unwrap();
    let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await;
    let mut config = config.unwrap();
    // An eviction that a PDB forbids returns 429, which the client would keep retrying.
    config.default_retry = false;
    Client::try_from(config).unwrap()
}

/// A control plane without nodes.
pub(crate) struct Cluster {
    /// The process, unless the test runs the roles itself.
    pub(crate) plane: Option<ControlPlane>,
    kubeconfig: PathBuf,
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
        let plane =
            ControlPlane::start(&["--disable=gateway-api,ingress,load-balancer,local-storage"]);
        let mut cluster = Self::attach(plane.kubeconfig()).await;
        cluster.plane = Some(plane);
        cluster
    }

    /// Adds the nodes `a` and `b` to a control plane.
    pub(crate) async fn attach(kubeconfig: PathBuf) -> Self {
        let client = connect(&kubeconfig).await;
        // Pods cannot be created before the default ServiceAccount exists.
        let account = "/api/v1/namespaces/default/serviceaccounts/default";
        let exists = async || call::get(&client, account).await.is_ok();
        assert!(
            eventually_async(DEADLINE, exists).await,
            "no account for pods"
        );
        let machines = tokio::spawn(machines::run(client.clone(), &["a", "b"]));
        Self {
            plane: None,
            kubeconfig,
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
            .env("KUBECONFIG", &self.kubeconfig)
            .env("HOME", self.kubeconfig.with_file_name("home"));
        let output = harness::output(&mut command, DEADLINE).unwrap();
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
        let get = async || call::get(&self.client, path).await.unwrap_or_default();
        wait_for_async(path, get, predicate).await
    }

    /// Waits until an object is gone.
    pub(crate) async fn wait_for_deletion(&self, path: &str) {
        let get = async || call::get(&self.client, path).await;
        let gone = wait_for_async(path, get, |found| {
            found.as_ref().is_err_and(|error| error.is_not_found())
        });
        gone.await.unwrap_err();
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
