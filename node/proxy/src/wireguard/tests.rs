//! Traffic through real devices: the kernel's where it has WireGuard, otherwise wireguard-go's.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::os::unix::fs::PermissionsExt as _;

use harness::{eventually, netns};
use serde_json::json;

use super::*;

const LIMIT: Duration = Duration::from_secs(90);

/// The test's own namespace routes between the server n1 and the nodes n2 and n3, each with a pod, but not between the
/// two nodes. It counts the UDP packets that are not WireGuard's.
const NETWORK: &str = "
echo 1 > /proc/sys/net/ipv4/ip_forward
nft 'table ip router {
  chain seen { type filter hook prerouting priority 0; udp dport != 51880 counter; }
  chain apart { type filter hook forward priority 0; iifname != r1 oifname != r1 drop; }
}'
for i in 1 2 3; do
  ip netns add n$i; ip netns add p$i
  ip link add r$i type veth peer name eth0 netns n$i
  ip address add 10.$i.0.1/24 dev r$i; ip link set r$i up
  ip netns exec n$i sh -ec \"
    cd /proc/sys/net; echo 1 | tee ipv4/ip_forward ipv4/conf/all/rp_filter ipv6/conf/all/forwarding
    ip address add 10.$i.0.2/24 dev eth0; ip link set eth0 up; ip link set lo up; ip route add default via 10.$i.0.1
    ip link add pod type veth peer name eth0 netns p$i; ip link set pod up
    ip address add 10.244.$i.1/24 dev pod; ip address add fd00:0:0:$i::1/64 dev pod nodad\"
  ip netns exec p$i sh -ec \"
    ip link set eth0 up; ip address add 10.244.$i.2/24 dev eth0; ip address add fd00:0:0:$i::2/64 dev eth0 nodad
    ip route add default via 10.244.$i.1; ip route add default via fd00:0:0:$i::1\"
done
";

/// Ends wireguard-go.
struct Cleanup;

impl Drop for Cleanup {
    fn drop(&mut self) {
        for node in 1..=3 {
            on_node(node, clear()).unwrap();
        }
    }
}

#[test]
fn pods_reach_each_other_through_a_relay_and_never_in_plain_text() {
    if !netns::isolate().unwrap() {
        return;
    }
    check().unwrap();
    netns::script(NETWORK).unwrap();
    let state = "ip -o link | cut -d: -f2; ip rule; ip -6 rule; ip route show table all proto 80; nft list ruleset";
    let (before, cleanup) = (on("n2", state), Cleanup);
    let converges = |from: &str, to: &str, address: &str| {
        eventually(LIMIT, || {
            (1..=3).for_each(|node| sync(node, 1..=3));
            echoes(from, to, address)
        })
    };
    for (from, to, address) in [
        ("p2", "p1", "10.244.1.2"),
        ("p2", "p3", "10.244.3.2"),
        ("p2", "p3", "fd00:0:0:3::2"),
        ("n3", "p2", "fd00:0:0:2::2"),
        ("p2", "n3", "10.3.0.2"),
    ] {
        assert!(converges(from, to, address), "from {from} to {address}");
    }
    let connected = on_node(2, connected_peers()).unwrap();
    assert_eq!(
        Vec::from_iter(connected.into_values()),
        [([10, 1, 0, 2], DEFAULT_PORT).into()]
    );

    let (device, _) = on_node(2, listener()).unwrap();
    for damage in [
        "ip route flush proto 80".to_owned(),
        format!("nft flush ruleset; ip link set {device} down"),
    ] {
        on("n2", &damage);
        assert!(!echoes("p2", "p1", "10.244.1.2"), "{damage}");
        assert!(converges("p2", "p3", "10.244.3.2"), "{damage}");
    }
    on("n2", "ip rule delete priority 80");
    assert!(!echoes("p2", "n1", "10.1.0.2"));
    let seen = || netns::script("nft list chain ip router seen").unwrap();
    assert!(seen().contains("packets 0 "), "{}", seen());
    assert!(converges("n2", "n1", "10.1.0.2") && !seen().contains("packets 0 "));

    // More peers than one netlink message holds.
    sync(1, 1..=250);
    let peers = || {
        on_node(1, async {
            Device::find().unwrap().read().await.unwrap().peers
        })
    };
    assert_eq!(
        peers().values().filter(|it| it.allowed.len() == 3).count(),
        249
    );
    sync(1, 1..=2);
    assert_eq!(peers().len(), 1);
    assert!(!echoes("p3", "p1", "10.244.1.2"));

    let taken = on_node(1, async {
        let _socket = UdpSocket::bind("0.0.0.0:7").unwrap();
        let own = WireGuard {
            port: 7,
            ..wireguard(1)
        };
        own.sync(&Mesh::default(), &mut Progress::default()).await
    });
    assert!(matches!(taken, Err(Error::PortInUse(7))), "{taken:?}");
    drop(cleanup);
    assert_eq!(on("n2", state), before);
}

