//! Publishes the `kube-dns` Service and its EndpointSlice, through which pods reach this server.
//!
//! If that Service has a selector, it belongs to another DNS deployment and is left alone.

#[cfg(test)]
mod tests;

use std::time::Duration;

use kube::Client;
use reconcile::call::{self, Propagation, delete_options, text};
use reconcile::{Error, FailureLog};
use serde_json::{Value, json};
use tokio::sync::{Notify, watch};

use crate::model::{NAME, NAMESPACE};
use crate::source::Source;
use crate::{Dns, Ports};

const SERVICES: &str = "/api/v1/namespaces/kube-system/services";
const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices";
/// The retry interval; at the first start the namespace may not exist yet.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How often the nodes of the other published servers are checked.
const PRUNE_INTERVAL: Duration = Duration::from_secs(10);
/// The value of the label `endpointslice.kubernetes.io/managed-by`.
const MANAGER: &str = "pintle-dns";

/// Reconciles the Service and its EndpointSlice for as long as it is polled; `changed` signals that they were modified.
pub(crate) async fn keep(
    client: &Client,
    dns: &Dns,
    mut ports: watch::Receiver<Option<Ports>>,
    changed: &Notify,
) {
    let failures = FailureLog::default();
    // Once bound, they stay the same.
    let Ok(Some(ports)) = ports.wait_for(Option::is_some).await.map(|it| *it) else {
        return;
    };
    loop {
        let published = publish(client, dns, ports).await;
        failures.track("publish the DNS Service", NAME, &published);
        match published {
            Ok(()) => changed.notified().await,
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

/// Deletes the EndpointSlice, so that no queries go to a stopped server.
pub(crate) async fn withdraw(client: &Client, dns: &Dns) {
    let path = format!("{SLICES}/{}", slice_name(dns));
    let options = delete_options(Propagation::Background, "", "");
    if let Err(error) = call::delete(client, &path, &options).await
        && !error.is_not_found()
    {
        tracing::debug!(%error, "failed to delete the DNS server's EndpointSlice");
    }
}

/// Deletes the Service and the EndpointSlices that these servers have published, so that another DNS server can have
/// the address. A Service that the user has created or given a selector stays.
///
/// # Errors
/// If a request fails.
pub async fn unpublish(client: &Client) -> Result<(), Error> {
    let is_ours = |service: &Value| {
        let mut managers = call::array(service, "/metadata/managedFields").iter();
        service["spec"]["selector"].is_null() && managers.any(|it| it["manager"] == "pintle")
    };
    if let Some(service) = call::find(client, SERVICES, NAME).await?.filter(is_ours) {
        let options = delete_options(Propagation::Background, text(&service, "/metadata/uid"), "");
        call::delete(client, &format!("{SERVICES}/{NAME}"), &options).await?;
    }
    call::delete_collection(
        client,
        &own_slices(),
        &delete_options(Propagation::Background, "", ""),
    )
    .await
}

fn own_slices() -> String {
    format!("{SLICES}?labelSelector=endpointslice.kubernetes.io/managed-by%3D{MANAGER}")
}

/// Deletes the EndpointSlices of other servers whose node is unreachable or gone, for as long as it is polled. A server
/// that is killed cannot withdraw its own, and one that is running publishes itself again.
pub(crate) async fn prune(client: &Client, reader: &Client, dns: &Dns, source: &Source) {
    let failures = FailureLog::default();
    loop {
        source.peers_changed.notified().await;
        loop {
            let pruned = prune_once(client, reader, dns).await;
            failures.track("check the other DNS servers", NAME, &pruned);
            if matches!(pruned, Ok(0)) {
                break;
            }
            tokio::time::sleep(PRUNE_INTERVAL).await;
        }
    }
}

/// Returns how many other servers were published.
async fn prune_once(client: &Client, reader: &Client, dns: &Dns) -> Result<usize, Error> {
    let listed = call::get(client, &own_slices()).await?;
    let mut others = 0;
    for slice in call::array(&listed, "/items") {
        let node = text(slice, "/endpoints/0/nodeName");
        if node == dns.node || node.is_empty() {
            continue;
        }
        others += 1;
        let node = call::find(reader, "/api/v1/nodes", node).await?;
        if node.as_ref().is_none_or(is_unreachable) {
            let path = format!("{SLICES}/{}", text(slice, "/metadata/name"));
            let options = delete_options(Propagation::Background, text(slice, "/metadata/uid"), "");
            match call::delete(client, &path, &options).await {
                Err(error) if error.is_not_found() || error.is_conflict() => {}
                deleted => drop(deleted?),
            }
        }
    }
    Ok(others)
}

fn is_unreachable(node: &Value) -> bool {
    let mut conditions = call::array(node, "/status/conditions").iter();
    conditions.any(|condition| condition["type"] == "Ready" && condition["status"] == "Unknown")
}

async fn publish(client: &Client, dns: &Dns, ports: Ports) -> Result<(), Error> {
    let path = format!("{SERVICES}/{NAME}");
    let found = match call::get(client, &path).await {
        Err(error) if error.is_not_found() => call::create(client, SERVICES, &service(dns)).await?,
        other => other?,
    };
    if found
        .pointer("/spec/selector")
        .is_some_and(|selector| *selector != json!({}))
    {
        tracing::info!("kube-dns Service has a selector, leaving it to the other DNS server");
        withdraw(client, dns).await;
        return Ok(());
    }
    let wanted = slice(dns, ports);
    let path = format!("{SLICES}/{}", slice_name(dns));
    let edited = call::edit(client, &path, |object| {
        let mut news = false;
        for part in ["endpoints", "ports"] {
            news |= object[part] != wanted[part];
            object[part] = wanted[part].clone();
        }
        Ok(news)
    });
    if edited.await?.is_none() {
        call::create(client, SLICES, &wanted).await?;
    }
    for other in call::list(client, SLICES).await? {
        if is_former(&other, &wanted) {
            let path = format!("{SLICES}/{}", text(&other, "/metadata/name"));
            let options = delete_options(Propagation::Background, "", "");
            call::delete(client, &path, &options).await?;
        }
    }
    Ok(())
}

/// Whether this node published the slice under an earlier name. A server that was killed could not delete it, and
/// its share of the queries would be lost.
fn is_former(other: &Value, own: &Value) -> bool {
    let same = |pointer| other.pointer(pointer) == own.pointer(pointer);
    text(other, "/metadata/name") != text(own, "/metadata/name")
        && same("/metadata/labels/endpointslice.kubernetes.io~1managed-by")
        && same("/endpoints/0/addresses")
}

fn service(dns: &Dns) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {
            "name": NAME,
            "namespace": NAMESPACE,
            "labels": {
                "k8s-app": NAME,
                "kubernetes.io/cluster-service": "true",
                "kubernetes.io/name": "CoreDNS",
            },
        },
        "spec": {
            "clusterIP": dns.cluster_ip,
            "ipFamilies": [if dns.cluster_ip.is_ipv6() { "IPv6" } else { "IPv4" }],
            "ports": [
                {"name": "dns", "port": 53, "protocol": "UDP"},
                {"name": "dns-tcp", "port": 53, "protocol": "TCP"},
            ],
        },
    })
}

fn slice_name(dns: &Dns) -> String {
    format!("{NAME}-{}", dns.node)
}

/// The EndpointSlice with the API server's defaults, so that it can be compared with the stored one.
fn slice(dns: &Dns, ports: Ports) -> Value {
    let address = dns.listen.ip();
    json!({
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {
            "name": slice_name(dns),
            "namespace": NAMESPACE,
            "labels": {
                "k8s-app": NAME,
                "kubernetes.io/service-name": NAME,
                "endpointslice.kubernetes.io/managed-by": MANAGER,
            },
        },
        "addressType": if address.is_ipv6() { "IPv6" } else { "IPv4" },
        "endpoints": [{
            "addresses": [address],
            "conditions": {"ready": true, "serving": true, "terminating": false},
            "nodeName": dns.node,
        }],
        "ports": [
            {"name": "dns", "port": ports.udp, "protocol": "UDP"},
            {"name": "dns-tcp", "port": ports.tcp, "protocol": "TCP"},
        ],
    })
}
