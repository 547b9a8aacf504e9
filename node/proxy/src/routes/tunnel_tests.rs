//! Traffic through the tunnel, between two nodes with a pod each.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};

use harness::{eventually, netns};

use super::*;

const LIMIT: Duration = Duration::from_secs(30);

/// The test's own namespace is the router. It has no route to pods, and every machine filters by reverse path.
///
/// ```text
/// p1 10.244.1.2 ── n1 10.1.0.2 ── router ── 10.2.0.2 n2 ── 10.244.2.2 p2
/// ```
const NETWORK: &str = "
echo 1 > /proc/sys/net/ipv4/ip_forward
for i in 1 2; do
  ip netns add n$i; ip netns add p$i
  ip link add r$i type veth peer name eth0 netns n$i
  ip address add 10.$i.0.1/24 dev r$i; ip link set r$i up
  ip netns exec n$i sh -ec \"
    echo 1 > /proc/sys/net/ipv4/ip_forward; echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter
    ip address add 10.$i.0.2/24 dev eth0; ip link set eth0 up; ip link set lo up; ip route add default via 10.$i.0.1
    ip link add pod type veth peer name eth0 netns p$i; ip address add 10.244.$i.1/24 dev pod; ip link set pod up\"
  ip netns exec p$i sh -ec \"
    ip address add 10.244.$i.2/24 dev eth0; ip link set eth0 up; ip route add default via 10.244.$i.1\"
done
";

#[test]
fn pods_on_other_subnets_are_reached_by_vxlan() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script(NETWORK).unwrap();
    sync(1, &[2]);
    sync(2, &[1]);
    let routes = on("n1", "ip route show proto 80");
    assert_eq!(
        routes.trim(),
        "10.244.2.0/24 via 10.2.0.2 dev pintle-vxlan onlink"
    );
    let listener = within("p2", || TcpListener::bind("10.244.2.2:80").unwrap());
    assert_eq!(transfer("p1", &listener), "10.244.1.2");
    assert_eq!(transfer("n1", &listener), "10.244.1.0");
    // The MSS was clamped: the pod has not needed path MTU discovery.
    assert!(!on("p1", "ip route get 10.244.2.2").contains("mtu"));
    datagrams();
    only_nodes_may_send_vxlan();

    // A sync without a change writes nothing.
    let state = "ip -o link show pintle-vxlan; ip -4 address show pintle-vxlan; ip route
                 ip -4 neighbor show dev pintle-vxlan; bridge fdb show dev pintle-vxlan";
    let before = on("n1", state);
    sync(1, &[2]);
    assert_eq!(on("n1", state), before);
    for damage in [
        "ip link delete pintle-vxlan",
        "ip link set pintle-vxlan down",
        "ip address flush dev pintle-vxlan",
        "ip route flush proto 80; ip neighbor flush dev pintle-vxlan nud all; nft flush ruleset",
        "bridge fdb delete 0a:59:0a:02:00:02 dev pintle-vxlan",
    ] {
        on("n1", damage);
        sync(1, &[2]);
        assert_eq!(transfer("n1", &listener), "10.244.1.0", "{damage}");
    }

    // Entries of a node that has left are removed, and those of an unreachable one stay.
    sync(1, &[2, 3]);
    assert!(on("n1", state).contains("10.3.0.2"));
    on("n1", "ip route delete default");
    sync(1, &[2]);
    let after = on("n1", state);
    assert!(!after.contains("10.3.0.2") && after.contains("10.244.2.0/24 via 10.2.0.2"));

    // The node is now on the link, so that nothing needs the device.
    on("n1", "ip route add 10.2.0.0/24 dev eth0");
    sync(1, &[2]);
    let left = "ip route show proto 80; ip link show type vxlan; nft list ruleset";
    assert_eq!(on("n1", left).trim(), "10.244.2.0/24 via 10.2.0.2 dev eth0");
    within("n2", || runtime().block_on(clear()).unwrap());
    assert_eq!(on("n2", left), "");

    let _taken = within("n2", || UdpSocket::bind("0.0.0.0:4789").unwrap());
    let error = try_sync(2, &[1]).unwrap_err();
    assert!(error.starts_with("UDP port 4789 is in use"), "{error}");
}

