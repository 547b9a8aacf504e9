//! How a node tells the servers of one [epoch](crate::state::cluster_record::ClusterRecord::epoch) from those of
//! another: by an annotation of the public ConfigMap. A cluster that was never restored or recovered has none.

use std::time::Duration;

use kube::Client;
use reconcile::{Error, call};

use crate::operations::join_token::objects::{NETWORK, annotation};

const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-public/configmaps";
const ANNOTATION: &str = "pintle.io/epoch";
/// Longer than an election, and than the restart of a server.
const PATIENCE_FOR_LATER: Duration = Duration::from_secs(15);
/// An earlier epoch is usually a server that should have stayed off.
const PATIENCE_FOR_EARLIER: Duration = Duration::from_secs(5 * 60);

/// Publishes a server's epoch.
pub(crate) async fn publish(client: &Client, epoch: u64) -> anyhow::Result<()> {
    if epoch == 0 {
        return Ok(());
    }
    let annotate = |object: &mut serde_json::Value| {
        object["metadata"]["annotations"][ANNOTATION] = epoch.to_string().into();
    };
    Ok(super::network::upsert(client, CONFIG_MAPS, NETWORK, annotate).await?)
}

/// The epoch of the server behind `client`.
pub(super) async fn read(client: &Client) -> Result<u64, Error> {
    match call::get_metadata(client, &format!("{CONFIG_MAPS}/{NETWORK}")).await {
        Err(error) if matches!(error.code(), Some(403 | 404)) => Ok(0),
        found => Ok(annotation(&found?, ANNOTATION)
            .and_then(|it| it.parse().ok())
            .unwrap_or(0)),
    }
}

/// For how long no server of a node's `own` epoch must have been ready before the node follows one of `other`.
pub(super) fn patience(own: u64, other: u64) -> Duration {
    match other.cmp(&own) {
        std::cmp::Ordering::Equal => Duration::ZERO,
        std::cmp::Ordering::Greater => PATIENCE_FOR_LATER,
        std::cmp::Ordering::Less => PATIENCE_FOR_EARLIER,
    }
}
