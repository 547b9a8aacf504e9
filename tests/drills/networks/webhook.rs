//! An admission webhook in a pod, which denies every Secret of the namespace `default`. It runs the host's Python.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::site::{Site, web};

const SERVER: &str = r#"
import http.server, json, socketserver, ssl, sys
with open("/tmp/pem", "w") as file:
    file.write(sys.argv[1])
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        review["response"] = {"uid": review.pop("request")["uid"], "allowed": False, "status": {"message": "vetoed"}}
        body = json.dumps(review).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("/tmp/pem")
server = socketserver.ThreadingTCPServer(("", 8080), Handler)
server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.serve_forever()
"#;

pub(super) fn deploy(site: &Site, node: &str) {
    let pair = rcgen::generate_simple_self_signed(vec!["hook.default.svc".to_owned()]).unwrap();
    let pem = pair.cert.pem() + &pair.signing_key.serialize_pem();
    let (mut pod, names) = (web(node), ["usr", "lib", "lib64"]);
    let volumes = names.map(|it| json!({"name": it, "hostPath": {"path": format!("/{it}")}}));
    let mounts =
        names.map(|it| json!({"name": it, "mountPath": format!("/{it}"), "readOnly": true}));
    pod["volumes"] = json!(volumes);
    pod["containers"][0]["volumeMounts"] = json!(mounts);
    pod["containers"][0]["command"] = json!(["/usr/bin/python3", "-c", SERVER, pem]);
    site.serve("hook", pod);
    let webhook = json!({
        "name": "hook.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"],
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "default"}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}],
        "clientConfig": {
            "service": {"namespace": "default", "name": "hook", "port": 8080},
            "caBundle": STANDARD.encode(pair.cert.pem()),
        },
    });
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "hook"}, "webhooks": [webhook],
    });
    site.server().apply(&configuration.to_string());
}

pub(super) fn await_denial(site: &Site) {
    site.await_kubectl(
        "create secret generic probe --dry-run=server 2>&1 || true",
        "vetoed",
    );
}
