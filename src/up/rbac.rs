//! In-process client identities, and the RBAC roles of the add-ons (cluster DNS, resource metrics), which are not among
//! the Kubernetes bootstrap roles.

use std::sync::Arc;
use std::time::Duration;

use apiserver::authn::User;
use apiserver::local::Local;
use apiserver::server::Server;
use kube::Client;
use reconcile::client::user_agent;
use reconcile::{Error, call};
use serde_json::{Value, json};

/// The collection path of ClusterRoles.
pub(crate) const ROLES: &str = "/apis/rbac.authorization.k8s.io/v1/clusterroles";
const BINDINGS: &str = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
const REVIEWS: &str = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
/// How many times to poll for a new binding to take effect. Bounded, because an admin may have revoked the permissions.
const MAX_POLLS: usize = 200;
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The role and the user of the DNS server.
const DNS: &str = "system:dns";
/// The role that a node's DNS server needs beyond kube-proxy's, whose identity it shares.
const NODE_DNS: &str = "system:node-dns";
/// The role that a node's add-on agents need beyond kube-proxy's, whose identity they share.
const NODE_ADDONS: &str = "system:node-addons";
/// The role and the user of the `metrics.k8s.io` server.
const USAGE: &str = "system:resource-metrics";

/// A client of the server in this process.
pub(crate) fn client(server: &Arc<Server>, name: &str, groups: &[&str]) -> Client {
    let groups = groups.iter().chain(&["system:authenticated"]);
    let user = User {
        name: name.to_owned(),
        groups: groups.map(|group| (*group).to_owned()).collect(),
        ..User::default()
    };
    let component = match name.strip_prefix("system:") {
        Some(component) if component.starts_with("kube-") => component,
        Some(component) if component.starts_with("node:") => "kubelet",
        _ => "pintle",
    };
    let local = Local::new(server.clone(), user).with_user_agent(user_agent(component));
    Client::new(local, "default")
}

/// Builds an RBAC PolicyRule.
pub(crate) fn rule(group: &str, resources: &[&str], verbs: &[&str]) -> Value {
    json!({"apiGroups": [group], "resources": resources, "verbs": verbs})
}

/// The DNS server's client: it may read the objects that records come from, and publish its own Service.
///
/// # Errors
/// Its ClusterRole or binding cannot be created.
pub(crate) async fn dns(server: &Arc<Server>) -> Result<Client, Error> {
    let read = ["get", "list", "watch"];
    let all = [
        "get", "list", "watch", "create", "update", "patch", "delete",
    ];
    let rules = [
        rule("", &["namespaces", "pods"], &read),
        rule("", &["services"], &all),
        rule("discovery.k8s.io", &["endpointslices"], &all),
    ];
    granted(server, DNS, DNS, &rules).await
}

/// Lets the DNS server and the add-on agents of every node read what they act on.
///
/// # Errors
/// A ClusterRole or its binding cannot be created.
pub(crate) async fn nodes(server: &Arc<Server>) -> Result<(), Error> {
    let read = ["list", "watch"];
    let rules = [rule("", &["namespaces"], &read)];
    granted(server, NODE_DNS, "system:kube-proxy", &rules).await?;
    let mut settings = rule("", &["configmaps"], &read);
    settings["resourceNames"] = json!(["kube-dns", addons::switches::NAME]);
    let rules = [
        rule("networking.k8s.io", &["networkpolicies"], &read),
        rule("", &["persistentvolumes", "pods"], &read),
        settings,
    ];
    let client = granted(server, NODE_ADDONS, "system:kube-proxy", &rules);
    client.await.map(drop)
}

/// The `metrics.k8s.io` server's client: it may list nodes and pods, and scrape kubelets.
///
/// # Errors
/// Its ClusterRole or binding cannot be created.
pub(crate) async fn usage(server: &Arc<Server>) -> Result<Client, Error> {
    let rules = [
        rule("", &["nodes", "pods"], &["get", "list"]),
        rule("", &["nodes/proxy"], &["get"]),
    ];
    granted(server, USAGE, USAGE, &rules).await
}

/// Binds the role `name` to `user`, and returns that user's client.
async fn granted(
    server: &Arc<Server>,
    name: &str,
    user: &str,
    rules: &[Value],
) -> Result<Client, Error> {
    let role = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": name},
        "rules": rules,
    });
    let binding = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": {"name": name},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name},
        "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": user}],
    });
    let admin = client(server, "system:apiserver", &["system:masters"]);
    for (path, object) in [(ROLES, role), (BINDINGS, binding)] {
        match call::create(&admin, path, &object).await {
            // It is there from an earlier start, perhaps as somebody has changed it.
            Err(error) if error.is_already_exists() => {}
            made => drop(made?),
        }
    }
    // A client that starts before the authorizer has seen the binding is denied and backs off, so wait for it.
    let first = &rules[0];
    let review = json!({"spec": {"user": user, "resourceAttributes": {
        "group": first["apiGroups"][0], "resource": first["resources"][0], "verb": first["verbs"][0],
    }}});
    for _ in 0..MAX_POLLS {
        let response = call::create(&admin, REVIEWS, &review).await?;
        if response["status"]["allowed"] == true {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(client(server, user, &[]))
}
