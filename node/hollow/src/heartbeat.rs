//! A hollow node's registration, Lease renewals and status reports.

use std::time::Duration;

use kube::Client;
use reconcile::heartbeat::{LEASE_DURATION, Pace};
use reconcile::{Error, FailureLog, call};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::flags::Flags;
use crate::{node, writes};

const NODES: &str = "/api/v1/nodes";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
const TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_secs(3);
const STATUS_INTERVAL: Duration = Duration::from_secs(300);

/// Creates a Node and its Lease, or adopts existing ones.
pub(crate) async fn register(client: &Client, flags: &Flags, number: u32) -> Result<(), Error> {
    let name = node::name(flags, number);
    let node = match call::create(client, NODES, &node::node(flags, number)).await {
        Err(error) if error.is_already_exists() => {
            call::get(client, &format!("{NODES}/{name}")).await?
        }
        created => created?,
    };
    let lease = node::lease(&name, call::text(&node, "/metadata/uid"));
    match call::create(client, LEASES, &lease).await {
        Err(error) if !error.is_already_exists() => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Runs for as long as it is polled. The nodes' renewals and reports are spread evenly over time.
pub(crate) async fn run(client: &Client, flags: &Flags, number: u32, failures: &FailureLog) {
    let (name, mut lease) = (node::name(flags, number), None);
    let pace = Pace::default();
    let leases = pace.observe(client);
    let mut report_due = Instant::now() + STATUS_INTERVAL * number / flags.count;
    sleep(LEASE_DURATION / 4 * number / flags.count).await;
    loop {
        let duration = pace.lease_duration(LEASE_DURATION);
        let renewed = call::within(TIMEOUT, renew(&leases, &name, lease, duration)).await;
        failures.track("renew the node lease", &name, &renewed);
        lease = renewed.ok();
        if Instant::now() >= report_due {
            report_due += STATUS_INTERVAL;
            let reported = call::within(TIMEOUT, report_status(client, &name)).await;
            failures.track("update the node status", &name, &reported);
        }
        sleep(if lease.is_some() {
            duration / 4
        } else {
            RETRY_INTERVAL
        })
        .await;
    }
}

/// Replaces the Lease and clears its managed fields, as Pintle's kubelet does.
async fn renew(
    client: &Client,
    name: &str,
    known: Option<Value>,
    duration: Duration,
) -> Result<Value, Error> {
    let path = format!("{LEASES}/{name}");
    let mut lease = match known {
        Some(lease) => lease,
        None => call::get(client, &path).await?,
    };
    lease["spec"]["renewTime"] = node::micro_now().into();
    lease["spec"]["leaseDurationSeconds"] = duration.as_secs().into();
    lease["metadata"]["managedFields"] = json!([{}]);
    call::replace(client, &path, &lease).await
}

async fn report_status(client: &Client, name: &str) -> Result<(), Error> {
    let status = json!({"status": {"conditions": node::conditions()}});
    writes::patch_status(client, NODES, name, &status).await
}
