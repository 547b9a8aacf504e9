//! The procedures of docs/start/local-clusters.md.

mod cluster_files;
mod entry;
mod files;
mod images;
mod inside;
mod mishaps;
mod network;
mod tilt;

use std::fs;
use std::net::UdpSocket;
use std::os::unix::fs::MetadataExt as _;
use std::process::Stdio;

use harness::machines::result;
use harness::{DEADLINE, Signal, netns, output, wait_until};
use serde_json::json;

use crate::laptop::{Laptop, web_pod};

const NODE_NAMES: &str = "get nodes -o jsonpath={.items[*].metadata.name}";

#[test]
fn nodes_come_and_go_and_the_cluster_survives_a_reboot() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let before = laptop.traces();
    laptop.cluster("create dev --servers 3 --nodes 1");
    assert_eq!(
        laptop.kubectl(NODE_NAMES),
        "node-1 server-1 server-2 server-3"
    );
    laptop.refused("load dev layer.tar", "failed to load layer.tar");
    let mut load = laptop.cluster_command("load dev -");
    load.stdin(fs::File::open(laptop.home().join("image.tar")).unwrap());
    result(load.output().unwrap()).unwrap();

    assert_eq!(laptop.cluster("node add dev"), "Added node-2.\n");
    laptop.apply(&web_pod("near", "server-2"));
    laptop.apply(&web_pod("far", "node-2"));
    laptop.kubectl("expose pod far --port 80 --selector app=far");
    laptop.kubectl("label pod far app=far");
    let fetch = "exec near -- timeout 3 wget -qO- http://far";
    laptop.await_kubectl(fetch, "far");
    laptop.cluster("node disconnect dev node-2");
    assert!(laptop.try_kubectl(fetch).is_err());
    laptop.cluster("node connect dev node-2");
    laptop.await_kubectl(fetch, "far");

    laptop.cluster("node stop dev server-1 --grace-period 0s");
    laptop.await_kubectl("create namespace without-the-first", "created");
    assert_eq!(laptop.list()[0]["status"], "Degraded");
    laptop.refused("node remove dev server-2", "majority");
    laptop.cluster("node remove dev server-1");
    assert_eq!(laptop.cluster("node add dev --server"), "Added server-4.\n");
    assert_eq!(
        laptop.kubectl(NODE_NAMES),
        "node-1 node-2 server-2 server-3 server-4"
    );

    laptop.cluster("node stop dev node-1");
    reboot(&laptop);
    assert_eq!(laptop.list()[0]["status"], "Stopped");
    laptop.cluster("start dev --resume");
    laptop.await_kubectl(fetch, "far");
    laptop.refused("shell dev node-1 -- true", "node-1 is stopped");

    laptop.cluster("stop dev");
    assert_eq!(laptop.traces(), before);
    assert!(
        laptop
            .cluster("start dev --resume")
            .contains("stays stopped")
    );
    laptop.cluster("start dev");
    assert_eq!(laptop.list()[0]["status"], "Running");
    laptop.await_kubectl(fetch, "far");
}

#[test]
fn a_clone_has_the_data_and_none_of_the_keys() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    laptop.cluster("create old --nodes 1 --image image.tar");
    laptop.apply(&json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "rows"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}},
    }));
    let mut pod = web_pod("db", "node-1");
    pod["spec"]["volumes"] =
        json!([{"name": "rows", "persistentVolumeClaim": {"claimName": "rows"}}]);
    pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "rows", "mountPath": "/rows"}]);
    laptop.apply(&pod);
    laptop.apply(&json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
        "metadata": {"name": "legacy", "annotations": {"kubernetes.io/service-account.name": "default"}},
    }));
    laptop.kubectl("create secret generic password --from-literal=text=abc");
    laptop.await_kubectl("exec db -- mkdir -v /rows/first-row", "first-row");
    let legacy = "get secret legacy -o go-template={{.data.token|base64decode}}";
    laptop.await_kubectl(legacy, "ey");
    let old_token = laptop.kubectl(legacy);
    laptop.refused("node remove old node-1", "has local volumes");

    laptop.cluster("clone old new");
    laptop.await_kubectl("exec db -- ls /rows", "first-row");
    laptop.kubectl("exec db -- mkdir /rows/second-row");
    assert_eq!(
        laptop.kubectl("--context old exec db -- ls /rows"),
        "first-row\n"
    );
    let whoami =
        |token: &str| laptop.try_kubectl(&format!("--user none --token {token} auth whoami"));
    laptop.kubectl("config set-credentials none");
    laptop.await_kubectl(legacy, "ey");
    assert!(whoami(&laptop.kubectl(legacy)).is_ok());
    assert!(whoami(&old_token).is_err());
    assert!(laptop.try_kubectl("--user pintle-old get nodes").is_err());
    let file = |cluster: &str, name: &str| {
        let path = format!("{cluster}/nodes/server-1/lib/pintle/pki/{name}");
        fs::read_to_string(laptop.state_dir().join(path)).unwrap()
    };
    for name in ["ca.key", "etcd/ca.key", "front-proxy-ca.key", "sa.key"] {
        assert_ne!(file("old", name), file("new", name));
    }
    let old_key = file("old", "encryption.yaml");
    let old_key = old_key.lines().find(|it| it.contains("secret:")).unwrap();
    assert!(!file("new", "encryption.yaml").contains(old_key.trim()));

    laptop.cluster("delete old");
    laptop.cluster("stop new");
    laptop.cluster("clone new third");
    laptop.await_kubectl("exec db -- ls /rows", "first-row\nsecond-row");
    assert_eq!(
        laptop.kubectl("get secret password -o jsonpath={.data.text}"),
        "YWJj"
    );
}

