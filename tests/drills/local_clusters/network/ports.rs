//! Published ports, and their changes.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::thread;
use std::time::Duration;

use harness::{DEADLINE, netns, wait_for_ok, wait_until};

use super::{shell, warnings_of};
use crate::laptop::Laptop;

#[test]
fn ports_change_while_other_connections_stay_open() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    laptop.cluster("create dev --nodes 1 --publish 8000:7000");
    serve_name(&laptop, "server-1", 7000);
    serve_name(&laptop, "node-1", 7000);
    serve_name(&laptop, "node-1", 7001);
    let open = connect(8000).unwrap();
    assert_eq!(ask(&open), "server-1");

    laptop.cluster("edit dev --publish 8001:7000@node-1 --publish 8001:7000/udp@node-1 --publish 8002:7001/udp");
    assert_eq!(ask(&connect(8001).unwrap()), "node-1");
    assert_eq!(ask_udp(8001), "node-1");
    // The first node refuses these, and they are more than the relay has sessions for.
    for _ in 0..300 {
        assert_eq!(ask_udp(8002), "node-1");
    }

    let before = laptop.list()[0]["published"].clone();
    let _taken = TcpListener::bind("127.0.0.1:8004").unwrap();
    let _beside = TcpListener::bind("127.0.0.2:8000").unwrap();
    laptop.refused(
        "edit dev --publish 8003:80 --publish 8004:80",
        "another port",
    );
    laptop.refused("edit dev --publish 8003:80@node-7", "server-1, node-1");
    laptop.refused(
        "edit dev --unpublish 8000 --publish 0.0.0.0:8000:80",
        "in use",
    );
    assert_eq!(laptop.list()[0]["published"], before);
    assert!(connect(8003).is_err());
    assert_eq!(ask(&connect(8000).unwrap()), "server-1");

    laptop.cluster("edit dev --unpublish 8001/udp");
    UdpSocket::bind("127.0.0.1:8001").unwrap();
    assert_eq!(ask(&connect(8001).unwrap()), "node-1");
    laptop.cluster("node remove dev node-1");
    wait_until(|| connect(8001).is_err());
    assert_eq!(ask(&open), "server-1");
}

#[test]
fn a_stopped_cluster_reserves_no_port_and_starts_without_its_own() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    laptop.cluster("create dev --api-port 6451 --publish 8000:7000 --publish 8001:7000");
    laptop.refused(
        "create other --publish 8000:80",
        "belongs to the cluster dev",
    );
    laptop.cluster("stop dev");
    laptop.cluster("edit dev --publish 8002:7000");
    laptop.cluster("create other --api-port 6451 --publish 8000:80");
    let _taken = TcpListener::bind("127.0.0.1:8001").unwrap();

    let warnings = warnings_of(&laptop, "start dev");
    assert!(warnings.contains("moved to port 6452"), "{warnings}");
    laptop.kubectl("--context dev get nodes");
    serve_name(&laptop, "server-1", 7000);
    assert_eq!(ask(&connect(8002).unwrap()), "server-1");
    let remedy = "edit dev --unpublish 127.0.0.1:8001";
    assert!(warnings.contains(remedy), "{warnings}");
    laptop.cluster(remedy);

    laptop.cluster("delete other");
    assert_eq!(
        ask(&wait_for_ok("the port to open", || connect(8000))),
        "server-1"
    );
}

/// Answers each line and each datagram on a port of a node of the first cluster with the node's name.
fn serve_name(laptop: &Laptop, node: &'static str, port: u16) {
    let clusters = laptop.list();
    let nodes = clusters[0]["nodes"].as_array().unwrap();
    let pid = &nodes.iter().find(|it| it["name"] == node).unwrap()["pid"];
    let namespace = format!("{node}-{port}");
    shell(&format!("ip netns attach {namespace} {pid}"));
    let address = ("0.0.0.0", port);
    let bind = move || {
        (
            TcpListener::bind(address).unwrap(),
            UdpSocket::bind(address).unwrap(),
        )
    };
    let bound = netns::within(&namespace, bind).unwrap();
    let (listener, socket) = bound.join().unwrap().unwrap();
    thread::spawn(move || {
        while let Ok((_, client)) = socket.recv_from(&mut [0]) {
            socket.send_to(node.as_bytes(), client).unwrap();
        }
    });
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || {
                for _ in BufReader::new(&stream).lines().map_while(Result::ok) {
                    writeln!(&stream, "{node}").unwrap();
                }
            });
        }
    });
}

fn connect(port: u16) -> io::Result<TcpStream> {
    TcpStream::connect(("127.0.0.1", port))
}

fn ask(mut stream: &TcpStream) -> String {
    stream.set_read_timeout(Some(DEADLINE)).unwrap();
    stream.write_all(b"\n").unwrap();
    BufReader::new(stream).lines().next().unwrap().unwrap()
}

fn ask_udp(port: u16) -> String {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.connect(("127.0.0.1", port)).unwrap();
    socket
        .set_read_timeout(Some(Duration::from_secs(2)))
        .unwrap();
    let mut reply = [0; 64];
    let length = wait_for_ok("a reply", || {
        socket.send(b"?").and_then(|_| socket.recv(&mut reply))
    });
    String::from_utf8_lossy(&reply[..length]).into_owned()
}
