//! The pod network and cluster DNS on two subnets, behind host firewalls that deny by default.

use harness::machines::{IMAGE, Machine, Network};
use harness::{DEADLINE, eventually, output, wait_for, wait_until};
use serde_json::json;

/// Only the API server's port is open, and packets must pass a strict reverse-path filter.
const FIREWALL: &str = "echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter
nft -f - <<END
table inet filter {
  chain input {
    type filter hook input priority 0; policy drop
    iif lo accept; ct state established accept; tcp dport 6443 accept
  }
  chain forward { type filter hook forward priority 0; policy drop; }
}
END";
/// Opens the store's ports, as the manual says to do while a server joins.
const OPEN_STORE: &str = "nft insert rule inet filter input tcp dport 2379-2380 accept";
/// Counts the bytes of a page of 2 MiB.
const DOWNLOAD: &str = "timeout 20 wget -qO- http://$0/large | wc -c";
const SIZE: &str = "2097152";
const DNS_SERVERS: &str = "get endpointslices -n kube-system -l kubernetes.io/service-name=kube-dns \
    -o jsonpath={.items[*].endpoints[*].nodeName}";

#[test]
fn pods_talk_across_subnets_and_firewalls() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut one, mut two) = (network.machine("one", 0), network.machine("two", 1));
    for machine in [&one, &two] {
        machine.shell(FIREWALL);
    }
    one.start(&["up"]);
    // This pod is older than the tunnel.
    web(&one, &one);
    assert_eq!(one.shell("ip link show type vxlan"), "");
    two.start(&["join", "--token", &one.token("node")]);
    web(&one, &two);
    for (from, to) in [("one", "two"), ("two", "one")] {
        await_download(&one, from, to);
    }
    let port = one.kubectl("get service two -o jsonpath={.spec.ports[0].nodePort}");
    let pod = one.kubectl("get pod two -o jsonpath={.status.podIP}");
    let download = |target: &str| format!("curl -sm 20 --noproxy '*' {target}/large | wc -c");
    let from_router = harness::netns::script(&download(&format!("{}:{port}", one.address)));
    assert_eq!(from_router.unwrap().trim(), SIZE);
    assert_eq!(one.shell(&download(&pod)), SIZE);

    two.shell("ip link delete pintle-vxlan");
    await_download(&one, "one", "two");

    // A node serves its own pods only, and has no means to change that.
    one.await_kubectl(DNS_SERVERS, "one");
    for user in [
        "system:kube-proxy",
        "system:node:two --as-group=system:nodes",
    ] {
        let denied = one.try_kubectl(&format!(
            "auth can-i create endpointslices -n kube-system --as={user}"
        ));
        assert!(denied.is_err(), "{user}");
    }
    // Either machine's process is enough for the node's pods.
    two.kill();
    await_name(&two, "one");
    two.respawn();
    one.kubectl("create service clusterip late --tcp=80");
    // The killed process has left rules for its port, which the new one replaces once it has all names.
    let sockets = "ss -Hlun src 10.99.1.2 | grep -o '10.99.1.2:[0-9]*' || true";
    wait_until(|| {
        let address = two.shell(sockets);
        !address.is_empty() && two.shell("nft list table ip kube-proxy").contains(&address)
    });
    await_name(&two, "late");
    one.kill();
    await_name(&two, "late");

    two.pintle(&["down"]);
    let left = "ip link show type vxlan; ip route show proto 80; nft list ruleset | grep -i pintle || true";
    assert_eq!(two.shell(left), "");
}

#[test]
fn servers_find_each_other_behind_firewalls_after_a_reboot() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut one, mut two) = (network.machine("one", 0), network.machine("two", 1));
    for machine in [&one, &two] {
        machine.shell(&format!("{FIREWALL}\n{OPEN_STORE}"));
    }
    one.start(&["up"]);
    two.start(&["join", "--token", &one.token("server")]);
    one.await_kubectl(DNS_SERVERS, "one two");
    for (machine, other) in [(&one, &two), (&two, &one)] {
        let record = || std::fs::read_to_string(machine.data_dir().join("pintle.server")).unwrap();
        wait_until(|| record().contains(&other.address.to_string()));
    }
    for machine in [&mut one, &mut two] {
        machine.kill();
        machine.pintle(&["down"]);
        machine.shell(&format!("nft flush ruleset\n{FIREWALL}"));
    }
    one.respawn();
    two.respawn();
    one.wait_until_ready();
    two.wait_until_ready();
}