#[test]
fn pods_reach_the_outside_through_a_firewall_and_a_resolver_on_loopback() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let home = laptop.home().display();
    netns::script(&format!(
        "ip netns add outside
         ip link add wire type veth peer name eth0 netns outside
         ip link set wire master uplink up
         ip -n outside address add 10.99.0.254/24 dev eth0
         ip -n outside link set eth0 up
         echo reached > {home}/index.html
         ip netns exec outside busybox httpd -h {home} > /dev/null 2>&1
         echo nameserver 127.0.0.53 > {home}/resolv.conf
         mount --bind {home}/resolv.conf /etc/resolv.conf
         iptables -P FORWARD DROP"
    ))
    .unwrap();
    let resolver = UdpSocket::bind("127.0.0.53:53").unwrap();
    std::thread::spawn(move || resolve_all_to([10, 99, 0, 254], &resolver));
    let rules = || netns::script("iptables -S").unwrap();
    let before = rules();

    laptop.cluster("create first");
    laptop.cluster("create second --image image.tar");
    laptop.apply(&web_pod("client", "server-1"));
    let fetch = "exec client -- timeout 3 wget -qO- http://outside.example.";
    laptop.await_kubectl(fetch, "reached");
    laptop.cluster("delete first");
    netns::script("nft flush ruleset; iptables -P FORWARD DROP").unwrap();
    laptop.await_kubectl(fetch, "reached");
    laptop.cluster("delete second");
    assert_eq!(rules(), before);
}

#[test]
fn ten_clusters_are_created_at_once_under_sudo() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let (before, home) = (laptop.traces(), laptop.home().display());
    netns::script(&format!(
        "chown 4321 {home}
         (cat /etc/passwd; echo user:x:4321:4321::{home}:/bin/sh) > {home}/passwd
         mount --bind {home}/passwd /etc/passwd"
    ))
    .unwrap();
    let names = Vec::from_iter((0..10).map(|number| format!("c{number}")));
    std::thread::scope(|scope| {
        for name in &names {
            let mut create = laptop.cluster_command(&format!("create {name}"));
            create.envs([
                ("SUDO_UID", "4321"),
                ("SUDO_GID", "4321"),
                ("HOME", "/nonexistent"),
            ]);
            scope.spawn(move || result(output(&mut create, DEADLINE * 2).unwrap()).unwrap());
        }
    });
    for path in [".kube", ".kube/config"] {
        assert_eq!(laptop.home().join(path).metadata().unwrap().uid(), 4321);
    }
    for name in &names {
        assert_eq!(
            laptop.kubectl(&format!("--context {name} {NODE_NAMES}")),
            "server-1"
        );
    }
    laptop.cluster(&format!("delete {}", names.join(" ")));
    netns::script("umount /etc/passwd").unwrap();
    assert_eq!(laptop.traces(), before);
}

#[test]
fn an_interrupted_create_is_undone() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let before = laptop.traces();
    for signal in [Signal::INT, Signal::KILL] {
        let mut create = laptop.cluster_command("create dev --servers 3");
        let mut create = create.stderr(Stdio::null()).spawn().unwrap();
        let data_dir = laptop.state_dir().join("dev/nodes/server-1/lib/pintle/pki");
        wait_until(|| data_dir.exists());
        harness::signal(&mut create, signal).unwrap();
        assert!(!create.wait().unwrap().success());
        if signal == Signal::KILL {
            assert_eq!(laptop.list()[0]["status"], "Incomplete");
            laptop.refused("start dev", "pintle cluster delete dev");
            laptop.cluster("create dev");
            laptop.cluster("delete dev");
        }
        assert_eq!(laptop.traces(), before);
        assert!(laptop.list().is_empty());
    }
}

/// Leaves only the state directory of the first cluster.
fn reboot(laptop: &Laptop) {
    let cgroups = laptop.cgroups(&laptop.list()[0]);
    let cgroups = Vec::from_iter(cgroups.iter().map(|it| it.display().to_string())).join(" ");
    netns::script(&format!(
        "while pids=$(find {cgroups} -name cgroup.procs -exec cat {{}} + 2>/dev/null | sort -u); [ -n \"$pids\" ]
         do for pid in $pids; do [ $pid = 0 ] || kill -KILL $pid 2>/dev/null || true; done; done
         find {cgroups} -depth -type d -delete || true
         ip link delete pintle-local
         nft flush ruleset
         rm -r /run/pintle/clusters
         echo 0 > /proc/sys/net/ipv4/ip_forward"
    ))
    .unwrap();
}

/// A DNS server that has one address for every name, and no other records.
fn resolve_all_to(address: [u8; 4], socket: &UdpSocket) {
    let mut query = [0; 512];
    while let Ok((_, client)) = socket.recv_from(&mut query) {
        let end = 12 + query[12..].iter().position(|byte| *byte == 0).unwrap() + 5;
        let is_a = query[end - 4..end - 2] == [0, 1];
        let mut response = query[..end].to_vec();
        response[2..12].copy_from_slice(&[0x81, 0x80, 0, 1, 0, is_a.into(), 0, 0, 0, 0]);
        if is_a {
            // The question's name, type A, class IN, no caching, four bytes.
            response.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4]);
            response.extend(address);
        }
        socket.send_to(&response, client).unwrap();
    }
}
