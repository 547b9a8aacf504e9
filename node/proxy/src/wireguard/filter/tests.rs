#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use harness::{eventually, netns};
use rustix::io::Errno;

use super::*;
use crate::testing::send_last_segment;

/// VXLAN stands in for the kernel's WireGuard. Unlike wireguard-go, both leave a packet with its socket when they wrap it.
const NETWORK: &str = "
ip link add uplink type veth peer name other
ip link add tunnel type vxlan id 1 remote 10.1.0.2 dstport 51880
for link in uplink other tunnel; do ip link set $link arp off addrgenmode none; ip link set $link up; done
ip address add 10.1.0.1/24 dev uplink
ip address add 10.244.1.0/16 dev tunnel
nft 'table ip seen {
  counter wrapped {}
  counter steered {}
  counter looped {}
  chain output {
    type filter hook output priority 0
    udp dport 51880 meta mark != 0 counter name looped
    udp dport 51880 meta skuid 0 counter name wrapped
    tcp dport 80 meta mark != 0 counter name steered
  }
}'
";

#[test]
fn the_tunnels_own_packets_stay_out_of_it() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script(NETWORK).unwrap();
    let mesh = Mesh {
        pods: vec!["10.244.1.0/24".parse().unwrap()],
        others: [IpAddr::from([10, 1, 0, 2])].into(),
        ..Mesh::default()
    };
    let cluster = ["10.244.0.0/16".parse().unwrap()];
    let proxies = Proxies {
        user: 0,
        mark: 0x50,
    };
    let filter = Filter::new("tunnel", 1420, &cluster, &mesh, Some(proxies));
    let mut batch = Batch::default();
    filter.write(&mut batch, &Table::new(Family::Ip, TABLE));
    nftables::apply(&batch).unwrap();

    for (endpoint, counter) in [("10.244.2.2:80", "wrapped"), ("10.1.0.2:80", "steered")] {
        let is_counted = eventually(Duration::from_secs(60), || {
            // Nothing responds: only the first packet matters.
            let _ =
                TcpStream::connect_timeout(&endpoint.parse().unwrap(), Duration::from_millis(50));
            has_packets(counter)
        });
        assert!(is_counted, "{counter}");
    }
    assert!(!has_packets("looped"));
}

/// Two nodes whose uplink carries no TCP. A second veth pair stands in for the tunnel.
const TWO_NODES: &str = "
for node in 1 2; do ip netns add node$node; done
for link in uplink tunnel; do
  ip -n node1 link add $link address 02:00:00:00:00:01 type veth peer name $link address 02:00:00:00:00:01 netns node2
done
for node in 1 2; do ip netns exec node$node sh -e <<END
  for link in lo uplink tunnel; do ip link set \\$link arp off addrgenmode none; ip link set \\$link up; done
  echo 2 >/proc/sys/net/ipv4/conf/tunnel/rp_filter
  ip address add 10.1.0.$node/24 dev uplink
  ip address add fd01::$node/64 dev uplink nodad
  ip address add 10.244.$node.0/16 dev tunnel
  ip address add fd44:$node::1/16 dev tunnel nodad
  for family in -4 -6; do ip \\$family rule add fwmark 0x1000 table 7; ip \\$family route add default dev tunnel table 7; done
  nft 'table inet wire { chain input { type filter hook input priority 0; iifname uplink meta l4proto tcp drop; }; }'
END
done
";

#[test]
fn a_proxy_keeps_its_nodes_address_and_is_answered_through_the_tunnel() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script(TWO_NODES).unwrap();
    on_node(1, || apply_filter(1, 2));
    on_node(2, || apply_filter(2, 1));
    for (proxy, backend) in addresses(1).into_iter().zip(addresses(2)) {
        let listener = on_node(2, move || TcpListener::bind((backend, 80)).unwrap());
        let _stream = on_node(1, move || TcpStream::connect((backend, 80)).unwrap());
        assert_eq!(listener.accept().unwrap().1.ip(), proxy);
    }
}

#[test]
fn a_segment_that_conntrack_has_forgotten_is_not_sent_in_plain_text() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script(NETWORK).unwrap();
    apply_filter(1, 2);
    let pod = [10, 244, 1, 0];
    let host = [10, 1, 0, 1];
    let node = [10, 1, 0, 2];
    let stranger = [10, 1, 0, 77];
    // There is no route for marked packets here, so those are dropped too.
    for (source, destination) in [(pod, stranger), (pod, node), (host, node)] {
        let sent = send_last_segment(source, destination);
        assert_eq!(sent, Err(Errno::PERM), "{source:?} to {destination:?}");
    }
    assert_eq!(send_last_segment(host, stranger), Ok(()));
}

fn on_node<T: Send + 'static>(node: u8, work: impl FnOnce() -> T + Send + 'static) -> T {
    let thread = netns::within(&format!("node{node}"), work).unwrap();
    thread.join().unwrap().unwrap()
}

fn addresses(node: u8) -> [IpAddr; 2] {
    [format!("10.1.0.{node}"), format!("fd01::{node}")].map(|it| it.parse().unwrap())
}

fn apply_filter(node: u8, peer: u8) {
    let pods = [format!("10.244.{node}.0/24"), format!("fd44:{node}::/64")];
    let mesh = Mesh {
        addresses: addresses(node).into(),
        pods: pods.iter().map(|it| it.parse().unwrap()).collect(),
        others: addresses(peer).into(),
        trusted: addresses(peer).into(),
        ..Mesh::default()
    };
    let cluster = ["10.244.0.0/16", "fd44::/16"].map(|it| it.parse().unwrap());
    let proxies = Proxies {
        user: 0,
        mark: 0x50,
    };
    let filter = Filter::new("tunnel", 1420, &cluster, &mesh, Some(proxies));
    let mut batch = Batch::default();
    for family in [Family::Ip, Family::Ip6] {
        filter.write(&mut batch, &Table::new(family, TABLE));
    }
    nftables::apply(&batch).unwrap();
}

fn has_packets(counter: &str) -> bool {
    let listed = netns::script(&format!("nft list counter ip seen {counter}")).unwrap();
    !listed.contains("packets 0 ")
}
