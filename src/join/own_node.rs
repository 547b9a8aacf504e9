//! Reads a worker's own Node with the credentials in its data directory, beside the running process.

use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use reconcile::call;
use serde_json::Value;

use super::connection::connect;
use super::credentials;
use super::csr::{Kind, NODE_PREFIX};
use super::servers::Known;

/// What a server responds to a node that asks for its Node.
pub(crate) enum OwnNode {
    Registered(Value),
    Missing,
    /// The server does not accept the node's certificate.
    Rejected,
}

/// The node's name, and the response of whichever known server is first.
pub(crate) async fn read(data_dir: &Path, timeout: Duration) -> anyhow::Result<(String, OwnNode)> {
    let ca = credentials::read(&credentials::ca_path(data_dir))?;
    let pair = credentials::load(data_dir, Kind::Kubelet)?;
    let user = pair.info()?.common_name;
    let name = user.trim_start_matches(NODE_PREFIX);
    let find = async |url: &String| {
        let client = connect(url, &ca, pair.auth())?;
        match call::within(timeout, call::find(&client, "/api/v1/nodes", name)).await {
            Err(error) if error.code() == Some(401) => anyhow::Ok(OwnNode::Rejected),
            found => Ok(found?.map_or(OwnNode::Missing, OwnNode::Registered)),
        }
    };
    let urls = Known::read(data_dir)?.urls;
    let first = futures::future::select_ok(urls.iter().map(|url| Box::pin(find(url)))).await;
    // Its text has the causes already.
    let (node, _) = first.map_err(|error| {
        anyhow!(
            "failed to reach a server at {} ({error}): start the servers, or, if all have new addresses, restart \
             pintle here with a new token",
            urls.join(", ")
        )
    })?;
    Ok((name.to_owned(), node))
}
