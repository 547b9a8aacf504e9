//! What makes a clone a cluster of its own: new CAs and keys, and no credential or address of its source.

use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::Context;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use kube::Client;
use proxy::wireguard::{KEY_ANNOTATION, TRUSTED_ANNOTATION};
use reconcile::call::{self, text};
use serde_json::{Value, json};

use super::node_links;
use super::state::{Cluster, Node, Spec};
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::rotation;

const ENCRYPTION: &str = "encryption.yaml";
/// In an EncryptionConfiguration as Pintle generates it.
const KEYS: &str = "/resources/0/providers/0/secretbox/keys";
/// The prefixes of the keys that are not copied. The clone's own servers and nodes write what they need of them.
const OMITTED: [&str; 14] = [
    "/pintle/rotation/",
    "/registry/certificatesigningrequests/",
    "/registry/configmaps/kube-system/extension-apiserver-authentication",
    "/registry/endpointslices/default/kubernetes",
    "/registry/endpointslices/kube-system/kube-dns",
    "/registry/leases/kube-node-lease/",
    "/registry/leases/kube-system/",
    "/registry/masterleases/",
    "/registry/podcertificaterequests/",
    "/registry/secrets/kube-system/bootstrap-token-",
    "/registry/secrets/kube-system/pintle-join-",
    "/registry/services/endpoints/default/kubernetes",
    "/registry/services/endpoints/kube-system/kube-dns",
    "/registry/configmaps/kube-public/cluster-info",
];
/// For admission webhooks, whose pods have just been started again.
const REWRITE_TIMEOUT: Duration = Duration::from_secs(120);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// Whether a key of the source's store is left out.
pub(crate) fn is_omitted(key: &[u8]) -> bool {
    let is_match = |entry: &str| match entry.ends_with(['/', '-']) {
        true => key.starts_with(entry.as_bytes()),
        false => key == entry.as_bytes(),
    };
    OMITTED.into_iter().any(is_match)
        || key == crate::state::cluster_record::KEY.as_bytes()
        || (key.starts_with(b"/registry/configmaps/") && key.ends_with(b"/kube-root-ca.crt"))
}

/// The source's settings with new keys. The old encryption key stays second, until [`rewrite_secrets`].
pub(crate) fn files(source: &ClusterFiles, scratch: &Path) -> anyhow::Result<ClusterFiles> {
    pki::ensure(
        &scratch.join("pki"),
        &pki::Names::default(),
        SystemTime::now(),
    )?;
    let generated = ClusterFiles::read(scratch)?;
    let mut files = Vec::new();
    for (name, old) in source.iter() {
        let content = match name {
            rotation::NAME => continue,
            ENCRYPTION => with_keys(old, |keys| {
                let secret = BASE64_STANDARD.encode(rand::random::<[u8; 32]>());
                let name = format!("key-{:08x}", rand::random::<u32>());
                keys.insert(0, json!({"name": name, "secret": secret}));
            })?,
            _ => generated.get(name).unwrap_or(old).to_owned(),
        };
        files.push((name.to_owned(), content));
    }
    Ok(files.into_iter().collect())
}

/// Gives the copied Nodes their new addresses. A machine may take over a Node only if it has that Node's address.
pub(crate) async fn move_nodes(spec: &Spec, client: &Client, nodes: &[Node]) -> anyhow::Result<()> {
    for node in nodes {
        let path = format!("/api/v1/nodes/{}", node.name);
        let moved = call::edit_at(client, &path, &format!("{path}/status"), |object| {
            let ips = spec.node_ips(node).into_iter();
            let internal = ips.map(|ip| json!({"type": "InternalIP", "address": ip}));
            let name = json!({"type": "Hostname", "address": node.name});
            object["status"]["addresses"] = internal.chain([name]).collect();
            Ok(true)
        })
        .await;
        let failed = || format!("failed to update the Node {}", node.name);
        moved.with_context(failed)?;
        // After the move, or the running server would publish its old address again.
        let reset = call::edit(client, &path, |it| Ok(remove_wireguard_identity(it))).await;
        reset.with_context(failed)?;
    }
    Ok(())
}

/// Encrypts every Secret with the new key, has the tokens of service accounts issued again, and drops the old key.
pub(crate) async fn rewrite_secrets(cluster: &Cluster, client: &Client) -> anyhow::Result<()> {
    let deadline = tokio::time::Instant::now() + REWRITE_TIMEOUT;
    let secrets = call::list_metadata(client, "/api/v1/secrets").await;
    for secret in secrets.context("failed to list the Secrets")? {
        let (namespace, name) = (
            text(&secret, "/metadata/namespace"),
            text(&secret, "/metadata/name"),
        );
        let path = format!("/api/v1/namespaces/{namespace}/secrets/{name}");
        while let Err(error) = call::edit(client, &path, |it| Ok(renew(it))).await {
            if tokio::time::Instant::now() >= deadline {
                return Err(error)
                    .context(format!("failed to rewrite the Secret {namespace}/{name}"));
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }
    for server in cluster.servers() {
        let path = node_links::data_dir(cluster, server)?
            .join("pki")
            .join(ENCRYPTION);
        if path.exists() {
            let config = with_keys(&std::fs::read_to_string(&path)?, |keys| keys.truncate(1))?;
            osutil::fs::write_private(&path, config.as_bytes())?;
        }
    }
    Ok(())
}

/// Whether the Node had a key or trusted addresses. The node publishes new ones, but may not replace the addresses.
fn remove_wireguard_identity(node: &mut Value) -> bool {
    let Some(Value::Object(annotations)) = node.pointer_mut("/metadata/annotations") else {
        return false;
    };
    let removed = [KEY_ANNOTATION, TRUSTED_ANNOTATION].map(|it| annotations.remove(it));
    removed.iter().any(Option::is_some)
}

/// Always true: the API server stores even an unchanged object again if it was read with an old key.
fn renew(secret: &mut Value) -> bool {
    if secret["type"] == "kubernetes.io/service-account-token"
        && secret["immutable"] != true
        && let Some(data) = secret["data"].as_object_mut()
    {
        data.remove("token");
        data.remove("ca.crt");
    }
    true
}

/// Changes the keys of a configuration that covers only Secrets. One that the user has written stays as it is.
fn with_keys(config: &str, change: impl FnOnce(&mut Vec<Value>)) -> anyhow::Result<String> {
    let mut parsed: Value = gocompat::yaml::read(config.as_bytes())
        .map(|it| it.value)
        .unwrap_or_default();
    let is_generated = parsed["resources"][0]["resources"] == json!(["secrets"]);
    match parsed.pointer_mut(KEYS).and_then(Value::as_array_mut) {
        Some(keys) if is_generated => change(keys),
        _ => return Ok(config.to_owned()),
    }
    Ok(gocompat::yaml::write(&parsed))
}
