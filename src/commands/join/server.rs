//! Joining as a server: fetches the cluster's files with a server token.

use anyhow::{Context, anyhow, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reconcile::call;
use serde_json::json;

use super::member::Joining;
use crate::operations::join_token::format::Token;
use crate::operations::join_token::objects::{FILES, ONE_TIME, USED_BY, annotation, files_path};
use crate::operations::join_token::sealed;
use crate::running::node_bootstrap::discovery::{Cluster, discover, when_authorized};
use crate::running::up_flags::UpFlags;
use crate::state::data_dir::cluster_files::ClusterFiles;

/// Makes the data directory that of a further server. A failure leaves a one-time token unused.
pub(super) async fn join(up: &UpFlags, token: &Token) -> anyhow::Result<()> {
    let Cluster { url, client, .. } = discover(token).await?;
    let (id, path) = (&token.id, files_path(&token.id));
    let secret = when_authorized(|| call::get(&client, &path)).await;
    let mut secret =
        secret.map_err(|error| anyhow!("failed to get the cluster's files: {error}"))?;
    if let Some(name) = annotation(&secret, USED_BY) {
        // The files are written before the token is marked, so the machine that used it has them.
        let files = ClusterFiles::read(&up.data_dir).ok();
        let is_own = name == up.node.name(&up.data_dir)?;
        let Some(files) = files.filter(|_| is_own) else {
            bail!("the one-time token {id} has already been used by {name}: create a new one");
        };
        return Joining::begin(up, &url, &files)?.finish().await;
    }
    let bytes = STANDARD.decode(secret["data"][FILES].as_str().unwrap_or_default())?;
    let joining = Joining::begin(up, &url, &sealed::open(token, &bytes)?)?;
    if annotation(&secret, ONE_TIME).is_none() {
        return joining.finish().await;
    }
    // Of two machines, only one can replace the version that both have read.
    let mut used = secret.clone();
    used["data"] = json!({});
    used["metadata"]["annotations"][USED_BY] = up.node.name(&up.data_dir)?.into();
    let used = match call::replace(&client, &path, &used).await {
        Err(error) if error.is_conflict() => {
            bail!("the one-time token {id} has just been used by another machine: create a new one")
        }
        used => used.context("failed to mark the one-time token as used")?,
    };
    let joined = joining.finish().await;
    if joined.is_err() {
        secret["metadata"]["resourceVersion"] = used["metadata"]["resourceVersion"].clone();
        // At worst the token stays used, which the next attempt reports.
        let _ = call::replace(&client, &path, &secret).await;
    }
    joined
}
