//! The API objects that hold old keys, or what those have signed. Every function can be repeated.

use std::path::Path;

use anyhow::Context;
use credentials::{Jwt, SigningKey, bootstrap, secret_data};
use kube::Client;
use reconcile::call::{self, text};
use serde_json::Value;

use crate::operations::join_token::format::Role;
use crate::operations::join_token::objects::{self as tokens, SECRETS};

const TOKEN_SECRETS: &str =
    "/api/v1/secrets?fieldSelector=type%3Dkubernetes.io%2Fservice-account-token";
const EXTENSION_TRUST: &str =
    "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";

/// Revokes the server tokens, which hold the old keys, and optionally the node tokens, which pin the old CA.
pub(crate) async fn revoke_tokens(api: &Client, includes_nodes: bool) -> anyhow::Result<()> {
    let path = format!("{SECRETS}?fieldSelector=type%3D{}", bootstrap::SECRET_TYPE);
    for secret in call::list(api, &path)
        .await
        .context("failed to list the join tokens")?
    {
        let has = |role| secret_data(&secret, "auth-extra-groups") == tokens::group(role);
        if has(Role::Server) || (includes_nodes && has(Role::Node)) {
            tokens::delete(api, &secret_data(&secret, "token-id")).await?;
        }
    }
    Ok(())
}

/// Removes the tokens of `old_key` from their Secrets, so that the token controller issues new ones. Returns the
/// Secrets that are immutable.
pub(crate) async fn reissue_tokens(api: &Client, old_key: &str) -> anyhow::Result<Vec<String>> {
    let old = SigningKey::parse(old_key)?;
    reissue_where(api, |token| token.is_signed_by(old.public())).await
}

/// Does for objects that were restored from before a rotation what the rotation has done for the ones of its time.
pub(crate) async fn fit_to_keys(api: &Client, data_dir: &Path) -> anyhow::Result<()> {
    let path = data_dir.join("pki/sa.key");
    let key = std::fs::read_to_string(&path)
        .with_context(|| format!("failed to read {}", path.display()))?;
    let key = SigningKey::parse(&key)?;
    for name in reissue_where(api, |token| !token.is_signed_by(key.public())).await? {
        tracing::warn!(
            secret = name,
            "the token in an immutable Secret is of a retired key: create it again"
        );
    }
    revoke_tokens(api, false).await?;
    withdraw_cas(api, data_dir).await
}

async fn reissue_where(
    api: &Client,
    is_stale: impl Fn(&Jwt) -> bool,
) -> anyhow::Result<Vec<String>> {
    let is_old =
        |secret: &Value| Jwt::parse(&secret_data(secret, "token")).is_some_and(|it| is_stale(&it));
    let (secrets, mut immutable) = (call::list(api, TOKEN_SECRETS).await?, Vec::new());
    for secret in secrets.iter().filter(|it| is_old(it)) {
        let (namespace, name) = (
            text(secret, "/metadata/namespace"),
            text(secret, "/metadata/name"),
        );
        if secret["immutable"] == true {
            immutable.push(format!("{namespace}/{name}"));
            continue;
        }
        let path = format!("/api/v1/namespaces/{namespace}/secrets/{name}");
        let removing = call::edit(api, &path, |secret| {
            Ok(is_old(secret)
                && secret["data"]
                    .as_object_mut()
                    .and_then(|it| it.remove("token"))
                    .is_some())
        });
        removing
            .await
            .with_context(|| format!("failed to update the Secret {namespace}/{name}"))?;
    }
    Ok(immutable)
}

/// Leaves extension API servers with the present CAs. API servers only ever add theirs to this ConfigMap.
pub(crate) async fn withdraw_cas(api: &Client, data_dir: &Path) -> anyhow::Result<()> {
    let read = |name| std::fs::read_to_string(data_dir.join("pki").join(name));
    let (cluster, front_proxy) = (read("ca.crt")?, read("front-proxy-ca.crt")?);
    let replacing = call::edit(api, EXTENSION_TRUST, |map| {
        map["data"]["client-ca-file"] = cluster.as_str().into();
        map["data"]["requestheader-client-ca-file"] = front_proxy.as_str().into();
        Ok(true)
    });
    replacing
        .await
        .context("failed to update the CAs of extension API servers")?;
    Ok(())
}
