//! In-process client identities, and the RBAC roles of the add-ons (cluster DNS, resource metrics), which are not among
//! the Kubernetes bootstrap roles.
//!
//! Each start adds what the roles and their bindings lack, as the API server's own writes, which no webhook sees. A
//! failure is retried in the background and holds up no component.

pub(crate) mod upgrade;

use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use api::status::Reason;
use apiserver::authn::User;
use apiserver::authz::rbac::{self as policy, Change};
use apiserver::local::Local;
use apiserver::server::{Gvr, Server};
use kube::Client;
use reconcile::client::user_agent;
use reconcile::{FailureLog, call};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

pub(crate) const GROUP: &str = "rbac.authorization.k8s.io";
const AUTO_UPDATE: &str = "rbac.authorization.kubernetes.io/autoupdate";
const REVIEWS: &str = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
/// How many times to poll for a new binding to take effect. Bounded, because an admin may have revoked the permissions.
const MAX_POLLS: usize = 200;
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The role and the user of the DNS server.
const DNS: &str = "system:dns";
/// The role that a node's DNS server needs beyond kube-proxy's, whose identity it shares.
const NODE_DNS: &str = "system:node-dns";
/// The role that a node's add-on agents need beyond kube-proxy's, whose identity they share.
pub(crate) const NODE_ADDONS: &str = "system:node-addons";
/// The role that lets a node's agents use the kubelet's connection.
const NODE_AGENTS: &str = "system:node-agents";
/// The only subject here that is a group.
const NODES: &str = "system:nodes";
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
    reconcile::client::in_process(local)
}

/// Builds an RBAC PolicyRule.
pub(crate) fn rule(group: &str, resources: &[&str], verbs: &[&str]) -> Value {
    json!({"apiGroups": [group], "resources": resources, "verbs": verbs})
}

/// The DNS server's client: it may read the objects that records come from, and publish its own Service.
pub(crate) async fn dns(server: &Arc<Server>, stop: &CancellationToken) -> Client {
    let read = ["get", "list", "watch"];
    let all = [
        "get", "list", "watch", "create", "update", "patch", "delete",
    ];
    let rules = [
        rule("", &["namespaces", "pods"], &read),
        rule("", &["services"], &all),
        rule("discovery.k8s.io", &["endpointslices"], &all),
    ];
    grant(server, DNS, DNS, &rules, stop).await;
    client(server, DNS, &[])
}

/// Lets the DNS server and the add-on agents of every node read what they act on.
pub(crate) async fn nodes(server: &Arc<Server>, stop: &CancellationToken) {
    // A node can obtain a certificate of kube-proxy anyway.
    let mut impersonation = rule("", &["users"], &["impersonate"]);
    impersonation["resourceNames"] = json!(["system:kube-proxy"]);
    let rules = [
        rule("internal.pintle.io", &["nodepolicies"], &["watch"]),
        impersonation,
    ];
    grant(server, NODE_AGENTS, NODES, &rules, stop).await;
    let read = ["list", "watch"];
    let rules = [rule("", &["namespaces"], &read)];
    grant(server, NODE_DNS, "system:kube-proxy", &rules, stop).await;
    let mut settings = rule("", &["configmaps"], &read);
    settings["resourceNames"] = json!(["kube-dns", addons::switches::NAME]);
    let rules = [
        rule("networking.k8s.io", &["networkpolicies"], &read),
        rule("", &["persistentvolumes"], &read),
        settings,
    ];
    grant(server, NODE_ADDONS, "system:kube-proxy", &rules, stop).await;
}

/// The `metrics.k8s.io` server's client: it may list nodes and pods, and scrape kubelets.
pub(crate) async fn usage(server: &Arc<Server>, stop: &CancellationToken) -> Client {
    let rules = [
        rule("", &["nodes", "pods"], &["get", "list"]),
        rule("", &["nodes/proxy"], &["get"]),
    ];
    grant(server, USAGE, USAGE, &rules, stop).await;
    client(server, USAGE, &[])
}

/// Creates a ClusterRole or ClusterRoleBinding, or adds what it lacks unless it has [`AUTO_UPDATE`] set to `false`. What
/// users have added stays. `plural` is its resource.
pub(crate) async fn ensure(
    server: &Arc<Server>,
    plural: &str,
    wanted: Value,
) -> anyhow::Result<()> {
    let admin = client(server, "system:apiserver", &["system:masters"]);
    let resource = Gvr::new(GROUP, "v1", plural);
    let name = call::text(&wanted, "/metadata/name");
    let path = format!("/apis/{GROUP}/v1/{plural}/{name}");
    let found = match call::get(&admin, &path).await {
        Err(error) if error.is_not_found() => None,
        found => Some(found?),
    };
    let written = match policy::reconcile(found.as_ref(), &wanted) {
        None => Ok(()),
        Some(Change::Create(object)) => server.create_own(resource, object).await.map(drop),
        Some(Change::Update(object)) => server.replace_own(resource, object).await,
        Some(Change::Recreate(object)) => {
            let found = found.unwrap_or_default();
            let uid = call::text(&found, "/metadata/uid");
            let options = call::delete_options(call::Propagation::Background, uid, "");
            call::delete(&admin, &path, &options).await?;
            server.create_own(resource, object).await.map(drop)
        }
    };
    match written {
        // Another server was faster.
        Err(status) if status.reason == Reason::AlreadyExists => Ok(()),
        written => written.map_err(|status| anyhow!("{status}")),
    }
}

/// Binds the role `name` to `subject`. If the first attempt fails, it returns and retries until `stop`.
async fn grant(
    server: &Arc<Server>,
    name: &'static str,
    subject: &'static str,
    rules: &[Value],
    stop: &CancellationToken,
) {
    let Err(mut error) = try_grant(server, name, subject, rules).await else {
        return;
    };
    let (server, rules) = (server.clone(), rules.to_vec());
    tokio::spawn(stop.clone().run_until_cancelled_owned(async move {
        let failures = FailureLog::default();
        loop {
            failures.warn("create and bind the ClusterRole", name, error);
            tokio::time::sleep(RETRY_INTERVAL).await;
            match try_grant(&server, name, subject, &rules).await {
                Ok(()) => return,
                Err(next) => error = next,
            }
        }
    }));
}

async fn try_grant(
    server: &Arc<Server>,
    name: &str,
    subject: &str,
    rules: &[Value],
) -> anyhow::Result<()> {
    let metadata = json!({"name": name, "annotations": {AUTO_UPDATE: "true"}});
    let role = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": metadata,
        "rules": rules,
    });
    let kind = if subject == NODES { "Group" } else { "User" };
    let binding = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": metadata,
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name},
        "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": subject}],
    });
    let admin = client(server, "system:apiserver", &["system:masters"]);
    ensure(server, "clusterroles", role).await?;
    ensure(server, "clusterrolebindings", binding).await?;
    // A client that starts before the authorizer has seen the binding is denied and backs off, so wait for it.
    let first = &rules[0];
    let review = json!({"spec": {"user": subject, "groups": [subject], "resourceAttributes": {
        "group": first["apiGroups"][0], "resource": first["resources"][0], "verb": first["verbs"][0],
    }}});
    for _ in 0..MAX_POLLS {
        let response = call::create(&admin, REVIEWS, &review).await?;
        if response["status"]["allowed"] == true {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
