//! The test's network namespaces, with their servers and clients.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use harness::netns;

/// ```text
/// outside 192.0.2.1 ── 192.0.2.2 node 10.244.0.1 ── bridge ── p1 10.244.0.2, p2 10.244.0.3
/// ```
/// A bridge sends a packet back to its source port only in hairpin mode, which the CNI plugin must set. Without it no
/// pod reaches itself through a Service.
const NETWORKS: &str = "
ip netns add outside
ip link add eth0 type veth peer name eth0 netns outside
ip address add 192.0.2.2/24 dev eth0
ip link set eth0 up
ip netns exec outside ip address add 192.0.2.1/24 dev eth0
ip netns exec outside ip link set eth0 up
ip route add default via 192.0.2.1
ip netns exec outside ip route add 192.0.2.200/31 via 192.0.2.2
ip link add pods type bridge
ip address add 10.244.0.1/24 dev pods
ip link set pods up
for pod in 1 2; do
  ip netns add p$pod
  ip link add p$pod type veth peer name eth0 netns p$pod
  ip link set p$pod master pods up
  ip link set p$pod type bridge_slave hairpin on
  ip netns exec p$pod ip address add 10.244.0.$((pod + 1))/24 dev eth0
  ip netns exec p$pod ip link set eth0 up
  ip netns exec p$pod ip link set lo up
  ip netns exec p$pod ip route add default via 10.244.0.1
done
";

/// Creates the namespaces. Each pod responds over TCP and UDP with its name and the client's address.
pub(crate) fn make() {
    netns::script(NETWORKS).unwrap();
    for pod in ["p1", "p2"] {
        let listen = (Ipv4Addr::UNSPECIFIED, 8080);
        let (tcp, udp) = netns::within(pod, move || {
            (
                TcpListener::bind(listen).unwrap(),
                UdpSocket::bind(listen).unwrap(),
            )
        })
        .unwrap()
        .join()
        .unwrap()
        .unwrap();
        std::thread::spawn(move || {
            while let Ok((mut stream, peer)) = tcp.accept() {
                let _ = write!(stream, "{pod} saw {}", peer.ip());
            }
        });
        std::thread::spawn(move || {
            let mut buffer = [0; 16];
            while let Ok((_, peer)) = udp.recv_from(&mut buffer) {
                let _ = udp.send_to(pod.as_bytes(), peer);
            }
        });
    }
}

/// The response from an address, or the error. An empty `from` is the node's namespace.
pub(crate) fn fetch(from: &str, target: &str) -> String {
    let target: SocketAddr = target.parse().unwrap();
    let work = move || {
        let stream = TcpStream::connect_timeout(&target, Duration::from_secs(2));
        read_response(stream)
    };
    if from.is_empty() {
        return work();
    }
    netns::within(from, work).unwrap().join().unwrap().unwrap()
}

/// As [`fetch`], from a given source address.
pub(crate) fn fetch_from(from: &str, address: &str, target: &str) -> String {
    let command =
        format!("ip netns exec {from} ip route replace {target} src {address} via 192.0.2.2");
    netns::script(&command.replace(":80", "")).unwrap();
    fetch(from, target)
}

fn read_response(stream: std::io::Result<TcpStream>) -> String {
    let mut text = String::new();
    let read = stream.and_then(|mut stream| {
        stream.set_read_timeout(Some(Duration::from_secs(30)))?;
        stream.read_to_string(&mut text)
    });
    match read {
        Ok(_) => text,
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
            "connection refused".to_owned()
        }
        Err(error) if error.kind() == ErrorKind::TimedOut => "timed out".to_owned(),
        Err(error) => error.to_string(),
    }
}

/// A client over UDP that keeps its port.
pub(crate) fn datagrams(from: &str) -> UdpSocket {
    let open = || UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).unwrap();
    let socket = netns::within(from, open).unwrap().join().unwrap().unwrap();
    socket
        .set_read_timeout(Some(Duration::from_millis(300)))
        .unwrap();
    socket
}

/// Sends a datagram, and returns the response or the error.
pub(crate) fn datagram(socket: &UdpSocket, target: &str) -> String {
    let mut buffer = [0; 16];
    let received = socket
        .send_to(b"?", target)
        .and_then(|_| harness::uninterrupted(|| socket.recv(&mut buffer)));
    received.map_or_else(
        |error| error.to_string(),
        |length| String::from_utf8_lossy(&buffer[..length]).into_owned(),
    )
}
