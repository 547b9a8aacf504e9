//! Node and pod subresources that the API server proxies, against a mock kubelet.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::SystemTime;

use harness::wait_until;
use parking_lot::Mutex;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Options};

type Stream = StreamOwned<ServerConnection, TcpStream>;

/// The request lines and headers that the mock received.
type Requests = Arc<Mutex<Vec<String>>>;

/// Serves connections until the test ends.
fn serve(listener: TcpListener, config: Arc<ServerConfig>, requests: Requests) {
    thread::spawn(move || {
        for socket in listener.incoming() {
            let (config, requests) = (config.clone(), requests.clone());
            thread::spawn(move || {
                let connection = ServerConnection::new(config).unwrap();
                // Failed handshakes are ignored.
                let _ = respond(StreamOwned::new(connection, socket.unwrap()), &requests);
            });
        }
    });
}

fn respond(mut stream: Stream, requests: &Requests) -> std::io::Result<()> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        stream.read_exact(&mut byte)?;
        head.extend_from_slice(&byte);
    }
    let head = String::from_utf8_lossy(&head).into_owned();
    requests.lock().push(head.clone());
    let target = head.split(' ').nth(1).unwrap_or_default();
    let reply = match target.split('?').next().unwrap_or_default() {
        path if path.starts_with("/containerLogs/default/two/a") => {
            "HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nhello\n".to_owned()
        }
        path if path.starts_with("/containerLogs/") => {
            "HTTP/1.1 400 Bad Request\r\nContent-Length: 11\r\n\r\nnot running".to_owned()
        }
        path if path.starts_with("/exec/") || path.starts_with("/portForward/") => {
            let response = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\
                        X-Stream-Protocol-Version: v4.channel.k8s.io\r\n\r\n";
            stream.write_all(response.as_bytes())?;
            stream.flush()?;
            let mut chunk = [0; 1024];
            loop {
                let count = stream.read(&mut chunk)?;
                if count == 0 {
                    return Ok(());
                }
                stream.write_all(&chunk[..count].to_ascii_uppercase())?;
                stream.flush()?;
            }
        }
        "/moved" => {
            "HTTP/1.1 302 Found\r\nLocation: /logs/?a=b\r\nContent-Length: 0\r\n\r\n".to_owned()
        }
        _ => {
            let length = head.to_ascii_lowercase();
            let length = length.split("content-length: ").nth(1);
            let length = length.and_then(|rest| rest.split('\r').next()?.parse().ok());
            let mut body = vec![0; length.unwrap_or(0)];
            stream.read_exact(&mut body)?;
            format!(
                "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{target}",
                target.len()
            )
        }
    };
    stream.write_all(reply.as_bytes())?;
    stream.flush()
}

/// Starts a cluster whose node is the mock. Also returns the mock's requests and address.
fn start() -> (Cluster, Requests, SocketAddr, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let names = pki::Names {
        node: "test".to_owned(),
        host: "test".to_owned(),
        ..pki::Names::default()
    };
    let certificates = pki::ensure(dir.path(), &names, SystemTime::now()).unwrap();
    let flag = |name: &str, path: &PathBuf| format!("--{name}={}", path.display());
    let client = &certificates.kubelet_client;
    let options = Options {
        certificates: Some(dir.path().to_owned()),
        flags: vec![
            flag("kubelet-client-certificate", &client.cert),
            flag("kubelet-client-key", &client.key),
            flag("kubelet-certificate-authority", &certificates.ca.cert),
        ],
        ..Options::default()
    };
    let certificate = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut roots = RootCertStore::empty();
    roots.add(certificate(&certificates.ca.cert_pem)).unwrap();
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone());
    let own = &certificates.api_server;
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(verifier.build().unwrap())
        .with_single_cert(
            vec![certificate(&own.cert_pem)],
            PrivateKeyDer::from_pem_slice(own.key_pem.as_bytes()).unwrap(),
        )
        .unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let requests = Requests::default();
    serve(listener, Arc::new(config), requests.clone());
    let cluster = Cluster::start_with(&options);
    let admin = cluster.admin();
    admin.make("/api/v1/nodes", &json!({"metadata": {"name": "n"}}));
    let status = json!({"status": {"addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": address.port()}}}});
    let patched = admin.json("PATCH", "/api/v1/nodes/n/status", &status);
    assert_eq!(patched.code, 200, "{}", patched.text());
    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    admin.make(accounts, &json!({"metadata": {"name": "default"}}));
    for (name, node, containers) in [
        ("one", "n", vec!["a"]),
        ("two", "n", vec!["a", "b"]),
        ("lost", "", vec!["a"]),
    ] {
        let containers: Vec<Value> = containers
            .iter()
            .map(|name| json!({"name": name, "image": "i"}))
            .collect();
        let pod = json!({"metadata": {"name": name}, "spec": {"nodeName": node, "containers": containers}});
        admin.make("/api/v1/namespaces/default/pods", &pod);
    }
    (cluster, requests, address, dir)
}

