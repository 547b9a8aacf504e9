//! `--route-services`.

use std::fs;

use harness::{netns, wait_for, wait_until};
use serde_json::json;

use super::{add_outside, cover, shell, warnings_of};
use crate::laptop::{Laptop, web_pod};

const HOSTS: &str = "127.0.0.1\tlocalhost\n\n# The user's own.\n";
const PRINTER: &str = "192.0.2.9 printer\n";

#[test]
fn the_host_reaches_the_services_of_two_clusters_by_address_and_name() {
    let Some(laptop) = isolated() else {
        return;
    };
    // As with Docker. Only the cluster's own rules then keep other machines out.
    shell("echo 1 > /proc/sys/net/ipv4/ip_forward");
    add_outside(&laptop);
    let before = laptop.traces();
    laptop.cluster("create one --route-services --image image.tar");
    let first = expose(&laptop, "first", "server-1");
    laptop.cluster("create two --route-services --nodes 1 --ip-family dual --image image.tar");
    let second = expose(&laptop, "second", "node-1");
    await_page("web.default.one.pintle.internal", "first");
    await_page("web.default.two.pintle.internal", "second");
    await_page(&first[0], "first");
    shell("ip -n outside route add default via 192.0.2.2");
    assert!(netns::script(&format!("ip netns exec outside {}", fetch(&first[0]))).is_err());

    let await_second = || {
        await_page(&second[0], "second");
        await_page(&format!("[{}]", second[1]), "second");
    };
    await_second();
    laptop.cluster("node stop two server-1 --grace-period 0s");
    await_second();
    await_page("web.default.two.pintle.internal", "second");

    shell(&format!("printf '{PRINTER}' >> /etc/hosts"));
    laptop.cluster("stop two --grace-period 0s");
    assert!(!hosts().contains(".two."));
    assert_eq!(shell("ip route show table all proto 81").lines().count(), 1);
    await_page("web.default.one.pintle.internal", "first");
    laptop.kubectl("--context one delete service web");
    wait_until(|| !hosts().contains("web."));
    laptop.cluster("delete one two");
    assert_eq!(hosts(), [HOSTS, PRINTER].concat());
    assert_eq!(laptop.traces(), before);
}

#[test]
fn clusters_with_the_same_range_take_turns() {
    let Some(laptop) = isolated() else {
        return;
    };
    laptop.cluster("create one");
    laptop.cluster("create two --image image.tar");
    let addresses = expose(&laptop, "second", "server-1");
    assert_eq!(hosts(), HOSTS);
    laptop.cluster("edit one --route-services");
    wait_until(|| hosts().contains("10.96.0.1 kubernetes.default.one.pintle.internal"));
    let remedy = "edit one --route-services=false";
    laptop.refused("edit two --route-services", remedy);
    laptop.cluster(remedy);
    assert_eq!(hosts(), HOSTS);

    // The uplink's network is part of the default range, and could hide the Service.
    shell("ip address flush dev uplink; mount -o remount,bind,ro /etc/hosts");
    let warnings = warnings_of(&laptop, "edit two --route-services");
    assert!(warnings.contains("only by address"), "{warnings}");
    await_page(&addresses[0], "second");
}

/// A laptop with its own `/etc/hosts`, and no resolver.
fn isolated() -> Option<Laptop> {
    let laptop = Laptop::isolated()?;
    cover(&laptop, "hosts", HOSTS);
    cover(&laptop, "resolv.conf", "nameserver 127.0.0.1\n");
    Some(laptop)
}

fn hosts() -> String {
    fs::read_to_string("/etc/hosts").unwrap()
}

/// Runs a pod behind the Service `web` in the current context, and returns the cluster IPs.
fn expose(laptop: &Laptop, name: &str, node: &str) -> Vec<String> {
    let mut pod = web_pod(name, node);
    pod["metadata"]["labels"] = json!({"app": "web"});
    laptop.apply(&pod);
    laptop.apply(&json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"},
        "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}], "ipFamilyPolicy": "PreferDualStack"},
    }));
    let addresses = laptop.kubectl("get service web -o jsonpath={.spec.clusterIPs[*]}");
    addresses.split(' ').map(str::to_owned).collect()
}

fn fetch(host: &str) -> String {
    format!("timeout 3 busybox wget -Y off -qO- 'http://{host}'")
}

fn await_page(host: &str, expected: &str) {
    let page = || netns::script(&fetch(host)).unwrap_or_default();
    wait_for(host, page, |it| it.trim() == expected);
}