#[test]
fn either_family_carries_both() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script(NETWORK).unwrap();
    let ipv6 = "
        sysctl -qw net.ipv6.conf.all.forwarding=1
        for i in 1 2; do
          ip netns exec n$i sysctl -qw net.ipv6.conf.all.forwarding=1
          for a in fd00:$i::1 fe80::1; do ip address add $a/64 dev r$i nodad; done
          for a in fd44:$i::1 fe80::1; do ip -n n$i address add $a/64 dev pod nodad; done
          ip -n n$i address add fd00:$i::2/64 dev eth0 nodad; ip -n n$i route add fd00::/16 via fd00:$i::1
          ip -n p$i address add fd44:$i::2/64 dev eth0 nodad; ip -n p$i route add default via fd44:$i::1
        done";
    netns::script(ipv6).unwrap();
    let listen = |at: &'static str| within("p2", move || TcpListener::bind(at).unwrap());
    let (four, six) = (listen("10.244.2.2:80"), listen("[fd44:2::2]:80"));
    let pods = |node: u8| {
        [format!("10.244.{node}.0/24"), format!("fd44:{node}::/64")]
            .map(|it| it.parse::<Prefix>().unwrap())
    };
    for underlay in [["10.N.0.2", "fd00:N::2"], ["10.N.0.2"; 2], ["fd00:N::2"; 2]] {
        let addresses = |node: u8| {
            underlay.map(|it| {
                it.replace('N', &node.to_string())
                    .parse::<IpAddr>()
                    .unwrap()
            })
        };
        for (node, other) in [(1, 2), (2, 1), (1, 2)] {
            let topology = Topology {
                routes: pods(other).into_iter().zip(addresses(other)).collect(),
                own: Some(Endpoint {
                    outer: addresses(node).to_vec(),
                    inner: pods(node).map(Prefix::spare_address).to_vec(),
                }),
            };
            apply(node, topology).unwrap();
        }
        assert_eq!(transfer("p1", &four), "10.244.1.2");
        assert_eq!(transfer("p1", &six), "fd44:1::2");
        assert_eq!(transfer("n1", &six), "fd44:1::ffff:ffff:ffff:ffff");
        assert!(!on("p1", "ip route get fd44:2::2").contains("mtu"));
        let found = within("n1", || runtime().block_on(peers()).unwrap());
        assert_eq!(found, BTreeSet::from(addresses(2)));
    }
    a_node_port_cannot_close_the_tunnel();
    assert_eq!(transfer("p1", &six), "fd44:1::2");
    within("n1", || runtime().block_on(clear()).unwrap());
    assert_eq!(on("n1", "ip link show type vxlan; nft list ruleset"), "");
}

/// The second node forwards a port into a narrow route, and reports that route's MTU for its own address.
fn a_node_port_cannot_close_the_tunnel() {
    let node_port = r#"
        ip route add fd44:2::9 via fd44:2::2 mtu lock 1300
        nft add table ip6 port
        nft "add chain ip6 port early { type nat hook prerouting priority -100; }"
        nft add rule ip6 port early udp dport 30053 dnat to fd44:2::9"#;
    on("n2", node_port);
    let client = socket("n1", "[fd00:1::2]:0");
    let is_ignored = eventually(LIMIT, || {
        client.send_to(&[0; 1400], "[fd00:2::2]:30053").unwrap();
        let rules = on("n1", "nft list chain ip6 pintle-vxlan input");
        rules
            .lines()
            .any(|it| it.contains("@peers") && !it.contains("packets 0 "))
    });
    assert!(is_ignored);
    assert!(!on("n1", "ip route get fd00:2::2").contains("mtu"));
}