const PODS: &str = "/api/v1/namespaces/default/pods";

mod long {
    use super::*;

    #[test]
    fn logs_are_proxied_to_the_kubelet() {
        let (cluster, requests, _, _dir) = start();
        assert_eq!(
            cluster.kubectl(&["logs", "two", "-c", "a", "--tail=5"]),
            "hello"
        );
        let last_request = requests.lock().last().unwrap().clone();
        assert!(
            last_request.starts_with("GET /containerLogs/default/two/a?tailLines=5 "),
            "{last_request}"
        );
        let admin = cluster.admin();
        for (path, code, message) in [
            (
                "two/log",
                400,
                "a container name must be specified for pod two, choose one of: [a b]",
            ),
            (
                "two/log?container=x",
                400,
                "container x is not valid for pod two",
            ),
            ("one/log", 400, "not running"),
            ("none/log", 404, "pods \"none\" not found"),
            (
                "lost/exec?command=x&stdout=1",
                400,
                "pod lost does not have a host assigned",
            ),
            (
                "one/exec?command=x&stdout=1",
                400,
                "Upgrade request required",
            ),
        ] {
            let reply = admin.get(&format!("{PODS}/{path}"));
            let status: Value = serde_json::from_slice(&reply.body).unwrap();
            assert_eq!(reply.code, code, "{path}: {status}");
            assert_eq!(status["message"], message, "{path}");
        }
        let plain = admin.send(
            "GET",
            &format!("{PODS}/lost/log"),
            &["Accept: text/plain"],
            b"",
        );
        assert_eq!((plain.code, plain.body.len()), (204, 0));
    }

    #[test]
    fn streams_go_both_ways() {
        let (cluster, requests, _, _dir) = start();
        let admin = cluster.admin();
        let path = format!("{PODS}/one/exec?command=cat&stdin=true&stdout=true");
        let upgrade = [
            "Connection: Upgrade",
            "Upgrade: SPDY/3.1",
            "X-Stream-Protocol-Version: v4.channel.k8s.io",
        ];
        let mut wire = admin.connect().unwrap();
        wire.write(&admin.request("POST", &path, &upgrade, b""))
            .unwrap();
        let head = wire.head().unwrap();
        assert_eq!(head.code, 101);
        let protocol = head
            .headers
            .iter()
            .find(|(name, _)| name == "x-stream-protocol-version");
        assert_eq!(protocol.unwrap().1, "v4.channel.k8s.io");
        for text in ["first", "second"] {
            wire.write(text.as_bytes()).unwrap();
            assert_eq!(
                wire.take(text.len()).unwrap(),
                text.to_uppercase().as_bytes()
            );
        }
        let last_request = requests.lock().last().unwrap().clone();
        assert!(
            last_request.starts_with("POST /exec/default/one/a?command=cat&input=1&output=1 "),
            "{last_request}"
        );
        let mut wire = admin.connect().unwrap();
        let path = format!("{PODS}/one/portforward");
        wire.write(&admin.request("POST", &path, &upgrade, b""))
            .unwrap();
        assert_eq!(wire.head().unwrap().code, 101);
        assert!(
            requests
                .lock()
                .last()
                .unwrap()
                .starts_with("POST /portForward/default/one ")
        );
    }

