//! The roles as separate processes under their own identities, with nothing but the bootstrap RBAC policy.
//!
//! `PINTLE_KUBE_APISERVER=/path/to/kube-apiserver` runs the test against that program instead of ours.

use std::collections::HashMap;
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

use harness::{DEADLINE, Process, eventually_async, netns};
use kube::config::Kubeconfig;
use reconcile::call;
use serde_json::{Value, json};

use crate::cluster::{Cluster, connect};

/// A stalled disk must not cost a role its leadership, which would end it.
const LONG_LEASE: [&str; 2] = [
    "--leader-elect-lease-duration=120s",
    "--leader-elect-renew-deadline=100s",
];
/// Refusals by admission, which say nothing about roles.
const NOT_RBAC: [&str; 2] = [
    "because it is being terminated",
    "error looking up service account",
];

async fn start(data: &Path) -> (HashMap<&'static str, Process>, harness::Server) {
    let names = pki::Names {
        node: "test".to_owned(),
        host: "test".to_owned(),
        ..pki::Names::default()
    };
    let pki = pki::ensure(&data.join("pki"), &names, SystemTime::now()).unwrap();
    let pintle = harness::binary("pintle").unwrap();
    let role = |name: &str| {
        let mut command = Command::new(&pintle);
        command.arg(name);
        command
    };
    let file = |flag: &str, path: &Path| format!("--{flag}={}", path.display());
    let kubeconfig = |name: &str, pair: &pki::Pair, impersonate: Option<&str>| {
        let server = "https://127.0.0.1:6443";
        let text = pki::kubeconfig(
            server,
            &pki.ca.cert_pem,
            &pair.cert_pem,
            &pair.key_pem,
            name,
        );
        let mut config = Kubeconfig::from_yaml(&text).unwrap();
        let user = config.auth_infos[0].auth_info.as_mut().unwrap();
        user.impersonate = impersonate.map(str::to_owned);
        let path = data.join(format!("{name}.kubeconfig"));
        std::fs::write(&path, json!(config).to_string()).unwrap();
        file("kubeconfig", &path)
    };

    let etcd = data.join("etcd");
    std::os::unix::fs::symlink(&pintle, &etcd).unwrap();
    let store = harness::Server::start(etcd, &[]).unwrap();
    let other = std::env::var_os("PINTLE_KUBE_APISERVER");
    let mut api = other.map_or_else(|| role("kube-apiserver"), Command::new);
    api.arg(format!("--etcd-servers={}", store.client_url()))
        .args(["--bind-address=127.0.0.1", "--secure-port=6443"])
        .args([
            "--advertise-address=10.99.0.1",
            "--service-cluster-ip-range=10.96.0.0/16",
        ])
        .args([
            "--authorization-mode=Node,RBAC",
            "--service-account-issuer=https://test",
        ])
        .arg(file("client-ca-file", &pki.ca.cert))
        .arg(file("tls-cert-file", &pki.api_server.cert))
        .arg(file("tls-private-key-file", &pki.api_server.key))
        .arg(file(
            "service-account-key-file",
            &pki.service_account.public,
        ))
        .arg(file(
            "service-account-signing-key-file",
            &pki.service_account.private,
        ));
    let mut api = Process::start(&mut api, data.join("kube-apiserver"));
    kubeconfig("admin", &pki.admin, None);
    // Until then the bootstrap roles may be missing.
    let admin = connect(&data.join("admin.kubeconfig")).await;
    let is_ready = async || {
        api.assert_running();
        let request = http::Request::get("/readyz").body(Vec::new()).unwrap();
        admin.request_text(request).await.is_ok()
    };
    assert!(eventually_async(DEADLINE, is_ready).await);

    let mut processes = HashMap::from([("kube-apiserver", api)]);
    let mut spawn = |name: &'static str, command: &mut Command| {
        processes.insert(name, Process::start(command, data.join(name)));
    };
    // At this verbosity every error response is logged, also one that a controller ignores.
    let mut manager = role("kube-controller-manager");
    manager
        .arg(kubeconfig("manager", &pki.controller_manager, None))
        .args(LONG_LEASE)
        .args([
            "--v=3",
            "--use-service-account-credentials=true",
            "--node-monitor-period=200ms",
        ])
        .args(["--allocate-node-cidrs=true", "--cluster-cidr=10.244.0.0/16"])
        .arg(file("root-ca-file", &pki.ca.cert))
        .arg(file("cluster-signing-cert-file", &pki.ca.cert))
        .arg(file("cluster-signing-key-file", &pki.ca.key));
    spawn("kube-controller-manager", &mut manager);
    let scheduler = kubeconfig("scheduler", &pki.scheduler, None);
    spawn(
        "kube-scheduler",
        role("kube-scheduler")
            .args([scheduler.as_str(), "--v=3"])
            .args(LONG_LEASE),
    );
    let proxy = kubeconfig("proxy", &pki.admin, Some("system:kube-proxy"));
    let flags = [proxy.as_str(), "--v=3", "--hostname-override=a"];
    spawn("kube-proxy", role("kube-proxy").args(flags));
    spawn(
        "impostor",
        role("kube-scheduler").args([proxy.as_str(), "--v=3"]),
    );
    (processes, store)
}

