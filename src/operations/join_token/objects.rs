//! The API objects behind join tokens.
//!
//! ```text
//! Secret bootstrap-token-<ID> ◀─ owner ── Secret, Role and RoleBinding pintle-join-<ID>   (server tokens only)
//! ClusterRoleBinding pintle:node-bootstrap      node tokens may create and read CSRs
//! Role and RoleBinding kube-public/pintle:ca    anyone may read the CA certificate and the pod CIDR
//! ```

use std::time::Duration;

use anyhow::Context;
use apiserver::authz::rbac::{self, Change};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use credentials::bootstrap::{NAMESPACE, SECRET_TYPE};
use kube::Client;
use reconcile::call;
use serde_json::{Value, json};

use super::format::{Role, Token};

pub(crate) const SECRETS: &str = "/api/v1/namespaces/kube-system/secrets";
/// The ConfigMap from which a joining machine gets the CA certificate.
pub(crate) const CA_PATH: &str = "/api/v1/namespaces/kube-public/configmaps/kube-root-ca.crt";
/// The ConfigMap in `kube-public` with the pod CIDR.
pub(crate) const NETWORK: &str = "pintle-network";
/// The user of a token is this and the ID.
pub(crate) const USER_PREFIX: &str = "system:bootstrap:";
/// The key of the encrypted files in a server token's second Secret.
pub(crate) const FILES: &str = "files";
/// The annotation that marks both Secrets of a one-time token.
pub(crate) const ONE_TIME: &str = "pintle.io/one-time";
/// The annotation that names the machine that used a one-time token.
pub(crate) const USED_BY: &str = "pintle.io/used-by";
/// The name of a token's Secret is this and the ID.
pub(crate) const TOKEN_PREFIX: &str = "bootstrap-token-";
/// The name of a server token's other objects is this and the ID.
pub(crate) const FILES_PREFIX: &str = "pintle-join-";

const RBAC: &str = "rbac.authorization.k8s.io";
const REVIEWS: &str = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const READY_TIMEOUT: Duration = Duration::from_secs(60);

/// The group that a role's tokens are in.
pub(crate) fn group(role: Role) -> String {
    format!("system:bootstrappers:pintle:{}", role.name())
}

/// The path of a token's Secret.
pub(crate) fn token_path(id: &str) -> String {
    format!("{SECRETS}/{TOKEN_PREFIX}{id}")
}

/// The path of the Secret with a server token's files.
pub(crate) fn files_path(id: &str) -> String {
    format!("{SECRETS}/{}", files_name(id))
}

/// An annotation of an object.
pub(crate) fn annotation<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object["metadata"]["annotations"][name].as_str()
}

/// Lets anyone read the CA certificate and the pod CIDR, as kubeadm does with `cluster-info`.
pub(crate) async fn publish_ca(client: &Client) -> anyhow::Result<()> {
    let metadata = json!({"name": "pintle:ca", "namespace": "kube-public"});
    let rule = rule("configmaps", &["kube-root-ca.crt", NETWORK], &["get"]);
    let groups = ["system:unauthenticated", "system:authenticated"];
    let subjects = groups.map(|name| subject("Group", name));
    grant(client, &metadata, rule, &subjects).await
}

/// Stores a token, with the encrypted `files` of a server token, and waits until it can be used.
pub(crate) async fn create(
    client: &Client,
    token: &Token,
    description: &str,
    is_one_time: bool,
    files: Option<&[u8]>,
) -> anyhow::Result<()> {
    publish_ca(client).await?;
    let annotations = is_one_time.then(|| json!({ONE_TIME: "true"}));
    let mut secret = json!({
        "metadata": {"name": format!("{TOKEN_PREFIX}{}", token.id), "annotations": annotations},
        "type": SECRET_TYPE,
        "stringData": {
            "token-id": token.id, "token-secret": token.secret, "description": description,
            "usage-bootstrap-authentication": "true", "auth-extra-groups": group(token.role()),
        },
    });
    if let Some(expires) = token.expires {
        secret["stringData"]["expiration"] = expires.to_string().into();
    }
    let secret = call::create(client, SECRETS, &secret).await;
    let secret = secret.context("failed to store the token")?;
    let granted = match files {
        Some(files) => grant_files(client, token, &secret, files).await,
        None => grant_csrs(client).await,
    };
    let ready = async { wait_until_usable(client, token, granted?).await }.await;
    if ready.is_err() {
        // If this fails too, the token is still harmless: it has not been printed.
        let _ = delete(client, &token.id).await;
    }
    ready
}

/// Deletes a token, and returns whether it existed. The garbage collector deletes its Role and RoleBinding.
pub(crate) async fn delete(client: &Client, id: &str) -> anyhow::Result<bool> {
    let mut existed = false;
    for path in [token_path(id), files_path(id)] {
        match call::delete(client, &path, &json!({})).await {
            Ok(_) => existed = true,
            Err(error) if error.is_not_found() => {}
            Err(error) => return Err(error).context("failed to delete the token"),
        }
    }
    Ok(existed)
}

