//! The network of local clusters, on a laptop with VPNs, a firewall and other programs.

mod ports;
mod services;

use harness::{Process, netns, wait_for, wait_until};

use crate::laptop::{Laptop, web_pod};

/// The size of the file that the outside serves. It takes many full packets.
const FILE_SIZE: usize = 100_000;
const OUTSIDE: &str = "192.0.2.1";
const OUTSIDE_IPV6: &str = "[2001:db8::1]";

#[test]
fn downloads_pass_a_small_mtu_that_appears_before_or_after_the_start() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    add_outside(&laptop);
    shell("ip link set uplink mtu 1400");
    laptop.cluster("create dev --nodes 1 --ip-family dual --wireguard --image image.tar");
    let mtu =
        |node: &str| laptop.cluster(&format!("shell dev {node} -- cat /sys/class/net/eth0/mtu"));
    assert_eq!(mtu("node-1"), "1400\n");
    laptop.apply(&web_pod("near", "server-1"));
    laptop.apply(&web_pod("far", "node-1"));
    laptop.await_kubectl("exec near -- cat /sys/class/net/eth0/mtu", "1400");
    laptop.await_kubectl("exec far -- hostname", "far");

    shell("ip link set vpn mtu 1280");
    let download = |pod: &str, host: &str| {
        laptop.kubectl(&format!(
            "exec {pod} -- timeout 60 wget -qO /srv/file http://{host}/file"
        ));
        assert_eq!(
            laptop
                .kubectl(&format!("exec {pod} -- cat /srv/file"))
                .len(),
            FILE_SIZE
        );
    };
    download("far", OUTSIDE);
    download("far", OUTSIDE_IPV6);
    let far = laptop.kubectl("get pod far -o jsonpath={.status.podIPs[*].ip}");
    let (ipv4, ipv6) = far.split_once(' ').unwrap();
    for host in [ipv4.to_owned(), format!("[{ipv6}]")] {
        laptop.await_kubectl(
            &format!("exec near -- timeout 3 wget -qO- http://{host}"),
            "far",
        );
        download("near", &host);
    }

    // Nodes on one switch must agree, whatever the uplink has become.
    shell("ip link set uplink mtu 1500");
    laptop.cluster("node add dev");
    assert_eq!(mtu("node-2"), "1400\n");
}

#[test]
fn clusters_start_beside_a_vpn_and_the_remedy_works() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    add_outside(&laptop);
    shell("ip route add 0.0.0.0/1 dev vpn; ip route add 128.0.0.0/1 dev vpn");
    laptop.cluster("create dev");
    laptop.cluster("stop dev");
    shell("ip route add 10.0.0.0/8 dev vpn");
    let warnings = warnings_of(&laptop, "start dev");
    assert!(
        warnings.contains("10.213.1.0/24 hides that part of 10.0.0.0/8 on vpn"),
        "{warnings}"
    );
    laptop.kubectl("create namespace kept");
    laptop.cluster("stop dev");

    shell("ip route add 10.213.1.0/25 dev vpn table 52");
    laptop.refused("start dev", "`pintle cluster clone dev NEW`");
    laptop.cluster("clone dev moved");
    laptop.kubectl("get namespace kept");
    assert_eq!(laptop.list()[1]["subnet"], "172.27.1.0/24");

    shell("ip route flush table 52; iptables -P FORWARD DROP");
    laptop.cluster("start dev");
    await_outside(&laptop, "dev");
    await_outside(&laptop, "moved");
}