#[test]
fn a_node_without_routes_keeps_its_peers_in_the_firewall_through_a_restart() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut one, mut two) = (network.machine("one", 0), network.machine("two", 1));
    two.shell(FIREWALL);
    one.start(&["up", "--disable=pod-network"]);
    two.spawn(&["join", "--token", &one.token("node")]);
    let exceptions = |two: &Machine| two.shell("nft list chain inet filter PINTLE-INPUT || true");
    let peer = format!("ip saddr {} accept", one.address);
    wait_until(|| exceptions(&two).contains(&peer));
    let removed = "192.0.2.7";
    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": "removed"},
        "status": {"addresses": [{"type": "InternalIP", "address": removed}]},
    });
    one.apply(&node.to_string());
    wait_until(|| exceptions(&two).contains(removed));
    one.kubectl("delete node removed");
    wait_until(|| !exceptions(&two).contains(removed));

    // Without a server, nothing lists the nodes.
    one.kill();
    two.kill();
    two.shell("nft flush chain inet filter PINTLE-INPUT");
    two.respawn();
    wait_until(|| exceptions(&two).contains("accept"));
    let rewritten = exceptions(&two);
    assert!(rewritten.contains(&peer), "{rewritten}");
    assert!(!rewritten.contains(removed), "{rewritten}");
}

#[test]
fn a_node_of_a_server_without_a_node_has_dns() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut one, mut two) = (network.machine("one", 0), network.machine("two", 1));
    one.start(&[
        "up",
        "--no-node",
        &format!("--bind-address={}", one.address),
    ]);
    two.start(&["join", "--token", &one.token("node")]);
    await_name(&two, "kubernetes");
}

#[test]
fn a_node_of_the_last_release_has_dns() {
    if let Some(released) = harness::released_binary() {
        a_joined_node_has_dns(released);
    }
}

#[test]
fn a_node_that_joins_with_a_kubeconfig_has_dns() {
    a_joined_node_has_dns(harness::binary("pintle").unwrap());
}

fn a_joined_node_has_dns(program: std::path::PathBuf) {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut one = network.machine("one", 0);
    let mut two = network.machine("two", 0);
    two.program = program;
    one.start(&["up"]);
    let kubeconfig = one.data_dir().join("admin.kubeconfig");
    let kubeconfig = kubeconfig.to_str().unwrap();
    two.start(&["join", "--kubeconfig", kubeconfig, "--server", &one.url()]);
    await_name(&two, "kubernetes");
}

/// Starts a web server on a node, with a pod and a NodePort Service of the node's name.
fn web(server: &Machine, node: &Machine) {
    node.import_image();
    let name = &node.name;
    let serve = format!("head -c {SIZE} /dev/zero > /srv/large; exec httpd -f -p 80 -h /srv");
    let container = json!({
        "name": "web", "image": IMAGE, "command": ["sh", "-c", serve],
        "readinessProbe": {"tcpSocket": {"port": 80}, "periodSeconds": 1, "timeoutSeconds": 10},
    });
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}},
        "spec": {"nodeName": name, "terminationGracePeriodSeconds": 1, "containers": [container]},
    });
    server.await_kubectl(
        "get serviceaccount default -o name",
        "serviceaccount/default",
    );
    server.apply(&pod.to_string());
    server.kubectl(&format!("expose pod {name} --port=80 --type=NodePort"));
    server.kubectl(&format!(
        "wait --for=condition=Ready --timeout=100s pod/{name}"
    ));
}

/// Waits until one pod gets another's page by the name of its Service.
fn await_download(server: &Machine, from: &str, to: &str) {
    let mut command = server.command(harness::peers::kubectl().unwrap());
    command.args(["exec", from, "--", "sh", "-c", DOWNLOAD, to]);
    let download = || output(&mut command, DEADLINE).unwrap();
    wait_for(&format!("{from} to reach {to}"), download, |done| {
        done.stdout.trim_ascii() == SIZE.as_bytes()
    });
}

/// Waits until cluster DNS resolves a Service on a machine.
fn await_name(machine: &Machine, service: &str) {
    let dig = format!(
        "dig +short +time=1 +tries=1 @10.96.0.10 {service}.default.svc.cluster.local || true"
    );
    let is_resolved = eventually(DEADLINE, || machine.shell(&dig).starts_with("10."));
    assert!(is_resolved, "{}", machine.shell("nft list ruleset"));
}
