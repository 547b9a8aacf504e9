//! All nodes together: registration, signs of life, and their pods.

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
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::node;
use crate::pod::{self, Due};
use crate::run::Flags;

/// Requests of one kind at a time.
const AT_ONCE: usize = 16;
/// How often a node renews its lease.
const RENEWS_EVERY: Duration = Duration::from_secs(10);
/// After so many renewals a node says once more in full how it is: every five minutes.
const TELLS_EVERY: u32 = 30;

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
            .buffer_unordered(AT_ONCE);
        let failed: Vec<Error> = registering
            .filter_map(async |done| done.err())
            .collect()
            .await;
        if let Some(error) = failed.into_iter().next() {
            return Err(error);
        }
        tracing::info!(count = flags.count, time = ?started.elapsed(), "all nodes are there");
        tokio::join!(renew(client, flags), serve(client, flags));
        Ok(())
    })
    .await
}

/// Makes a node and its lease, or takes over those that are there.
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
    let pause = RENEWS_EVERY / flags.count.max(1);
    let times = tokio::time::interval(pause.max(Duration::from_micros(1)));
    let numbers = (0..TELLS_EVERY).cycle().flat_map(|round| {
        let numbers = 0..flags.count;
        numbers.map(move |number| (round, number))
    });
    let due = futures::stream::unfold((times, numbers), async |(mut times, mut numbers)| {
        times.tick().await;
        Some((numbers.next()?, (times, numbers)))
    });
    let failures = &reconcile::FailureLog::default();
    due.for_each_concurrent(AT_ONCE, async |(round, number)| {
        // All nodes at once would be a burst.
        let tells = number % TELLS_EVERY == round;
        let name = node::name(flags, number);
        let renewed = call::within(RENEWS_EVERY, give_sign(client, &name, tells)).await;
        failures.track("renew the node lease", name, &renewed);
    })
    .await;
}

async fn give_sign(client: &Client, name: &str, tells: bool) -> Result<(), Error> {
    let parameters = PatchParams::default();
    let renewed = json!({"spec": {"renewTime": node::micro_now()}});
    let api = informer::lenient_api(client, &leases(), "kube-node-lease");
    api.patch(name, &parameters, &Patch::Merge(&renewed))
        .await?;
    if tells {
        let status = json!({"status": {"conditions": node::conditions()}});
        let api = informer::lenient_api(client, &nodes(), "");
        api.patch_status(name, &parameters, &Patch::Strategic(&status))
            .await?;
    }
    Ok(())
}

/// Lets pods start and end, for as long as it is polled.
async fn serve(client: &Client, flags: &Flags) {
    let (queue, store, started) = (Queue::default(), Store::default(), AtomicU32::new(0));
    let following = informer::follow(
        Api::<Pod>::all(client.clone()),
        // Those that wait for a node are none of our business.
        informer::config().fields("spec.nodeName!="),
        store.clone(),
        |pod| pod::due(pod, |name| node::number(flags, name)),
        |change| {
            if let Change::Applied(key, due) = change
                && *due != Due::Nothing
            {
                queue.add(key);
            }
        },
    );
    let failures = &reconcile::FailureLog::default();
    let working = queue.work(AT_ONCE, |key: Key| {
        let due = store.get(&key);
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
    tokio::select! {
        () = following => {}
        never = working => match never {},
    }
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
