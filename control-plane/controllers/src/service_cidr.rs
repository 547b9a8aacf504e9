//! ServiceCIDR controller: reports additional ranges as ready, and keeps a deleted one while Services depend on it.
//!
//! The ServiceCIDR `kubernetes` is the API server's, which always allocates from it.
//!
//! Source of the rules: Kubernetes, `pkg/controller/servicecidrs`.

use std::net::IpAddr;
use std::time::Duration;

use async_trait::async_trait;
use ipnet::IpNet;
use jiff::Timestamp;
use kube::Client;
use reconcile::call::{self, array, is_deleting, text};
use reconcile::discovery::Resource;
use reconcile::informer::{self, Change, Key, Store};
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::resync;
use crate::work::work;

pub(crate) const NAME: &str = "service-cidr-controller";
const FINALIZER: &str = "networking.k8s.io/service-cidr-finalizer";
const CIDRS: &str = "/apis/networking.k8s.io/v1/servicecidrs";
const ADDRESSES: &str = "/apis/networking.k8s.io/v1/ipaddresses?labelSelector=ipaddress.kubernetes.io/managed-by%3Dipallocator.k8s.io";
/// How long API servers get to stop allocating from a deleted range, and how often its addresses are checked then.
const GRACE_PERIOD: Duration = Duration::from_secs(10);

/// The status, reason and message of the condition `Ready`.
const READY: [&str; 3] = ["True", "", "Kubernetes Service CIDR is ready"];
const IN_USE: [&str; 3] = [
    "False",
    "Terminating",
    "There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new ServiceCIDR",
];

/// The ServiceCIDR controller.
pub(crate) struct ServiceCidrs;

#[async_trait]
impl Controller for ServiceCidrs {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let (queue, store) = (
            Queue::<Key>::default().named("ipaddresses"),
            Store::default(),
        );
        let resource = Resource {
            group: "networking.k8s.io".into(),
            ..Resource::core("servicecidrs", "ServiceCIDR", false)
        };
        let api = informer::metadata_api(&client, &resource, "");
        let additional = informer::config().fields("metadata.name!=kubernetes");
        let enqueue = |change| {
            if let Change::Applied(key, _) = change {
                queue.add(key);
            }
        };
        let keys = || resync::keys(&store, |()| true);
        tokio::select! {
            () = informer::follow(api, additional, store.clone(), drop, enqueue) => Ok(()),
            stopped = work(&stop, &queue, 1, NAME, keys, |key: Key| sync(&client, key)) => stopped,
        }
    }
}

async fn sync(client: &Client, key: Key) -> Result<Next, Error> {
    let path = format!("{CIDRS}/{}", key.name);
    let protect = |cidr: &mut Value| Ok(!is_deleting(cidr) && set_finalizer(cidr, true));
    let Some(cidr) = call::edit(client, &path, protect).await? else {
        return Ok(Next::Done);
    };
    let Ok(deleted) = text(&cidr, "/metadata/deletionTimestamp").parse::<Timestamp>() else {
        return set_ready(client, &path, READY).await.map(|()| Next::Done);
    };
    let grace = Duration::try_from(Timestamp::now().duration_until(deleted + GRACE_PERIOD));
    if is_needed(client, &cidr).await? {
        set_ready(client, &path, IN_USE).await?;
        return Ok(Next::After(GRACE_PERIOD));
    }
    if let Ok(left) = grace {
        return Ok(Next::After(left));
    }
    call::edit(client, &path, |it| {
        Ok(is_deleting(it) && set_finalizer(it, false))
    })
    .await?;
    Ok(Next::Done)
}

/// Whether a Service has an IP that no other range holds.
async fn is_needed(client: &Client, cidr: &Value) -> Result<bool, Error> {
    let holds = |cidr: &Value, ip: IpAddr| {
        let ranges = array(cidr, "/spec/cidrs").iter();
        ranges
            .filter_map(|it| it.as_str()?.parse().ok())
            .any(|it: IpNet| it.contains(&ip))
    };
    let mut others = call::list(client, CIDRS).await?;
    others.retain(|it| !is_deleting(it));
    let addresses = call::get(client, ADDRESSES).await?;
    let mut ips = array(&addresses, "/items")
        .iter()
        .filter_map(|it| text(it, "/metadata/name").parse().ok());
    Ok(ips.any(|ip| holds(cidr, ip) && !others.iter().any(|it| holds(it, ip))))
}

/// Returns whether that is a change.
fn set_finalizer(cidr: &mut Value, is_wanted: bool) -> bool {
    let mut finalizers = array(cidr, "/metadata/finalizers").to_vec();
    let before = finalizers.len();
    finalizers.retain(|it| it != FINALIZER);
    finalizers.extend(is_wanted.then(|| FINALIZER.into()));
    let has_changed = finalizers.len() != before;
    cidr["metadata"]["finalizers"] = finalizers.into();
    has_changed
}

async fn set_ready(
    client: &Client,
    path: &str,
    [status, reason, message]: [&str; 3],
) -> Result<(), Error> {
    let update = |cidr: &mut Value| {
        let mut conditions = array(cidr, "/status/conditions").to_vec();
        let is_current = conditions
            .iter()
            .any(|it| it["type"] == "Ready" && it["status"] == status);
        conditions.retain(|it| it["type"] != "Ready");
        let now = format!("{:.0}", Timestamp::now());
        conditions.push(json!({"type": "Ready", "status": status, "reason": reason, "message": message, "lastTransitionTime": now}));
        cidr["status"]["conditions"] = conditions.into();
        Ok(!is_current)
    };
    call::edit_at(client, path, &format!("{path}/status"), update)
        .await
        .map(drop)
}
