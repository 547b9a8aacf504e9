//! Tests of the pod network. Pods and the node are network namespaces held by child processes, so the host is
//! unchanged. They need root.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::netlink::Netlink;
use super::{Network, Pod, Port, Protocol, Settings};

/// A network namespace that is deleted on drop.
struct Namespace(Child);

impl Namespace {
    fn new() -> Self {
        let mut child = Command::new("unshare")
            .args(["--net", "sh", "-c", "echo; exec cat"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.as_mut().unwrap())
            .read_line(&mut line)
            .unwrap();
        Self(child)
    }

    fn path(&self) -> PathBuf {
        format!("/proc/{}/ns/net", self.0.id()).into()
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

/// Runs a closure in a network namespace.
fn within<T: Send + 'static>(path: &Path, work: impl FnOnce() -> T + Send + 'static) -> T {
    let namespace = File::open(path).unwrap();
    let thread = std::thread::spawn(move || {
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
        work()
    });
    thread.join().unwrap()
}

/// Runs a test in a new network namespace, which acts as the node.
fn on_node<F: Future<Output = ()>>(test: impl FnOnce() -> F + Send + 'static) {
    let node = Namespace::new();
    within(&node.path(), || {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap()
            .block_on(async {
                let netlink = Netlink::here().unwrap();
                netlink.up("lo").await.unwrap();
                test().await;
            });
    });
}

/// Connects from one namespace to another, and returns the source IP that the server sees; `None` if it fails.
fn source_ip(from: &Path, target: &str, server: &Path) -> Option<String> {
    let listener = within(server, || TcpListener::bind("[::]:80").unwrap());
    listener.set_nonblocking(true).unwrap();
    let target: SocketAddr = target.parse().unwrap();
    let call = move || TcpStream::connect_timeout(&target, Duration::from_secs(3));
    let stream = within(from, call).ok();
    // The connection is established, so `accept` does not block.
    let source_ip = stream.as_ref().map(|_| listener.accept().unwrap().1);
    // Closing would not free the port while a child that another test has forked holds a copy of the descriptor.
    rustix::net::shutdown(&listener, rustix::net::Shutdown::Read).unwrap();
    source_ip.map(|source_ip| source_ip.ip().to_canonical().to_string())
}

fn pod(id: &str, namespace: &Namespace) -> Pod {
    Pod {
        id: id.to_owned(),
        netns: namespace.path(),
        ..Pod::default()
    }
}

fn settings(state: &Path) -> Settings {
    Settings {
        cni_conf_dir: state.join("net.d"),
        ..Settings::new(state)
    }
}

const NODE: &str = "/proc/thread-self/ns/net";

#[test]
fn pods_reach_each_other_and_the_node() {
    on_node(|| async {
        let state = tempfile::tempdir().unwrap();
        let network = Network::open(settings(state.path())).await.unwrap();
        assert!(matches!(network.ready(), Err(super::Error::NoCidr)));
        network.set_pod_cidr("10.99.7.0/24,fd99::/64");
        network.ready().unwrap();

        let (one, two) = (Namespace::new(), Namespace::new());
        let first = network.attach(&pod("one", &one)).await.unwrap();
        let second = network.attach(&pod("two", &two)).await.unwrap();
        assert_eq!(
            first,
            [
                "10.99.7.2".parse::<IpAddr>().unwrap(),
                "fd99::2".parse().unwrap()
            ]
        );
        assert_eq!(second[0].to_string(), "10.99.7.3");
        let node = std::fs::read_link(NODE).unwrap();
        assert_ne!(node, std::fs::read_link(one.path()).unwrap());
        let node = Path::new(NODE).to_owned();
        let call = |from: &Path, target, to: &Path| source_ip(from, target, to).unwrap();
        for (target, pod, from_node) in [
            ("10.99.7.3:80", "10.99.7.2", "10.99.7.1"),
            ("[fd99::3]:80", "fd99::2", "fd99::1"),
        ] {
            assert_eq!(call(&one.path(), target, &two.path()), pod);
            assert_eq!(call(&node, target, &two.path()), from_node);
        }
        assert_eq!(call(&one.path(), "10.99.7.1:80", &node), "10.99.7.2");
        assert_eq!(call(&one.path(), "[fd99::1]:80", &node), "fd99::2");

        // Attaching is idempotent.
        assert_eq!(network.attach(&pod("one", &one)).await.unwrap(), first);
        assert_eq!(call(&two.path(), "10.99.7.2:80", &one.path()), "10.99.7.3");
    });
}

#[test]
fn a_running_node_gains_a_second_pod_cidr() {
    on_node(|| async {
        let state = tempfile::tempdir().unwrap();
        let network = Network::open(settings(state.path())).await.unwrap();
        let (old, new) = (Namespace::new(), Namespace::new());
        network.set_pod_cidr("fd99::/64");
        network.attach(&pod("old", &old)).await.unwrap();
        network.set_pod_cidr("fd99::/64,10.99.7.0/24");
        let addresses = network.attach(&pod("new", &new)).await.unwrap();
        assert_eq!(format!("{addresses:?}"), "[fd99::3, 10.99.7.2]");
        let call = |from: &Path, target, to: &Path| source_ip(from, target, to).unwrap();
        assert_eq!(call(&old.path(), "[fd99::3]:80", &new.path()), "fd99::2");
        assert_eq!(
            call(Path::new(NODE), "10.99.7.2:80", &new.path()),
            "10.99.7.1"
        );
    });
}

#[test]
fn the_network_state_survives_a_restart() {
    on_node(|| async {
        let state = tempfile::tempdir().unwrap();
        let namespaces = [Namespace::new(), Namespace::new(), Namespace::new()];
        let range = "10.99.8.0/24";
        let network = Network::open(settings(state.path())).await.unwrap();
        network.set_pod_cidr(range);
        for (id, namespace) in ["a", "b"].iter().zip(&namespaces) {
            network.attach(&pod(id, namespace)).await.unwrap();
        }

        let network = Network::open(settings(state.path())).await.unwrap();
        network.set_pod_cidr(range);
        network.collect(&["b".to_owned()]).await.unwrap();
        let third = network.attach(&pod("c", &namespaces[2])).await.unwrap();
        assert_eq!(third[0].to_string(), "10.99.8.4");
        let source_ip = source_ip(&namespaces[2].path(), "10.99.8.3:80", &namespaces[1].path());
        assert_eq!(source_ip.unwrap(), "10.99.8.4");

        // Detaching is idempotent, and works without the pod's namespace.
        let [_, gone, alive] = namespaces;
        drop(gone);
        for _ in 0..2 {
            let vanished = Pod {
                id: "b".to_owned(),
                ..Pod::default()
            };
            network.detach(&vanished).await.unwrap();
            network.detach(&pod("c", &alive)).await.unwrap();
        }
        let interfaces = within(Path::new(NODE), || {
            std::fs::read_to_string("/proc/thread-self/net/dev").unwrap()
        });
        assert!(
            interfaces.contains("pintle0") && !interfaces.contains("veth"),
            "{interfaces}"
        );
    });
}

#[test]
fn host_ports_reach_pods_and_egress_is_masqueraded() {
    on_node(|| async {
        let node = Path::new(NODE);
        // An external network with one host.
        let state = tempfile::tempdir().unwrap();
        let outside = Settings {
            bridge: "world".to_owned(),
            pod_cidr: Some("192.0.2.0/24".to_owned()),
            ..settings(&state.path().join("world"))
        };
        let outside = Network::open(outside).await.unwrap();
        let (external, web, other) = (Namespace::new(), Namespace::new(), Namespace::new());
        outside.attach(&pod("world", &external)).await.unwrap();

        let network = Network::open(settings(state.path())).await.unwrap();
        network.set_pod_cidr("10.99.9.0/24");
        network.attach(&pod("other", &other)).await.unwrap();
        let port = |host_port, host_ip: Option<&str>| Port {
            protocol: Protocol::Tcp,
            container_port: 80,
            host_port,
            host_ip: host_ip.map(|ip| ip.parse().unwrap()),
        };
        let mut server = pod("web", &web);
        server.ports = vec![port(8080, None), port(8081, Some("192.0.2.1"))];
        network.attach(&server).await.unwrap();

        // Outgoing traffic is masqueraded.
        let call = |from: &Path, target, to: &Path| source_ip(from, target, to).unwrap();
        assert_eq!(
            call(&web.path(), "192.0.2.2:80", &external.path()),
            "192.0.2.1"
        );
        // From the external host, the node, another pod, and the pod itself.
        for (from, target) in [
            (external.path(), "192.0.2.1:8080"),
            (external.path(), "192.0.2.1:8081"),
            (node.to_owned(), "10.99.9.1:8080"),
            (node.to_owned(), "127.0.0.1:8080"),
            (other.path(), "192.0.2.1:8080"),
            (web.path(), "192.0.2.1:8080"),
        ] {
            let seen = source_ip(&from, target, &web.path());
            assert!(seen.is_some(), "{target} from {from:?}");
        }
        assert_eq!(source_ip(node, "10.99.9.1:8081", &web.path()), None);

        // After a restart, host ports are kept and can be released.
        let network = Network::open(settings(state.path())).await.unwrap();
        network.set_pod_cidr("10.99.9.0/24");
        network.attach(&pod("other", &other)).await.unwrap();
        assert!(source_ip(&external.path(), "192.0.2.1:8080", &web.path()).is_some());
        network.detach(&server).await.unwrap();
        assert_eq!(
            source_ip(&external.path(), "192.0.2.1:8080", &web.path()),
            None
        );
    });
}

#[test]
fn a_long_nftables_transaction_does_not_block_the_async_thread() {
    on_node(|| async {
        let state = tempfile::tempdir().unwrap();
        let network = Network::open(settings(state.path())).await.unwrap();
        network.set_pod_cidr("10.99.7.0/24");
        // Holds the lock as a transaction does, until this runtime's only thread has run something else.
        let (inner, (locked, is_locked)) = (network.inner.clone(), std::sync::mpsc::channel());
        let (release, released) = std::sync::mpsc::channel();
        let transaction = std::thread::spawn(move || {
            let _rules = inner.rules.lock();
            locked.send(()).unwrap();
            released.recv_timeout(Duration::from_secs(60))
        });
        is_locked.recv().unwrap();
        let other = async { release.send(()) };
        let (synced, _) = tokio::join!(biased; network.sync_rules(Vec::new()), other);
        synced.unwrap();
        assert_eq!(transaction.join().unwrap(), Ok(()));
    });
}
