//! A mock extension API server. It serves Things, which echo the requester's identity.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::JoinHandle;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

use crate::wire::Identity;

/// Its group and version.
pub(crate) const VERSION: &str = "things.example/v1";

type Stream = StreamOwned<ServerConnection, TcpStream>;

/// A mock extension API server. It is gone when this is dropped.
pub(crate) struct Extension {
    /// Its port on the loopback interface.
    pub(crate) port: u16,
    /// Triggers the next watch event.
    pub(crate) more: mpsc::Sender<()>,
    is_over: Arc<AtomicBool>,
    accepting: Option<JoinHandle<()>>,
}

struct Request {
    method: String,
    target: String,
    /// Names in lower case.
    headers: Vec<(String, String)>,
    body: Vec<u8>,
}

impl Drop for Extension {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::SeqCst);
        let _ = TcpStream::connect(("127.0.0.1", self.port));
        if let Some(accepting) = self.accepting.take() {
            let _ = accepting.join();
        }
    }
}

impl Extension {
    /// Starts a server with this certificate, which accepts clients signed by `ca` (PEM).
    pub(crate) fn start(identity: &Identity, ca: &str) -> Self {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(ca.as_bytes()) {
            roots.add(certificate.unwrap()).unwrap();
        }
        let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone());
        let chain = CertificateDer::pem_slice_iter(identity.cert.as_bytes());
        let chain = chain.map(Result::unwrap).collect();
        let key = PrivateKeyDer::from_pem_slice(identity.key.as_bytes()).unwrap();
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(clients.build().unwrap())
            .with_single_cert(chain, key)
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let (more, trigger) = mpsc::channel();
        let (config, trigger) = (Arc::new(config), Arc::new(Mutex::new(trigger)));
        let is_over = Arc::new(AtomicBool::new(false));
        let over = is_over.clone();
        let accepting = std::thread::spawn(move || {
            for socket in listener.incoming() {
                if over.load(Ordering::SeqCst) {
                    return;
                }
                let connection = ServerConnection::new(config.clone()).unwrap();
                let (mut stream, trigger) = (
                    StreamOwned::new(connection, socket.unwrap()),
                    trigger.clone(),
                );
                // Rejected and closed connections are ignored.
                std::thread::spawn(move || serve(&mut stream, &trigger));
            }
        });
        Self {
            port,
            more,
            is_over,
            accepting: Some(accepting),
        }
    }
}

/// Serves one request.
fn serve(stream: &mut Stream, trigger: &Mutex<mpsc::Receiver<()>>) -> Option<()> {
    let request = read(stream)?;
    let (path, query) = request
        .target
        .split_once('?')
        .unwrap_or((&request.target, ""));
    let thing = |name: &str| {
        let header_values = |wanted: &str| -> Vec<&str> {
            let all = request.headers.iter().filter(|(name, _)| name == wanted);
            all.map(|(_, value)| value.as_str()).collect()
        };
        json!({
            "kind": "Thing", "apiVersion": VERSION,
            "metadata": {"name": name, "namespace": "default"},
            "user": header_values("x-remote-user"),
            "groups": header_values("x-remote-group"),
            "authorization": header_values("authorization"),
            "impersonated": header_values("impersonate-user"),
        })
    };
    let things = "/apis/things.example/v1/namespaces/default/things";
    let (code, body) = match (&*request.method, path) {
        ("GET", "/apis/things.example/v1") => (200, resources()),
        ("GET", "/openapi/v3") => {
            let url = "/openapi/v3/apis/things.example/v1?hash=1";
            let paths = json!({"apis/things.example/v1": {"serverRelativeURL": url}, "api/v1": {}});
            (200, json!({"paths": paths}))
        }
        ("GET", "/openapi/v3/apis/things.example/v1") => (200, json!({"openapi": "3.0.0"})),
        ("GET", path) if path == things && query.contains("watch=") => {
            return watch(stream, &thing, trigger);
        }
        ("GET", path) if path == things => {
            let items = json!([thing("one"), thing("two")]);
            (
                200,
                json!({"kind": "ThingList", "apiVersion": VERSION, "metadata": {}, "items": items}),
            )
        }
        ("POST", path) if path == things => (201, serde_json::from_slice(&request.body).ok()?),
        ("GET", path) if path.ends_with("/one") => (200, thing("one")),
        ("GET", path) if path.ends_with("/one/shout") => return echo_uppercase(stream),
        _ => (
            404,
            json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 404,
                          "reason": "NotFound", "message": "no such thing"}),
        ),
    };
    let body = body.to_string();
    let length = body.len();
    let head = format!(
        "HTTP/1.1 {code} X\r\nContent-Type: application/json\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n"
    );
    write(stream, &(head + &body))
}

