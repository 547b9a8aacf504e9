//! A node's part in a rotation of the cluster's keys. An annotation of its Node has the CAs to trust; the node takes
//! them, renews what the first of them has not signed, restarts, and responds in another annotation.
//!
//! Many roles may annotate a Node, so a CA is taken only if one that is trusted already has endorsed it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client};
use reconcile::{Backoff, FailureLog, call, informer};
use serde::{Deserialize, Serialize};

use super::credentials;
use super::csr::Kind;
use super::rotation::Rotation;
use crate::state::data_dir::rotation::remember_cas;

/// The annotation with an [`Order`].
pub(crate) const ORDER: &str = "pintle.io/key-rotation";
/// The annotation with the step that the node runs in.
pub(crate) const DONE: &str = "pintle.io/key-rotation-done";
/// The annotation of a node that a rotation went on without, with the CAs of that time. Their certificate proves the
/// node's name when it joins again; the node then removes the annotation.
pub(crate) const SKIPPED: &str = "pintle.io/skipped-by-rotation";
/// The last step that this node has taken.
const RECORD: &str = "pki/rotation-step";
const MIN_BACKOFF: Duration = Duration::from_secs(1);
/// Each failed attempt may leave a CSR behind.
const MAX_BACKOFF: Duration = Duration::from_secs(60);

/// What a node is to do.
#[derive(Serialize, Deserialize)]
pub(crate) struct Order {
    /// Names the rotation and its phase.
    pub(crate) step: String,
    /// The CA bundle; its first certificate signs.
    pub(crate) ca: String,
    pub(crate) endorsements: String,
}

/// Whether the node has taken part in a rotation.
pub(crate) fn has_rotated(data_dir: &Path) -> bool {
    data_dir.join(RECORD).exists()
}

/// Completes when the node has taken a step, and has to restart.
pub(crate) async fn until_restart(rotation: &Rotation, client: &Client) {
    let name = &rotation.node.name;
    let failures = FailureLog::default();
    let mut backoff = Backoff::new(MIN_BACKOFF, MAX_BACKOFF);
    let running = credentials::read(&rotation.data_dir.join(RECORD)).unwrap_or_default();
    loop {
        let nodes = Api::<Node>::all(client.clone());
        let order = informer::wait_for(nodes, name, |node| {
            let annotations = node?.metadata.annotations.as_ref()?;
            if annotations.contains_key(SKIPPED) {
                return Some(None);
            }
            let order: Order = serde_json::from_str(annotations.get(ORDER)?).ok()?;
            (annotations.get(DONE) != Some(&order.step)).then_some(Some(order))
        });
        let Some(order) = order.await else {
            if let Err(error) = unmark(client, name).await {
                failures.warn("remove the annotation", SKIPPED, format!("{error:#}"));
            }
            tokio::time::sleep(MIN_BACKOFF).await;
            continue;
        };
        let is_taken = order.step == running;
        let outcome = match is_taken {
            true => respond(client, name, &running).await,
            false => take(rotation, client, &order).await,
        };
        match outcome {
            Ok(()) if is_taken => backoff.reset(),
            Ok(()) => return tracing::warn!("restarting to rotate the cluster's keys"),
            Err(error) => {
                failures.warn("follow the key rotation", &order.step, format!("{error:#}"));
                backoff.increase();
            }
        }
        tokio::time::sleep(backoff.delay()).await;
    }
}

/// Removes [`SKIPPED`]. The request succeeds only once the node has a certificate that the cluster accepts.
async fn unmark(client: &Client, name: &str) -> anyhow::Result<()> {
    let path = format!("/api/v1/nodes/{name}");
    let removing = call::edit(client, &path, |node| {
        let annotations = node["metadata"]["annotations"].as_object_mut();
        Ok(annotations.is_some_and(|it| it.remove(SKIPPED).is_some()))
    });
    let removed = removing.await.map(drop);
    removed.context("failed to annotate the Node")
}

async fn take(rotation: &Rotation, client: &Client, order: &Order) -> anyhow::Result<()> {
    let data_dir = &rotation.data_dir;
    let path = credentials::ca_path(data_dir);
    let own = credentials::read(&path)?;
    ensure!(
        pki::is_endorsed(&order.ca, &own, &order.endorsements),
        "no CA that this node trusts has endorsed the new one"
    );
    for kind in Kind::ALL {
        let is_current = || {
            credentials::load(data_dir, kind).is_ok_and(|it| pki::is_signed(&it.cert, &order.ca))
        };
        if !is_current() {
            rotation.renew(client, kind).await?;
            ensure!(is_current(), "the cluster signs with another CA");
        }
    }
    remember_cas(data_dir, &own)?;
    credentials::write(&path, &order.ca)?;
    credentials::write(&data_dir.join(RECORD), &order.step)
}

async fn respond(client: &Client, name: &str, step: &str) -> anyhow::Result<()> {
    let path = format!("/api/v1/nodes/{name}");
    let annotating = call::edit(client, &path, |node| {
        node["metadata"]["annotations"][DONE] = step.into();
        Ok(true)
    });
    annotating
        .await
        .map(drop)
        .context("failed to annotate the Node")
}