#[test]
fn a_vpn_with_policy_routing_does_not_take_the_nodes_traffic() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    add_outside(&laptop);
    let rules = || shell("ip -4 rule; ip -6 rule");
    let before = rules();
    laptop.cluster("create dev --ip-family ipv6");
    assert_eq!(rules(), before);
    let both = |command: &str| shell(&format!("ip -4 {command}; ip -6 {command}"));
    both("route add default dev vpn table 52");
    for priority in [5270, 100] {
        both(&format!("rule add priority {priority} lookup 52"));
        laptop.await_kubectl("get nodes --request-timeout 3s", "server-1");
        await_outside(&laptop, "dev");
    }
    laptop.cluster("stop dev");
    laptop.cluster("start dev");
    laptop.cluster("delete dev");
    both("rule delete priority 100");
    both("rule delete priority 5270");
    assert_eq!(rules(), before);
}

#[test]
fn a_node_on_the_host_and_a_local_cluster_both_pass_the_firewall() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    add_outside(&laptop);
    shell(
        "iptables -P FORWARD DROP
         nft add table inet filter
         nft add chain inet filter forward '{ type filter hook forward priority 0; policy drop; }'",
    );
    let rules = || shell("iptables -S; nft list table inet filter");
    let before = rules();
    let node = HostNode::start(&laptop);
    wait_until(|| rules().contains("-i pintle0") && rules().contains("\"pintle0\""));
    let with_node = rules();

    laptop.cluster("create dev");
    await_outside(&laptop, "dev");
    laptop.refused("edit dev --route-services", "this machine's own node uses");
    laptop.cluster("stop dev");
    assert_eq!(rules(), with_node);

    laptop.cluster("start dev");
    drop(node);
    await_outside(&laptop, "dev");
    laptop.cluster("delete dev");
    assert_eq!(rules(), before);
}

#[test]
fn forwarding_is_limited_until_the_last_of_a_node_and_a_local_cluster_has_gone() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    add_outside(&laptop);
    let guard = || shell("nft list table ip pintle-forward 2>/dev/null || true");
    let forwarding = || shell("cat /proc/sys/net/ipv4/ip_forward");

    laptop.cluster("create dev");
    let node = HostNode::start(&laptop);
    wait_until(|| guard().contains("10.244.0.0/16"));
    laptop.cluster("stop dev");
    assert!(guard().contains("drop"));
    drop(node);
    assert_eq!(forwarding().trim(), "0");

    let node = HostNode::start(&laptop);
    laptop.cluster("start dev");
    drop(node);
    assert!(guard().contains("drop"));
    wait_until(|| guard().contains("10.213.1.1"));
    laptop.cluster("delete dev");
    assert_eq!(forwarding().trim(), "0");
}

#[test]
fn ipv6_forwarding_is_limited_beside_an_ipv4_node_once_there_is_a_route() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let _node = HostNode::start(&laptop);
    laptop.cluster("create dev --ip-family dual");
    add_outside(&laptop);
    shell("ip -6 route replace default via 2001:db8::1");
    wait_until(|| shell("nft list table ip6 pintle-forward 2>/dev/null || true").contains("drop"));
    assert!(shell("nft list table ip pintle-forward").contains("10.244.0.0/16"));
}

#[test]
fn forwarding_is_limited_on_each_uplink_also_under_a_vpn() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let await_guard = |interface: &str| {
        let rule = format!("iifname \"{interface}\"");
        wait_until(|| {
            shell("nft list table ip pintle-forward 2>/dev/null || true").contains(&rule)
        });
    };
    shell(
        "sysctl -qw net.ipv4.ip_forward=0
         ip link add vpn up type bridge; ip address add 192.0.2.1/24 dev vpn; ip route add 128.0.0.0/1 dev vpn",
    );
    laptop.cluster("create dev");
    await_guard("vpn");
    await_guard("uplink");

    shell(
        "ip link add wifi up type bridge; ip address add 198.51.100.1/24 dev wifi
         ip route replace default via 198.51.100.254",
    );
    await_guard("wifi");
    await_guard("uplink");
}

