//! `pintle cluster`. Several servers, restarts and clones are in the drills.

mod laptop;
mod logins;
mod private_files;
mod service;

use std::fs;
use std::net::TcpListener;

use harness::{netns, wait_until};
use serde_json::json;

use laptop::{Laptop, web_pod};

const OTHER_CONTEXT: &str = "contexts: [{name: work, context: {cluster: office, user: me}}]";

#[test]
fn a_local_cluster_runs_pods_and_leaves_nothing_behind() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let (before, kubeconfig) = (laptop.traces(), laptop.home().join(".kube/config"));
    fs::create_dir(laptop.home().join(".kube")).unwrap();
    fs::write(&kubeconfig, "contexts: [").unwrap();
    laptop.refused("create dev", "config is damaged");
    fs::write(&kubeconfig, OTHER_CONTEXT).unwrap();
    let _taken = TcpListener::bind("127.0.0.1:8081").unwrap();
    for (arguments, expected) in [
        ("create ../dev", "lower-case letters"),
        ("create work", "already has a context"),
        ("create dev --subnet 10.99.0.0/24", "on uplink"),
        ("create dev --publish 8081:80", "another port to --publish"),
        ("create dev -- --data-dir=x", "--data-dir cannot be passed"),
        ("create dev -- --no-such-flag", "'--no-such-flag'"),
        ("delete dev", "there is no cluster dev"),
    ] {
        laptop.refused(arguments, expected);
    }
    assert_eq!(laptop.traces(), before);
    assert!(!laptop.state_dir().join("dev").exists());

    laptop.cluster("create dev --nodes 1 --publish 8080:80 --image image.tar");
    laptop.refused("create dev", "the cluster dev exists");
    let mut pod = web_pod("web", "node-1");
    pod["spec"]["containers"][0]["ports"] = json!([{"containerPort": 80, "hostPort": 80}]);
    laptop.apply(&pod);
    let lookup = "exec web -- nslookup -type=a kubernetes.default.svc.cluster.local.";
    laptop.await_kubectl(lookup, "10.96.0.1\n");
    let page = || netns::script("timeout 5 busybox wget -Y off -qO- http://127.0.0.1:8080");
    wait_until(|| page().is_ok_and(|it| it.trim() == "web"));
    assert_eq!(laptop.cluster("shell dev node-1 -- uname -n"), "node-1\n");
    let listed = laptop.list();
    assert_eq!(listed[0]["status"], "Running");

    let cgroups = laptop.cgroups(&listed[0]);
    laptop.cluster("delete dev");
    assert_eq!(laptop.traces(), before);
    assert!(cgroups.iter().all(|it| !it.exists()), "{cgroups:?}");
    assert!(!laptop.state_dir().join("dev").exists());
    assert_eq!(laptop.kubectl("config get-contexts -o name"), "work\n");
}
