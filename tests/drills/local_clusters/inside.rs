//! An administrator's work in the shell of a node. The exercises cover restores with `etcdutl`.

use std::fs;

use harness::machines::result;
use harness::{DEADLINE, output};

use crate::laptop::{Laptop, web_pod};

#[test]
fn a_node_runs_and_keeps_its_own_static_pods_and_not_the_hosts() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    // From here on, /etc is a scratch copy.
    laptop.user();
    fs::create_dir_all("/etc/kubernetes/manifests").unwrap();
    let foreign = web_pod("foreign", "server-1").to_string();
    fs::write("/etc/kubernetes/manifests/foreign.json", foreign).unwrap();
    let manifest = "/etc/kubernetes/manifests/web.json";
    let page = "exec web-server-1 -- cat /srv/index.html";

    for flags in ["", " --private-files=false"] {
        laptop.cluster(&format!("create dev --image image.tar{flags}"));
        let pod = web_pod("web", "server-1");
        run(&laptop, "server-1", &format!("echo '{pod}' > {manifest}"));
        laptop.await_kubectl(page, "web-server-1");
        assert_eq!(laptop.kubectl("get pods -o name"), "pod/web-server-1\n");
        assert!(!fs::exists(manifest).unwrap());

        laptop.kubectl("exec web-server-1 -- touch /srv/mark");
        run(&laptop, "server-1", "systemctl restart kubelet");
        laptop.await_kubectl("exec web-server-1 -- ls /srv", "mark");

        laptop.cluster("stop dev");
        laptop.cluster("clone dev copy");
        laptop.await_kubectl(page, "web-server-1");
        laptop.cluster("delete copy");
        laptop.cluster("start dev");
        laptop.await_kubectl(page, "web-server-1");

        run(&laptop, "server-1", &format!("rm {manifest}"));
        laptop.kubectl("wait --for=delete pod/web-server-1 --timeout=3m");
        laptop.cluster("delete dev");
    }

    laptop.cluster("create dev --image image.tar -- --pod-manifest-path /etc/kubernetes/manifests");
    laptop.await_kubectl("get pods -o name", "pod/foreign-server-1");
}

#[test]
fn a_server_restores_its_snapshot_and_can_be_cloned_afterwards() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    laptop.cluster("create dev");
    save_and_lose(&laptop);
    restore(&laptop);
    laptop.cluster("clone dev copy --timeout 3m");
    laptop.kubectl("get configmap orders");
}

#[test]
fn the_other_servers_join_a_restored_one_with_a_token() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let others = ["server-2", "server-3"];
    laptop.cluster("create dev --servers 3");
    save_and_lose(&laptop);
    for server in others {
        run(
            &laptop,
            server,
            "systemctl stop pintle; pintle server reset",
        );
    }
    restore(&laptop);
    for server in others {
        let log = run(&laptop, server, "systemctl start pintle || journalctl");
        assert!(log.contains("/run/node/token"), "{log}");
        let token = run(&laptop, "server-1", "pintle token create --role server");
        let join = format!("echo '{token}' > /run/node/token; systemctl start pintle");
        run(&laptop, server, &join);
        run(&laptop, server, "test ! -e /run/node/token");
    }

    laptop.cluster("stop dev");
    laptop.cluster("start dev");
    run(&laptop, "server-1", "systemctl stop pintle");
    laptop.refused("node remove dev server-2", "majority");
    laptop.cluster("node start dev server-2 --timeout 3m");
    laptop.await_kubectl("label --overwrite configmap orders seen=yes", "labeled");
}

fn save_and_lose(laptop: &Laptop) {
    laptop.kubectl("create configmap orders");
    run(laptop, "server-1", "pintle snapshot save /var/lib/saved");
    laptop.kubectl("delete configmap orders");
}

fn restore(laptop: &Laptop) {
    let script = "systemctl stop pintle
                  pintle snapshot restore /var/lib/saved
                  systemctl start pintle";
    run(laptop, "server-1", script);
    laptop.kubectl("get configmap orders");
}

/// Runs a script in one shell on a node, and returns its stdout.
fn run(laptop: &Laptop, node: &str, script: &str) -> String {
    let mut shell = laptop.cluster_command(&format!("shell dev {node} -- sh -ec"));
    let done = result(output(shell.arg(script), DEADLINE).unwrap());
    done.unwrap_or_else(|error| panic!("{node}: {script}: {error}"))
}
