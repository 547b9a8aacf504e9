//! Authentication and authorization failures over the wire, with the same messages as Kubernetes.

use harness::wait_until;
use serde_json::{Value, json};

use crate::cluster::{Cluster, Options};
use crate::identities::Authority;
use crate::wire::{Client, Reply};

mod anonymous;
mod certificates;
mod escalation;
mod nodes;
mod proxies;
mod tokens;

/// A cluster with two more CAs: one for clients and one for front proxies.
struct Fixture {
    cluster: Cluster,
    admin: Client,
    clients: Authority,
    proxies: Authority,
    _dir: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        let (clients, proxies) = (Authority::new("clients"), Authority::new("proxies"));
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("proxies.pem");
        std::fs::write(&file, proxies.pem()).unwrap();
        let cluster = Cluster::start_with(&Options {
            authorities: clients.pem(),
            flags: vec![
                format!("--requestheader-client-ca-file={}", file.display()),
                "--requestheader-allowed-names=front".to_owned(),
                "--enable-admission-plugins=NodeRestriction".to_owned(),
            ],
            ..Options::default()
        });
        Self {
            admin: cluster.admin(),
            cluster,
            clients,
            proxies,
            _dir: dir,
        }
    }

    /// With the namespaces `work` and `other`, each with a ServiceAccount `robot`, and a Secret and a ConfigMap named
    /// `own`.
    fn with_work() -> Self {
        let fixture = Self::new();
        for namespace in ["work", "other"] {
            fixture.admin.make("/api/v1/namespaces", &named(namespace));
            let of = |resource: &str| format!("/api/v1/namespaces/{namespace}/{resource}");
            fixture.admin.make(&of("serviceaccounts"), &named("robot"));
            fixture.admin.make(&of("secrets"), &named("own"));
            fixture.admin.make(&of("configmaps"), &named("own"));
        }
        fixture
    }

    /// A token of the ServiceAccount `work/robot`, from a TokenRequest with this spec.
    fn token(&self, spec: &Value) -> String {
        let path = "/api/v1/namespaces/work/serviceaccounts/robot/token";
        let created = self.admin.make(path, &json!({"spec": spec}));
        created["status"]["token"].as_str().unwrap().to_owned()
    }

    /// A client for the ServiceAccount `work/robot`, bound to a Role with these rules.
    fn robot(&self, rules: &Value) -> Client {
        let of = |resource: &str| {
            format!("/apis/rbac.authorization.k8s.io/v1/namespaces/work/{resource}")
        };
        let role = json!({"metadata": {"name": "robot"}, "rules": rules});
        self.admin.make(&of("roles"), &role);
        let binding = json!({
            "metadata": {"name": "robot"},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "robot"},
            "subjects": [{"kind": "ServiceAccount", "name": "robot", "namespace": "work"}],
        });
        self.admin.make(&of("rolebindings"), &binding);
        let robot = self
            .cluster
            .client(None)
            .with_token(&self.token(&json!({})));
        // Wait until the authorizer has seen the Role.
        let review = json!({"spec": {"resourceAttributes": {
            "namespace": "work",
            "verb": rules[0]["verbs"][0],
            "group": rules[0]["apiGroups"][0],
            "resource": rules[0]["resources"][0],
        }}});
        let may = || {
            let path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
            robot.make(path, &review)["status"]["allowed"] == true
        };
        wait_until(may);
        robot
    }
}

/// An object with a name and nothing else.
fn named(name: &str) -> Value {
    json!({"metadata": {"name": name}})
}

/// Asserts 403 Forbidden with this message.
fn forbidden(reply: &Reply, message: &str) {
    let received = reply.value();
    assert_eq!(received["message"], message, "{}", reply.text());
    assert_eq!((reply.code, &received["code"]), (403, &json!(403)));
    assert_eq!(received["kind"], "Status");
    assert_eq!(received["status"], "Failure");
    assert_eq!(received["reason"], "Forbidden");
}

/// Asserts 401 Unauthorized, without details.
fn unauthorized(reply: &Reply) {
    let received = json!({
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": "Unauthorized",
        "reason": "Unauthorized",
        "code": 401,
    });
    assert_eq!((reply.code, reply.value()), (401, received));
}

/// Asserts that the request was allowed.
fn allowed(reply: &Reply) {
    assert!(
        (200..300).contains(&reply.code),
        "{} {}",
        reply.code,
        reply.text()
    );
}
