//! The workloads: a client pod on every machine, and on the two nodes the backends of the Services `stable` and
//! `rolling`. The latter are replaced during every fault.

use std::fs;
use std::path::PathBuf;

use harness::machines::IMAGE;
use reconcile::call::{self, array, text};
use serde_json::{Value, json};

use super::api::Api;
use super::cluster::{Cluster, SERVERS};

const PODS: &str = "/api/v1/namespaces/default/pods";
const SERVICES: &str = "/api/v1/namespaces/default/services";
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";

pub(super) struct Workloads {
    /// The machines' names, and the processes of their client pods as directories of /proc.
    pub(super) clients: Vec<(String, PathBuf)>,
    /// The container IDs of the pods that are never replaced.
    containers: Vec<String>,
    revision: u32,
}

impl Workloads {
    /// Returns when all pods are ready.
    pub(super) fn start(cluster: &Cluster, is_long: bool) -> Self {
        let api = &cluster.api;
        let names: Vec<&str> = cluster.machines.iter().map(|it| &*it.name).collect();
        for (index, name) in names.iter().enumerate() {
            api.create(PODS, &pod("client", name, &client_command(index)));
        }
        let serve = "echo ok > /srv/index.html; exec httpd -f -p 80 -h /srv";
        let serve = ["sh", "-c", serve].map(str::to_owned);
        for name in &names[SERVERS..] {
            api.create(PODS, &pod("stable", name, &serve));
        }
        // httpd ignores SIGTERM, so it serves for the grace period, as a server that drains would.
        let grace = if is_long { 15 } else { 1 };
        api.create(DEPLOYMENTS, &deployment(&names[SERVERS..], &serve, grace));
        for name in ["stable", "rolling"] {
            let spec = json!({"selector": {"app": name}, "ports": [{"port": 80}]});
            api.create(SERVICES, &json!({"metadata": {"name": name}, "spec": spec}));
        }
        let count = 2 * names.len() - SERVERS;
        let lasting = api.wait_for(&lasting(), |pods| {
            statuses(pods).filter(|it| it["ready"] == true).count() == count
        });
        let client = |(index, name): (usize, &&str)| ((*name).to_owned(), process(index));
        let workloads = Self {
            clients: names.iter().enumerate().map(client).collect(),
            containers: container_ids(&lasting),
            revision: 0,
        };
        workloads.await_rollout(api);
        workloads
    }

    pub(super) fn begin_rollout(&mut self, api: &Api) {
        self.revision += 1;
        let annotations = json!({"revision": self.revision.to_string()});
        let path = format!("{DEPLOYMENTS}/rolling");
        api.retry(0, async |client| {
            let change = |deployment: &mut Value| {
                deployment["spec"]["template"]["metadata"]["annotations"] = annotations.clone();
                Ok(true)
            };
            call::edit(client, &path, change).await
        });
    }

    pub(super) fn await_rollout(&self, api: &Api) {
        api.wait_for(&format!("{DEPLOYMENTS}/rolling"), |deployment| {
            let status = &deployment["status"];
            let counts = ["replicas", "updatedReplicas", "availableReplicas"];
            status["observedGeneration"] == deployment["metadata"]["generation"]
                && counts.iter().all(|count| status[count] == 2)
        });
        for status in statuses(&api.get(PODS)) {
            assert_eq!(status["restartCount"], 0, "{status}");
        }
    }

    /// This holds for the pods of the failed servers, too.
    pub(super) fn assert_not_restarted(&self, api: &Api) {
        assert_eq!(container_ids(&api.get(&lasting())), self.containers);
        for (index, (name, before)) in self.clients.iter().enumerate() {
            assert_eq!(process(index), *before, "the client on {name}");
        }
    }
}

fn lasting() -> String {
    format!("{PODS}?labelSelector=app!%3Drolling")
}

fn statuses(pods: &Value) -> impl Iterator<Item = &Value> {
    let pods = array(pods, "/items").iter();
    pods.flat_map(|pod| array(pod, "/status/containerStatuses"))
}

fn container_ids(pods: &Value) -> Vec<String> {
    let ids = statuses(pods).map(|status| text(status, "/containerID").to_owned());
    ids.collect()
}

/// A command line by which the client's process can be found.
fn client_command(index: usize) -> [String; 2] {
    ["sleep".to_owned(), format!("100000{index}")]
}

fn process(index: usize) -> PathBuf {
    let wanted = client_command(index).join("\0") + "\0";
    let entries = fs::read_dir("/proc").unwrap().flatten();
    let mut paths = entries.map(|entry| entry.path());
    let is_client =
        |path: &PathBuf| fs::read(path.join("cmdline")).is_ok_and(|it| it == wanted.as_bytes());
    paths.find(is_client).expect("the client pod has a process")
}

fn pod(app: &str, node: &str, command: &[String]) -> Value {
    json!({
        "metadata": {"name": format!("{app}-{node}"), "labels": {"app": app}},
        "spec": {
            "nodeName": node,
            "terminationGracePeriodSeconds": 1,
            "containers": [{"name": app, "image": IMAGE, "command": command}],
        },
    })
}

fn deployment(nodes: &[&str], command: &[String], grace: u32) -> Value {
    let on_nodes = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": nodes});
    let terms = json!({"nodeSelectorTerms": [{"matchExpressions": [on_nodes]}]});
    let probe = json!({"tcpSocket": {"port": 80}, "periodSeconds": 1, "timeoutSeconds": 10});
    json!({
        "metadata": {"name": "rolling"},
        "spec": {
            "replicas": 2,
            "revisionHistoryLimit": 1,
            "selector": {"matchLabels": {"app": "rolling"}},
            "strategy": {"rollingUpdate": {"maxUnavailable": 0, "maxSurge": 2}},
            "template": {
                "metadata": {"labels": {"app": "rolling"}},
                "spec": {
                    "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}},
                    "terminationGracePeriodSeconds": grace,
                    "containers": [{"name": "rolling", "image": IMAGE, "command": command, "readinessProbe": probe}],
                },
            },
        },
    })
}
