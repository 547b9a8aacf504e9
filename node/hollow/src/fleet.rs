//! The hollow kubelet loop for all simulated nodes: registration, heartbeats (Lease renewal) and pod status updates.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use kube::api::{Api, Patch, PatchParams};
use reconcile::discovery::Resource;
use reconcile::informer::{self, Change, Key, Store};
use reconcile::queue::{Next, Queue};
use reconcile::run::until;
use reconcile::{Error, call};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::node;
use crate::pod::{self, Due};
use crate::run::Flags;

/// Maximum concurrent requests of each kind.
const CONCURRENCY: usize = 16;
/// How often a node renews its lease.
const LEASE_RENEW_INTERVAL: Duration = Duration::from_secs(10);
/// The timeouts of the pod watches. A kubelet's last five to ten minutes; kube allows less than five.
const WATCH_SECONDS: std::ops::Range<u32> = 150..290;
/// Lease renewals between two status reports of a node: one report every five minutes.
const RENEWALS_PER_STATUS_REPORT: u32 = 30;

/// Registers the nodes and keeps them alive until `stop`.
pub(crate) async fn run(
    client: &Client,
    flags: &Flags,
    stop: &CancellationToken,
) -> Result<(), Error> {
    until(stop, async {
        let started = Instant::now();
        let registering = futures::stream::iter(0..flags.count)
            .map(|number| register(client, flags, number))
            .buffer_unordered(CONCURRENCY);
        let failed: Vec<Error> = registering
            .filter_map(async |done| done.err())
            .collect()
            .await;
        if let Some(error) = failed.into_iter().next() {
            return Err(error);
        }
        tracing::info!(count = flags.count, time = ?started.elapsed(), "all nodes registered");
        tokio::join!(renew(client, flags), serve(client, flags));
        Ok(())
    })
    .await
}

/// Creates a Node and its Lease, or adopts existing ones.
async fn register(client: &Client, flags: &Flags, number: u32) -> Result<(), Error> {
    let (nodes, name) = (nodes(), node::name(flags, number));
    let made = call::create(client, &nodes.collection(""), &node::node(flags, number)).await;
    let known = match made {
        Err(error) if error.is_already_exists() => {
            call::get(client, &nodes.object("", &name)).await?
        }
        made => made?,
    };
    let lease = node::lease(&name, call::text(&known, "/metadata/uid"));
    let made = call::create(client, &leases().collection("kube-node-lease"), &lease).await;
    match made {
        Err(error) if !error.is_already_exists() => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Renews the leases, evenly spread over time.
async fn renew(client: &Client, flags: &Flags) {
    let spacing = LEASE_RENEW_INTERVAL / flags.count.max(1);
    let times = tokio::time::interval(spacing.max(Duration::from_micros(1)));
    let numbers = (0..RENEWALS_PER_STATUS_REPORT).cycle().flat_map(|round| {
        let numbers = 0..flags.count;
        numbers.map(move |number| (round, number))
    });
    let due = futures::stream::unfold((times, numbers), async |(mut times, mut numbers)| {
        times.tick().await;
        Some((numbers.next()?, (times, numbers)))
    });
    let failures = &reconcile::FailureLog::default();
    due.for_each_concurrent(CONCURRENCY, async |(round, number)| {
        // All nodes at once would be a burst.
        let report_status = number % RENEWALS_PER_STATUS_REPORT == round;
        let name = node::name(flags, number);
        let renewed = call::within(
            LEASE_RENEW_INTERVAL,
            heartbeat(client, &name, report_status),
        )
        .await;
        failures.track("renew the node lease", name, &renewed);
    })
    .await;
}

async fn heartbeat(client: &Client, name: &str, report_status: bool) -> Result<(), Error> {
    let parameters = PatchParams::default();
    let renewed = json!({"spec": {"renewTime": node::micro_now()}});
    let api = informer::lenient_api(client, &leases(), "kube-node-lease");
    api.patch(name, &parameters, &Patch::Merge(&renewed))
        .await?;
    if report_status {
        let status = json!({"status": {"conditions": node::conditions()}});
        let api = informer::lenient_api(client, &nodes(), "");
        api.patch_status(name, &parameters, &Patch::Strategic(&status))
            .await?;
    }
    Ok(())
}

/// Watches the pods of each node, as a kubelet does. Reports them as running and removes terminating ones, for as long
/// as it is polled.
async fn serve(client: &Client, flags: &Flags) {
    let (queue, started) = (Arc::new(Queue::default()), AtomicU32::new(0));
    let stores: Vec<Store<Due>> = (0..flags.count).map(|_| Store::default()).collect();
    let mut watches = JoinSet::new();
    for (number, store) in (0..).zip(&stores) {
        let (queue, name) = (queue.clone(), node::name(flags, number));
        let config = informer::config().fields(&format!("spec.nodeName={name}"));
        watches.spawn(informer::follow_without_managed_fields(
            Api::<Pod>::all(client.clone()),
            config.timeout(WATCH_SECONDS.start + number % WATCH_SECONDS.len() as u32),
            store.clone(),
            move |pod| pod::due(pod, |other| (other == name).then_some(number)),
            move |change| {
                if let Change::Applied(key, due) = change
                    && *due != Due::Nothing
                {
                    queue.add((number, key));
                }
            },
        ));
    }
    let failures = &reconcile::FailureLog::default();
    let working = queue.run(CONCURRENCY, |(number, key): (u32, Key)| {
        let due = stores[number as usize].get(&key);
        let started = &started;
        async move {
            let Some(due) = due else {
                return Next::Done;
            };
            match handle(client, &key, &due, started).await {
                Err(error) if !error.is_not_found() => {
                    failures.warn("update the pod status", &key, error);
                    Next::Retry
                }
                Ok(()) | Err(_) => Next::Done,
            }
        }
    });
    match working.await {}
}

async fn handle(client: &Client, key: &Key, due: &Due, started: &AtomicU32) -> Result<(), Error> {
    let pods = Resource::core("pods", "Pod", true);
    match due {
        Due::Nothing => {}
        Due::Start(start) => {
            let own = pod::address(started.fetch_add(1, Ordering::Relaxed));
            let status = start.status(node::address(start.node), own);
            let api = informer::lenient_api(client, &pods, &key.namespace);
            let patch = Patch::Strategic(&status);
            api.patch_status(&key.name, &PatchParams::default(), &patch)
                .await?;
        }
        Due::End { uid } => {
            let options = json!({
                "apiVersion": "v1",
                "kind": "DeleteOptions",
                "gracePeriodSeconds": 0,
                "preconditions": {"uid": uid},
            });
            call::delete(client, &pods.object(&key.namespace, &key.name), &options).await?;
        }
    }
    Ok(())
}

fn nodes() -> Resource {
    Resource::core("nodes", "Node", false)
}

fn leases() -> Resource {
    Resource {
        group: "coordination.k8s.io".to_owned(),
        ..Resource::core("leases", "Lease", true)
    }
}
