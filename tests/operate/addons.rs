//! The built-in add-ons with real pods. The test's own namespace is the client outside the cluster.

mod daemons;
mod directories;
mod entry_points;
mod external_ips;
mod ingress;
mod load_balancer;
mod monitoring;
mod network_policy;
mod replaced;
mod volumes;

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use harness::machines::{IMAGE, Machine, Network};
use harness::{DEADLINE, eventually};
use serde_json::{Value, json};

/// Serves the client's address at `/cgi-bin/client`, and the pod's name at `/`.
const WEB_SERVER: &str = r#"mkdir -p /srv/cgi-bin; hostname > /srv/index.html
printf '#!/bin/sh\nprintf "\\r\\n%%s" "$REMOTE_ADDR"' > /srv/cgi-bin/client; chmod +x /srv/cgi-bin/client
httpd -p 0.0.0.0:8081 -h /srv; exec httpd -f -p 0.0.0.0:8080 -h /srv"#;

fn server(network: &Network) -> Machine {
    let mut server = network.machine("server", 0);
    server.start(&["up"]);
    server.import_image();
    server
}

/// A node on the other subnet, so that pods' traffic takes VXLAN.
fn join(network: &Network, server: &Machine) -> Machine {
    let mut node = network.machine("node", 1);
    node.start(&["join", "--token", &server.token("node")]);
    node.import_image();
    server.await_kubectl("wait --for=condition=Ready node/node -o name", "node/node");
    node
}

/// A pod with the label `app: <name>` that runs a script on a node.
fn pod(name: &str, node: &str, script: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}},
        "spec": {
            "nodeSelector": {"kubernetes.io/hostname": node}, "terminationGracePeriodSeconds": 0,
            "containers": [{"name": "main", "image": IMAGE, "command": ["sh", "-c", script], "ports": [{"name": "web", "containerPort": 8080}]}],
        },
    })
}

/// A Service for the pods with the label `app: <name>`.
fn service(name: &str, port: u16) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
        "spec": {"selector": {"app": name}, "ports": [{"name": "web", "port": port, "targetPort": 8080}]},
    })
}

fn apply(server: &Machine, objects: &[Value]) {
    server.await_kubectl(
        "get serviceaccount default -o name",
        "serviceaccount/default",
    );
    server.apply(&json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string());
}

fn await_pods(server: &Machine) {
    server.kubectl("wait --for=condition=Ready pod --all --timeout=220s");
}

#[track_caller]
fn await_event(server: &Machine, text: &str) {
    let events = || server.kubectl("get events --all-namespaces");
    assert!(
        eventually(DEADLINE, || events().contains(text)),
        "no {text:?} in {}",
        events()
    );
}

/// The response to a GET from outside the cluster.
fn fetch(address: SocketAddr, host: &str, path: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect_timeout(&address, Duration::from_secs(2))?;
    stream.set_read_timeout(Some(DEADLINE))?;
    write!(stream, "GET {path} HTTP/1.0\r\nHost: {host}\r\n\r\n")?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}

#[track_caller]
fn await_response(address: SocketAddr, host: &str, path: &str, text: &str) {
    let is_met = eventually(DEADLINE, || {
        fetch(address, host, path).is_ok_and(|it| it.contains(text))
    });
    assert!(is_met, "no {text:?} in {:?}", fetch(address, host, path));
}