    #[test]
    fn a_read_only_user_cannot_open_streams() {
        let (cluster, requests, _, _dir) = start();
        let roles = "/apis/rbac.authorization.k8s.io/v1";
        let rule = json!({"apiGroups": [""], "resources": ["pods/exec"], "verbs": ["get"]});
        let admin = cluster.admin();
        admin.make(
            &format!("{roles}/clusterroles"),
            &json!({"metadata": {"name": "reader"}, "rules": [rule]}),
        );
        let role = json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "reader"});
        let user = json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "eve"});
        admin.make(
            &format!("{roles}/clusterrolebindings"),
            &json!({"metadata": {"name": "reader"}, "roleRef": role, "subjects": [user]}),
        );
        let upgrade = [
            "Connection: Upgrade",
            "Upgrade: websocket",
            "Impersonate-User: eve",
        ];
        let before = requests.lock().len();
        let path = format!("{PODS}/one/exec?command=x&stdout=1");
        // Until the binding takes effect, `get` is denied too.
        let may_only_get = || {
            let denied = admin.send("GET", &path, &upgrade, b"");
            assert_eq!(denied.code, 403, "{}", denied.text());
            denied.text().contains("cannot create resource")
        };
        wait_until(may_only_get);
        assert_eq!(requests.lock().len(), before);
    }

    #[test]
    fn node_proxy() {
        let (cluster, requests, address, _dir) = start();
        let admin = cluster.admin();
        let node = "/api/v1/nodes/n/proxy";
        let reply = admin.send(
            "GET",
            &format!("{node}/a/b/?x=y"),
            &["Authorization: Bearer no"],
            b"",
        );
        assert_eq!(reply.code, 200);
        let last_request = requests.lock().last().unwrap().to_lowercase();
        assert!(!last_request.contains("authorization"), "{last_request}");
        let reply = admin.get(&format!("{node}/a/b/?x=y"));
        assert_eq!((reply.code, reply.text()), (200, "/a/b/?x=y".to_owned()));
        let last_request = requests.lock().last().unwrap().to_lowercase();
        assert!(
            last_request.contains(&format!("x-forwarded-uri: {node}/a/b/")),
            "{last_request}"
        );
        let named = format!("/api/v1/nodes/https:n:{}/proxy/x", address.port());
        assert_eq!(admin.get(&named).text(), "/x");
        let large = vec![b'x'; 5 * 1024 * 1024];
        assert_eq!(
            admin
                .send("POST", &format!("{node}/in"), &[], &large)
                .text(),
            "/in"
        );
        let moved = admin.get(&format!("{node}/moved"));
        let location = |reply: &crate::wire::Reply| {
            let mut headers = reply.headers.iter();
            headers
                .find(|(name, _)| name == "location")
                .unwrap()
                .1
                .clone()
        };
        assert_eq!(
            (moved.code, location(&moved)),
            (302, format!("{node}/logs/?a=b"))
        );
        let moved = admin.get(&format!("{node}?q=1"));
        assert_eq!(
            (moved.code, location(&moved)),
            (301, format!("{node}/?q=1"))
        );
        let reply = admin.get(&format!("{PODS}/lost/proxy/"));
        let status: Value = serde_json::from_slice(&reply.body).unwrap();
        assert_eq!(
            (reply.code, status["message"].as_str()),
            (400, Some("address not allowed"))
        );
    }

    #[test]
    fn the_service_proxy_reaches_only_the_services_pods() {
        let (cluster, _, address, _dir) = start();
        let admin = cluster.admin();
        let services = "/api/v1/namespaces/default/services";
        let endpoints = "/api/v1/namespaces/default/endpoints";
        let port = json!({"name": "web", "port": 80});
        admin.make(
        services,
        &json!({"metadata": {"name": "s"}, "spec": {"ports": [port], "clusterIP": "None", "clusterIPs": ["None"]}}),
    );
        let response = |path: &str| {
            let reply = admin.get(&format!("{services}/{path}"));
            let status: Value = serde_json::from_slice(&reply.body).unwrap();
            (
                reply.code,
                status["message"].as_str().unwrap_or_default().to_owned(),
            )
        };
        let (code, message) = response("s:81/proxy/");
        assert_eq!(
            (code, &*message),
            (503, "no service port 81 found for service \"s\"")
        );
        let subset = json!({"addresses": [{"ip": "10.9.9.9"}], "ports": [{"name": "web", "port": address.port()}]});
        admin.make(
            endpoints,
            &json!({"metadata": {"name": "s"}, "subsets": [subset]}),
        );
        let (code, message) = response("https:s:web/proxy/");
        assert_eq!(
            (code, &*message),
            (503, "no endpoints available for service \"https:s:web\"")
        );
    }
}