fn resources() -> Value {
    json!({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": VERSION, "resources": [
        {"name": "things", "singularName": "thing", "namespaced": true, "kind": "Thing", "shortNames": ["th"],
         "verbs": ["create", "get", "list", "watch"]},
        {"name": "things/shout", "singularName": "", "namespaced": true, "kind": "Thing", "verbs": ["get"]},
    ]})
}

/// Sends one event at once, and another when the test triggers it.
fn watch(
    stream: &mut Stream,
    thing: &dyn Fn(&str) -> Value,
    trigger: &Mutex<mpsc::Receiver<()>>,
) -> Option<()> {
    write(
        stream,
        "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n",
    )?;
    for name in ["one", "two"] {
        let event = json!({"type": "ADDED", "object": thing(name)}).to_string() + "\n";
        write(stream, &format!("{:x}\r\n{event}\r\n", event.len()))?;
        if name == "one" {
            trigger.lock().ok()?.recv().ok()?;
        }
    }
    write(stream, "0\r\n\r\n")
}

/// Echoes its input in upper case.
fn echo_uppercase(stream: &mut Stream) -> Option<()> {
    write(
        stream,
        "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: shout\r\n\r\n",
    )?;
    let mut chunk = [0; 64];
    loop {
        let length = stream.read(&mut chunk).ok().filter(|length| *length > 0)?;
        let text = String::from_utf8_lossy(&chunk[..length]).to_uppercase();
        write(stream, &text)?;
    }
}

fn write(stream: &mut Stream, text: &str) -> Option<()> {
    stream.write_all(text.as_bytes()).ok()?;
    stream.flush().ok()
}

fn read(stream: &mut Stream) -> Option<Request> {
    let mut head = Vec::new();
    let mut byte = [0];
    while !head.ends_with(b"\r\n\r\n") {
        stream.read_exact(&mut byte).ok()?;
        head.push(byte[0]);
    }
    let head = String::from_utf8(head).ok()?;
    let mut lines = head.lines();
    let mut words = lines.next()?.split(' ');
    let (method, target) = (words.next()?.to_owned(), words.next()?.to_owned());
    let headers = lines.filter_map(|line| line.split_once(':'));
    let headers: Vec<(String, String)> = headers
        .map(|(name, value)| (name.to_ascii_lowercase(), value.trim().to_owned()))
        .collect();
    let is_chunked = headers.iter().any(|(name, _)| name == "transfer-encoding");
    let length = headers.iter().find(|(name, _)| name == "content-length");
    let mut body = Vec::new();
    if is_chunked {
        while let Some(length) = chunk_length(stream)?.filter(|length| *length > 0) {
            let mut chunk = vec![0; length];
            stream.read_exact(&mut chunk).ok()?;
            body.append(&mut chunk);
            stream.read_exact(&mut [0; 2]).ok()?;
        }
    } else if let Some((_, length)) = length {
        body = vec![0; length.parse().ok()?];
        stream.read_exact(&mut body).ok()?;
    }
    Some(Request {
        method,
        target,
        headers,
        body,
    })
}

/// The length of the next chunk of a body.
fn chunk_length(stream: &mut Stream) -> Option<Option<usize>> {
    let mut line = Vec::new();
    let mut byte = [0];
    while !line.ends_with(b"\r\n") {
        stream.read_exact(&mut byte).ok()?;
        line.push(byte[0]);
    }
    let text = String::from_utf8(line).ok()?;
    Some(usize::from_str_radix(text.trim(), 16).ok())
}