/// Datagrams above the MTU of the tunnel, and from a socket that is bound to the node's address.
fn datagrams() {
    let server = socket("p2", "0.0.0.0:53");
    let mut buffer = vec![0; 65_536];
    for (from, address, size) in [
        ("p1", "0.0.0.0:0", 60_000),
        ("p1", "0.0.0.0:0", 1472),
        ("n1", "10.1.0.2:0", 5000),
    ] {
        let client = socket(from, address);
        let echoed = eventually(LIMIT, || {
            client.send_to(&buffer[..size], "10.244.2.2:53").unwrap();
            while let Ok((length, peer)) = server.recv_from(&mut buffer) {
                server.send_to(&buffer[..length], peer).unwrap();
            }
            client.recv(&mut buffer).is_ok_and(|length| length == size)
        });
        assert!(echoed, "{size} bytes from {from}");
    }
}

/// The header of our network is dropped when it comes from the router or a pod; that of another network is not.
fn only_nodes_may_send_vxlan() {
    let (router, pod) = (
        UdpSocket::bind("0.0.0.0:0").unwrap(),
        socket("p1", "0.0.0.0:0"),
    );
    for sender in [router, pod] {
        for vni in [81, 80] {
            let header = [8, 0, 0, 0, 0, 0, vni, 0];
            sender.send_to(&header, "10.2.0.2:4789").unwrap();
        }
    }
    for (node, chain) in [("n2", "input"), ("n1", "forward")] {
        let rules = || on(node, &format!("nft list chain ip pintle-vxlan {chain}"));
        let dropped = eventually(LIMIT, || rules().contains("counter packets 1 "));
        assert!(dropped, "{}", rules());
    }
}

/// Sends a megabyte to the second pod and back, and returns the source address that the pod saw.
fn transfer(from: &str, listener: &TcpListener) -> String {
    let target = listener.local_addr().unwrap();
    let client = within(from, move || TcpStream::connect_timeout(&target, LIMIT)).unwrap();
    let (server, peer) = listener.accept().unwrap();
    let sent = vec![7; 1 << 20];
    for (mut writer, mut reader) in [(&client, &server), (&server, &client)] {
        let (sent, mut received) = (&sent, vec![0; sent.len()]);
        writer.set_write_timeout(Some(LIMIT)).unwrap();
        reader.set_read_timeout(Some(LIMIT)).unwrap();
        std::thread::scope(|scope| {
            scope.spawn(move || writer.write_all(sent).unwrap());
            reader.read_exact(&mut received).unwrap();
        });
        assert!(*sent == received);
    }
    peer.ip().to_string()
}

fn sync(node: u8, others: &[u8]) {
    try_sync(node, others).unwrap();
}

fn try_sync(node: u8, others: &[u8]) -> Result<(), String> {
    let route = |other: &u8| {
        let pods = format!("10.244.{other}.0/24").parse().unwrap();
        (pods, IpAddr::from([10, *other, 0, 2]))
    };
    let topology = Topology {
        routes: others.iter().map(route).collect(),
        own: Some(Endpoint {
            outer: vec![IpAddr::from([10, node, 0, 2])],
            inner: vec![IpAddr::from([10, 244, node, 0])],
        }),
    };
    apply(node, topology)
}

fn apply(node: u8, topology: Topology) -> Result<(), String> {
    within(&format!("n{node}"), move || {
        let done = runtime().block_on(Kernel::default().set(&topology));
        done.map_err(|error| error.to_string())
    })
}

/// A runtime without threads of its own, which would be in another namespace.
fn runtime() -> tokio::runtime::Runtime {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_all().build().unwrap()
}

fn socket(namespace: &str, address: &'static str) -> UdpSocket {
    let socket = within(namespace, move || UdpSocket::bind(address).unwrap());
    let timeout = Some(Duration::from_millis(50));
    socket.set_read_timeout(timeout).unwrap();
    socket
}

fn within<T: Send + 'static>(namespace: &str, work: impl FnOnce() -> T + Send + 'static) -> T {
    let thread = netns::within(namespace, work).unwrap();
    thread.join().unwrap().unwrap()
}

fn on(namespace: &str, lines: &str) -> String {
    netns::script(&format!("ip netns exec {namespace} sh -ec '{lines}'")).unwrap()
}