#[test]
fn key_is_private_and_kept_unless_damaged_or_renamed() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("key");
    let load_as = |node| {
        WireGuard::new(node, Vec::new(), &path, 1)
            .unwrap()
            .key
            .public()
    };
    let load = || load_as("a");
    let first = load();
    assert_eq!(
        (
            load(),
            path.metadata().unwrap().permissions().mode() & 0o777
        ),
        (first, 0o600)
    );
    std::fs::write(&path, "damaged").unwrap();
    let second = load();
    assert!(second != first && load() == second);
    assert_ne!(load_as("b"), second);
}

#[test]
fn a_deleted_nodes_address_counts_for_a_while_unless_this_node_takes_it() {
    let [gone, taken] = [1, 2].map(|it| IpAddr::from([192, 0, 2, it]));
    let mut departed = departed::Departed::after(vec![taken]);
    let start = Instant::now();
    let mut counted = |mut current: BTreeSet<IpAddr>, periods: u32| {
        departed.add_to(&mut current, &[taken], start + departed::KEPT_FOR * periods);
        Vec::from_iter(current)
    };
    assert_eq!(counted([gone].into(), 0), [gone]);
    assert_eq!(counted([].into(), 1), [gone]);
    assert!(counted([].into(), 2).is_empty());
}

fn wireguard(node: u8) -> WireGuard {
    let cluster = ["10.244.0.0/16", "fd00::/48"]
        .map(|it| it.parse().unwrap())
        .into();
    WireGuard {
        node: node.to_string(),
        cluster,
        key: PrivateKey::new([node; 32]),
        port: DEFAULT_PORT,
        unsaved_key: None,
        max_mtu: None,
        proxies: Some(Proxies {
            user: 65_521,
            mark: 0x50,
        }),
    }
}

/// Syncs as after a restart. Nodes beyond the third do not exist.
fn sync(node: u8, members: impl Iterator<Item = u8>) {
    let info = |number: u8| {
        let (key, address) = match number {
            1..=3 => (wireguard(number).key.public(), format!("10.{number}.0.2")),
            _ => (key::PublicKey([number; 32]), format!("10.9.0.{number}")),
        };
        let role = if number == 1 {
            "control-plane"
        } else {
            "worker"
        };
        let node = json!({
            "metadata": {
                "labels": {format!("node-role.kubernetes.io/{role}"): ""},
                "annotations": {KEY_ANNOTATION: key.to_string(), TRUSTED_ANNOTATION: address},
            },
            "spec": {"podCIDRs": [format!("10.244.{number}.0/24"), format!("fd00:0:0:{number}::/64")]},
            "status": {"addresses": [{"type": "InternalIP", "address": address}]},
        });
        (
            number.to_string(),
            NodeInfo::of(serde_json::from_value(node).unwrap()),
        )
    };
    let (own, nodes) = (wireguard(node), Vec::from_iter(members.map(info)));
    let (mesh, _) = Mesh::of(
        &own.node,
        own.key.public(),
        &own.cluster,
        nodes.iter().map(|it| (&*it.0, &it.1)),
    );
    on_node(node, async move {
        own.sync(&mesh, &mut Progress::default()).await
    })
    .unwrap();
}

/// Whether a datagram above the MTU gets to an address in the namespace `to`, and back.
fn echoes(from: &str, to: &str, address: &str) -> bool {
    let socket = |namespace, address: &str| {
        let address = (address.parse::<IpAddr>().unwrap(), 0);
        let socket = within(namespace, move || UdpSocket::bind(address).unwrap());
        socket
            .set_read_timeout(Some(Duration::from_secs(1)))
            .unwrap();
        socket
    };
    let (client, server, mut buffer) = (socket(from, "::"), socket(to, address), [0; 3000]);
    let sent = client.send_to(&buffer, server.local_addr().unwrap());
    let received = sent.and_then(|_| server.recv_from(&mut buffer));
    let returned = received.and_then(|(_, peer)| server.send_to(&buffer, peer));
    returned.and_then(|_| client.recv(&mut buffer)).is_ok()
}

fn on_node<T: Send + 'static>(node: u8, work: impl Future<Output = T> + Send + 'static) -> T {
    within(&format!("n{node}"), || {
        tokio::runtime::Runtime::new().unwrap().block_on(work)
    })
}

fn within<T: Send + 'static>(namespace: &str, work: impl FnOnce() -> T + Send + 'static) -> T {
    netns::within(namespace, work)
        .unwrap()
        .join()
        .unwrap()
        .unwrap()
}

fn on(namespace: &str, lines: &str) -> String {
    netns::script(&format!("ip netns exec {namespace} sh -ec '{lines}'")).unwrap()
}