/// Returns the resource attributes of the granted access.
async fn grant_csrs(client: &Client) -> anyhow::Result<Value> {
    let binding = json!({
        "metadata": {"name": "pintle:node-bootstrap"},
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": "system:node-bootstrapper"},
        "subjects": [subject("Group", &group(Role::Node))],
    });
    let path = format!("/apis/{RBAC}/v1/clusterrolebindings");
    ensure(client, &path, &binding).await?;
    Ok(
        json!({"verb": "create", "group": "certificates.k8s.io", "resource": "certificatesigningrequests"}),
    )
}

/// Returns the resource attributes of the granted access.
async fn grant_files(
    client: &Client,
    token: &Token,
    owner: &Value,
    files: &[u8],
) -> anyhow::Result<Value> {
    let (name, owned) = (files_name(&token.id), &owner["metadata"]);
    let metadata = json!({
        "name": name, "namespace": NAMESPACE, "annotations": owned["annotations"],
        "ownerReferences": [{"apiVersion": "v1", "kind": "Secret", "name": owned["name"], "uid": owned["uid"]}],
    });
    let secret = json!({"metadata": metadata, "data": {FILES: STANDARD.encode(files)}});
    let stored = call::create(client, SECRETS, &secret).await;
    stored.context("failed to store the cluster's files")?;
    // The server that uses a one-time token removes the files.
    let verbs: &[&str] = match annotation(owner, ONE_TIME) {
        Some(_) => &["get", "update"],
        None => &["get"],
    };
    let user = subject("User", &format!("{USER_PREFIX}{}", token.id));
    grant(client, &metadata, rule("secrets", &[&name], verbs), &[user]).await?;
    Ok(json!({"verb": "get", "resource": "secrets", "namespace": NAMESPACE, "name": name}))
}

/// The authorizer learns of new bindings by a watch, and a new cluster publishes its CA shortly after it starts.
async fn wait_until_usable(client: &Client, token: &Token, granted: Value) -> anyhow::Result<()> {
    let ca = json!({"verb": "get", "resource": "configmaps", "namespace": "kube-public", "name": "kube-root-ca.crt"});
    let reviews = [
        json!({"spec": {"user": "system:anonymous", "groups": ["system:unauthenticated"], "resourceAttributes": ca}}),
        json!({"spec": {
            "user": format!("{USER_PREFIX}{}", token.id), "groups": [group(token.role())], "resourceAttributes": granted,
        }}),
    ];
    let usable = async {
        for review in &reviews {
            while call::create(client, REVIEWS, review).await?["status"]["allowed"] != true {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
        while call::get(client, CA_PATH).await.is_err() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        anyhow::Ok(())
    };
    tokio::time::timeout(READY_TIMEOUT, usable).await.ok().context(
        "the token did not become usable: check that the controllers run, and delete the RBAC objects named `pintle:…` \
         if they have been edited",
    )?
}

/// Creates a Role and a RoleBinding with the same metadata.
async fn grant(
    client: &Client,
    metadata: &Value,
    rule: Value,
    subjects: &[Value],
) -> anyhow::Result<()> {
    let namespace = call::text(metadata, "/namespace");
    let path = |resource| format!("/apis/{RBAC}/v1/namespaces/{namespace}/{resource}");
    let role = json!({"metadata": metadata, "rules": [rule]});
    ensure(client, &path("roles"), &role).await?;
    let role = json!({"apiGroup": RBAC, "kind": "Role", "name": metadata["name"]});
    let binding = json!({"metadata": metadata, "roleRef": role, "subjects": subjects});
    ensure(client, &path("rolebindings"), &binding).await
}

/// Creates a role or a binding, or adds the rules or subjects that it lacks.
async fn ensure(client: &Client, collection: &str, object: &Value) -> anyhow::Result<()> {
    let path = format!("{collection}/{}", call::text(object, "/metadata/name"));
    match call::create(client, collection, object).await {
        Err(error) if error.is_already_exists() => {}
        created => {
            return created
                .map(drop)
                .with_context(|| format!("failed to create {path}"));
        }
    }
    let updating = call::edit(client, &path, |found| {
        let Some(Change::Update(updated)) = rbac::reconcile(Some(found), object) else {
            return Ok(false);
        };
        *found = updated;
        Ok(true)
    });
    let updated = updating.await.map(drop);
    updated.with_context(|| format!("failed to update {path}"))
}

fn rule(resource: &str, names: &[&str], verbs: &[&str]) -> Value {
    json!({"apiGroups": [""], "resources": [resource], "resourceNames": names, "verbs": verbs})
}

fn subject(kind: &str, name: &str) -> Value {
    json!({"apiGroup": RBAC, "kind": kind, "name": name})
}

fn files_name(id: &str) -> String {
    format!("{FILES_PREFIX}{id}")
}
