//! How a node tells the servers of one [epoch](crate::state::cluster_record::ClusterRecord::epoch) from those of
//! another: by an annotation of the public ConfigMap. A cluster that was never restored or recovered has none.

use std::time::Duration;

use kube::Client;
use reconcile::{Error, call};

use crate::operations::join_token::objects::{NETWORK, annotation};

const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-public/configmaps";
const ANNOTATION: &str = "pintle.io/epoch";
/// Marks a restored copy whose original may still run.
const COPY: &str = "pintle.io/copy";
/// Longer than an election, and than the restart of a server.
const PATIENCE_FOR_LATER: Duration = Duration::from_secs(15);
/// An earlier epoch is usually a server that should have stayed off.
const PATIENCE_FOR_EARLIER: Duration = Duration::from_secs(5 * 60);

/// What a server says of its history.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Epoch {
    pub(crate) number: u64,
    pub(crate) is_copy: bool,
}

/// Publishes a server's epoch.
pub(crate) async fn publish(client: &Client, epoch: Epoch) -> anyhow::Result<()> {
    if epoch.number == 0 {
        return Ok(());
    }
    let annotate = |object: &mut serde_json::Value| {
        let annotations = &mut object["metadata"]["annotations"];
        annotations[ANNOTATION] = epoch.number.to_string().into();
        annotations[COPY] = epoch.is_copy.to_string().into();
    };
    Ok(super::network::upsert(client, CONFIG_MAPS, NETWORK, annotate).await?)
}

/// The epoch of the server behind `client`.
pub(super) async fn read(client: &Client) -> Result<Epoch, Error> {
    let object = match call::get_metadata(client, &format!("{CONFIG_MAPS}/{NETWORK}")).await {
        Err(error) if matches!(error.code(), Some(403 | 404)) => return Ok(Epoch::default()),
        found => found?,
    };
    let number = annotation(&object, ANNOTATION).and_then(|it| it.parse().ok());
    Ok(Epoch {
        number: number.unwrap_or(0),
        is_copy: annotation(&object, COPY) == Some("true"),
    })
}

/// For how long no server of a node's `own` epoch must have been ready before the node moves to one of `other`.
pub(super) fn patience(own: u64, other: Epoch) -> Duration {
    match other.number.cmp(&own) {
        std::cmp::Ordering::Equal => Duration::ZERO,
        // A rehearsal would stop the pods that its snapshot lacks.
        _ if other.is_copy => Duration::MAX,
        std::cmp::Ordering::Greater => PATIENCE_FOR_LATER,
        std::cmp::Ordering::Less => PATIENCE_FOR_EARLIER,
    }
}
