//! The node heartbeat: a Lease that is renewed four times per lease duration.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::api::core::v1::Node;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{
    ManagedFieldsEntry, MicroTime, ObjectMeta, OwnerReference,
};
use kube::api::{Api, PostParams};
use reconcile::call;
use reconcile::decode::Lenient;
use reconcile::heartbeat::Pace;

use super::MAX_BACKOFF;
use crate::base::retry::Backoff;
use crate::state::shared::Shared;

/// The namespace of node Leases.
const NAMESPACE: &str = "kube-node-lease";
/// The time limit of one renewal, so that a dead connection is replaced well before the lease expires.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Renews the lease for as long as it is polled.
pub(crate) async fn renew(shared: &Shared) {
    let pace = Pace::default();
    let api: Api<Lenient<Lease>> = Api::namespaced(pace.observe(&shared.client), NAMESPACE);
    let mut known: Option<Lenient<Lease>> = None;
    let mut backoff = Backoff::default();
    loop {
        let duration = pace.lease_duration(shared.config.node_lease_duration);
        let written = call::within(TIMEOUT, write(shared, &api, known.take(), duration)).await;
        let name = &shared.config.node_name;
        shared
            .failures
            .track("renew the node lease", name, &written);
        match written {
            Ok(lease) => {
                (known, backoff) = (Some(lease), Backoff::default());
                tokio::time::sleep(duration / 4).await;
            }
            Err(_) => tokio::time::sleep(backoff.next_delay().min(MAX_BACKOFF)).await,
        }
    }
}

async fn write(
    shared: &Shared,
    api: &Api<Lenient<Lease>>,
    known: Option<Lenient<Lease>>,
    duration: Duration,
) -> Result<Lenient<Lease>, kube::Error> {
    let name = &shared.config.node_name;
    let known = match known {
        Some(lease) => Some(lease),
        None => api.get_opt(name).await?,
    };
    let spec = LeaseSpec {
        holder_identity: Some(name.clone()),
        lease_duration_seconds: i32::try_from(duration.as_secs()).ok(),
        renew_time: Some(MicroTime(Timestamp::now())),
        ..LeaseSpec::default()
    };
    if let Some(mut lease) = known {
        lease.0.spec = Some(spec);
        // An empty entry clears the managed fields. They would double what an idle cluster writes to its log.
        lease.0.metadata.managed_fields = Some(vec![ManagedFieldsEntry::default()]);
        return api.replace(name, &PostParams::default(), &lease).await;
    }
    let nodes: Api<Lenient<Node>> = Api::all(shared.client.clone());
    let owner = nodes.get_opt(name).await?.map(|node| OwnerReference {
        api_version: "v1".to_owned(),
        kind: "Node".to_owned(),
        name: name.clone(),
        uid: node.0.metadata.uid.unwrap_or_default(),
        ..OwnerReference::default()
    });
    let lease = Lease {
        metadata: ObjectMeta {
            name: Some(name.clone()),
            namespace: Some(NAMESPACE.to_owned()),
            owner_references: owner.map(|owner| vec![owner]),
            ..ObjectMeta::default()
        },
        spec: Some(spec),
    };
    api.create(&PostParams::default(), &Lenient(lease)).await
}