/// The controllers that serve a namespace, from its creation to its deletion.
async fn namespace(cluster: &Cluster) {
    let path = "/api/v1/namespaces/brief";
    let object =
        |kind: &str| json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "brief"}});
    cluster
        .create("/api/v1/namespaces", object("Namespace"))
        .await;
    cluster
        .wait_for(&format!("{path}/serviceaccounts/default"), Value::is_object)
        .await;

    let root_ca = format!("{path}/configmaps/kube-root-ca.crt");
    let published = cluster.wait_for(&root_ca, Value::is_object).await;
    cluster
        .edit(&root_ca, |map| map["data"]["ca.crt"] = "wrong".into())
        .await;
    cluster
        .wait_for(&root_ca, |map| map["data"] == published["data"])
        .await;

    let mut quota = object("ResourceQuota");
    quota["spec"] = json!({"hard": {"configmaps": "5", "pods": "5"}});
    cluster
        .create(&format!("{path}/resourcequotas"), quota)
        .await;
    let used = json!({"configmaps": "1", "pods": "0"});
    cluster
        .wait_for(&format!("{path}/resourcequotas/brief"), |it| {
            it["status"]["used"] == used
        })
        .await;

    let view = "/apis/rbac.authorization.k8s.io/v1/clusterroles/view";
    cluster
        .wait_for(view, |role| !call::array(role, "/rules").is_empty())
        .await;
    cluster.delete(path).await;
    cluster.wait_for_deletion(path).await;
}

/// The garbage collector's patches, and the deletion of a finished Job.
async fn orphans(cluster: &Cluster) {
    cluster.kubectl("create job orphan --image=i");
    cluster.pods("", |pods| pods.len() == 1).await;
    cluster.kubectl("delete job orphan --cascade=orphan");
    let is_orphan = |pod: &Value| pod["metadata"]["ownerReferences"].is_null();
    cluster
        .pods("", |pods| pods.len() == 1 && is_orphan(&pods[0]))
        .await;
    cluster.kubectl("delete pods --all --wait=false");

    let jobs = "/apis/batch/v1/namespaces/default/jobs";
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "ttl"}, "spec": {
        "ttlSecondsAfterFinished": 0, "template": {"metadata": {"annotations": {"test/phase": "Succeeded"}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}}}});
    cluster.create(jobs, job).await;
    cluster.wait_for_deletion(&format!("{jobs}/ttl")).await;
    cluster.pods("", <[_]>::is_empty).await;
}

/// Scaling to `minReplicas` reads and writes the scale subresource without metrics.
async fn autoscaler(cluster: &Cluster) {
    cluster.kubectl("create deployment scaled --image=i");
    cluster.kubectl("autoscale deployment scaled --min=2 --max=3");
    cluster.pods("app=scaled", |pods| pods.len() == 2).await;
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn no_request_of_a_separate_role_is_forbidden() {
        // kube-proxy writes nftables rules.
        if !netns::isolate().unwrap() {
            return;
        }
        netns::machine().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let (processes, _store) = start(directory.path()).await;
        let cluster = Cluster::attach(directory.path().join("admin.kubeconfig")).await;
        tokio::join!(namespace(&cluster), crate::scenarios(&cluster));
        orphans(&cluster).await;
        autoscaler(&cluster).await;

        let forbidden = |name: &str| -> Vec<String> {
            let log = processes[name].log();
            let lines = log.lines().filter(|line| line.contains("forbidden"));
            let lines = lines.filter(|line| !NOT_RBAC.iter().any(|text| line.contains(text)));
            lines.map(str::to_owned).collect()
        };
        for role in ["kube-controller-manager", "kube-scheduler", "kube-proxy"] {
            assert_eq!(forbidden(role), [""; 0], "{role}");
        }
        // A role under the wrong identity shows that refusals reach these logs, and become warnings.
        let warns = async || {
            let is_warning = |line: &String| line.contains("WARN") && line.contains("failed to");
            forbidden("impostor").iter().any(is_warning)
        };
        assert!(eventually_async(DEADLINE, warns).await);
    }
}