#[test]
fn pods_and_nodes_resolve_the_host_and_the_nodes_without_a_resolver() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    cover(
        &laptop,
        "resolv.conf",
        "nameserver 127.0.0.53\nsearch office.example\n",
    );
    let home = laptop.home().display();
    shell(&format!(
        "echo laptop > {home}/index.html; busybox httpd -p 8000 -h {home} > /dev/null 2>&1"
    ));
    laptop.cluster("create dev --image image.tar");
    laptop.cluster("node add dev");
    for (node, name, address) in [
        ("server-1", "node-1", "10.213.1.3"),
        ("node-1", "server-1", "10.213.1.2"),
        ("node-1", "host.pintle.internal", "10.213.1.1"),
    ] {
        for transport in ["edns0", "use-vc"] {
            let found = laptop.cluster(&format!(
                "shell dev {node} -- env RES_OPTIONS={transport} getent ahosts {name}"
            ));
            assert!(found.starts_with(address), "{name}: {found}");
        }
    }
    laptop.apply(&web_pod("client", "node-1"));
    laptop.await_kubectl(
        "exec client -- wget -qO- http://host.pintle.internal:8000",
        "laptop",
    );
}

/// `pintle up` on the laptop itself. Dropping it runs `pintle down`.
struct HostNode<'a> {
    laptop: &'a Laptop,
    process: Process,
}

impl<'a> HostNode<'a> {
    fn start(laptop: &'a Laptop) -> Self {
        let mut up = laptop.command(harness::binary("pintle").unwrap());
        up.args(["up", "--data-dir", "host"]);
        let process = Process::start(&mut up, laptop.home().join("up.log"));
        let mut node = Self { laptop, process };
        node.process.wait_for_line(&["is ready after"]);
        node
    }
}

impl Drop for HostNode<'_> {
    fn drop(&mut self) {
        self.process.kill();
        let mut down = self.laptop.command(harness::binary("pintle").unwrap());
        // A failure shows in the rules that are left.
        let _ = down
            .args(["down", "--purge", "--data-dir", "host"])
            .output();
    }
}

#[track_caller]
fn shell(script: &str) -> String {
    netns::script(script).unwrap()
}

/// Mounts a file of the test over one in `/etc`.
fn cover(laptop: &Laptop, name: &str, content: &str) {
    let path = laptop.home().join(name);
    std::fs::write(&path, content).unwrap();
    shell(&format!("mount --bind {} /etc/{name}", path.display()));
}

/// The stderr of a `pintle cluster` command that succeeds.
fn warnings_of(laptop: &Laptop, arguments: &str) -> String {
    let done = laptop.cluster_command(arguments).output().unwrap();
    let warnings = String::from_utf8(done.stderr).unwrap();
    assert!(done.status.success(), "{arguments}: {warnings}");
    warnings
}

/// Adds the namespace `outside` with a web server, behind the link `vpn`, which silently drops what exceeds its MTU.
fn add_outside(laptop: &Laptop) {
    std::fs::write(laptop.home().join("file"), "x".repeat(FILE_SIZE)).unwrap();
    shell(&format!(
        "ip netns add outside
         ip link add vpn up type veth peer name eth0 netns outside
         ip address add 192.0.2.2/24 dev vpn
         ip address add 2001:db8::2/64 dev vpn nodad
         ip -n outside link set eth0 gso_max_segs 1 up
         ip -n outside address add {OUTSIDE}/24 dev eth0
         ip -n outside address add 2001:db8::1/64 dev eth0 nodad
         ip netns exec outside busybox httpd -h {} > /dev/null 2>&1",
        laptop.home().display()
    ));
}

/// Waits until a cluster's first server downloads the file of [`add_outside`].
fn await_outside(laptop: &Laptop, cluster: &str) {
    let fetch = format!("shell {cluster} -- timeout 3 busybox wget -qO- http://{OUTSIDE}/file");
    let size = || laptop.try_cluster(&fetch).map(|it| it.len());
    wait_for("a download", size, |it| *it == Ok(FILE_SIZE)).unwrap();
}
