use std::collections::BTreeSet;
use std::net::UdpSocket;
use std::time::Duration;

use harness::netns;

use super::Uplink;
use crate::netlink::needs_blocking_thread;

/// A host without a default route, between a neighbor on its uplink and a private network that also has a pod's address.
const NETWORK: &str = "
    sysctl -qw net.ipv4.ip_forward=0
    for side in 'lan 192.0.2' 'private 198.51.100'; do
        set -- $side
        ip netns add $1
        ip link add $1 type veth peer name eth0 netns $1
        ip address add $2.1/24 dev $1; ip link set $1 up
        ip -n $1 address add $2.2/24 dev eth0; ip -n $1 link set eth0 up; ip -n $1 route add default via $2.1
    done
    ip -n private address add 10.244.0.2/32 dev eth0; ip route add 10.244.0.0/24 via 198.51.100.2";

fn prepare(state: &tempfile::TempDir) -> Uplink {
    let (services, pods) = (
        "10.96.0.0/12".parse().unwrap(),
        "10.244.0.0/16".parse().ok(),
    );
    Uplink::prepare("192.0.2.1".parse().unwrap(), services, pods, state.path()).unwrap()
}

fn forwards() -> bool {
    netns::script("sysctl -n net.ipv4.ip_forward")
        .unwrap()
        .trim()
        == "1"
}

#[test]
fn forwarding_serves_only_the_cluster_and_is_restored() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script(NETWORK).unwrap();
    let (runtime, state) = (
        tokio::runtime::Runtime::new().unwrap(),
        tempfile::tempdir().unwrap(),
    );
    let start = || {
        let uplink = prepare(&state);
        netns::script("sysctl -qw net.ipv4.ip_forward=1").unwrap();
        runtime.block_on(uplink.repair(true)).unwrap();
        uplink
    };
    let clear = || {
        runtime
            .block_on(Uplink::clear(state.path(), &["pintle0"]))
            .unwrap()
    };
    let uplink = start();
    netns::script("nft flush ruleset").unwrap();
    runtime.block_on(uplink.repair(false)).unwrap();
    // With nothing to repair, this only reads from nftables.
    assert!(needs_blocking_thread(uplink.repair(false)));

    // Both datagrams take the same path, so the first to arrive shows that the other was dropped.
    let socket = |network| {
        let bind = || UdpSocket::bind("0.0.0.0:7000").unwrap();
        netns::within(network, bind).unwrap().join().unwrap()
    };
    let (neighbor, private) = (socket("lan").unwrap(), socket("private").unwrap());
    neighbor.send_to(b"routed", "198.51.100.2:7000").unwrap();
    neighbor.send_to(b"to pod", "10.244.0.2:7000").unwrap();
    let mut received = [0; 6];
    private
        .set_read_timeout(Some(Duration::from_secs(30)))
        .unwrap();
    private.recv(&mut received).unwrap();
    assert_eq!(&received, b"to pod");

    let route = netns::script("ip route get 10.96.0.1").unwrap();
    assert!(
        route.contains("dev lan table default src 192.0.2.1"),
        "{route}"
    );
    netns::script("ip link add pintle0 type bridge").unwrap();
    clear();
    let left = netns::script("nft list ruleset; ip route show table all proto 80").unwrap();
    assert_eq!((left.as_str(), forwards()), ("", false));

    // A local cluster keeps forwarding on, so the guard outlives the node.
    start();
    netns::script("ip link add pintle-local type bridge").unwrap();
    clear();
    assert!(netns::script("nft list ruleset").unwrap().contains("drop"));
    netns::script("ip link delete pintle-local; sysctl -qw net.ipv4.ip_forward=0").unwrap();

    // A laptop that has moved to another interface keeps out the neighbors of both.
    let mut guarded = BTreeSet::from(["wifi".to_owned()]);
    let moved = start();
    runtime
        .block_on(moved.repair_among(true, &mut guarded))
        .unwrap();
    let rules = netns::script("nft list ruleset").unwrap();
    for name in ["lan", "wifi"] {
        assert!(rules.contains(&format!("iifname \"{name}\"")), "{rules}");
    }
    clear();

    // Docker has started meanwhile, and from then on the host counts as a router.
    start();
    netns::script("ip link add docker0 type bridge").unwrap();
    clear();
    assert!(forwards());
    start();
    assert_eq!(netns::script("nft list ruleset").unwrap(), "");
    clear();
    assert!(forwards());
}

#[test]
fn ipv6_is_set_up_and_restored() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script(NETWORK).unwrap();
    netns::script("ip address add 2001:db8::1/64 dev lan nodad").unwrap();
    let show = "sysctl net.ipv6.conf.all.forwarding net.ipv6.conf.lan.accept_ra; nft list tables; ip -6 route show proto 80";
    let before = netns::script(show).unwrap();
    let (runtime, state) = (
        tokio::runtime::Runtime::new().unwrap(),
        tempfile::tempdir().unwrap(),
    );
    let (services, pods) = ("fd96::/112".parse().unwrap(), "fd44::/56".parse().ok());
    let uplink =
        Uplink::prepare("2001:db8::1".parse().unwrap(), services, pods, state.path()).unwrap();
    osutil::net::enable_ipv6_forwarding().unwrap();
    runtime.block_on(uplink.repair(true)).unwrap();
    runtime.block_on(crate::routes::clear()).unwrap();
    let during = netns::script(show).unwrap();
    for part in [
        "forwarding = 1",
        "accept_ra = 2",
        "ip6 pintle-forward",
        "fd96::/112 dev lan",
    ] {
        assert!(during.contains(part), "{during}");
    }
    runtime.block_on(Uplink::clear(state.path(), &[])).unwrap();
    assert_eq!(netns::script(show).unwrap(), before);
}
