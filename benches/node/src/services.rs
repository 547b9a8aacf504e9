//! Measures Service programming latency: the time from a Service update until a connection succeeds.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures::{StreamExt as _, TryStreamExt as _};
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, Client};
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};

use crate::HOST;
use crate::report::{Measurement, Unit, median, quantile};

/// Concurrent requests while Services are created.
const CONCURRENCY: usize = 16;
/// A connection attempt that takes longer is abandoned: a packet was dropped.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(5);
/// The timeout for a change to take effect.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Creates Services, then changes the port of one after the other, and waits each time until it is reached there.
pub(crate) async fn changes(
    client: &Client,
    count: usize,
    changes: usize,
    results: &mut Vec<Measurement>,
) -> anyhow::Result<()> {
    ensure!(count > 0, "at least one Service is needed");
    let listener = TcpListener::bind((HOST, 0)).await?;
    let port = listener.local_addr()?.port();
    let accepting = async {
        loop {
            listener.accept().await?;
        }
    };
    let measuring = async {
        let services: Api<Service> = Api::default_namespaced(client.clone());
        let slices: Api<EndpointSlice> = Api::default_namespaced(client.clone());
        let creating =
            futures::stream::iter((0..count).map(|at| create(&services, &slices, at, port)));
        let addresses: Vec<String> = creating.buffered(CONCURRENCY).try_collect().await?;
        // Once the last one works, all are programmed.
        reached(&addresses[count - 1], 80).await?;
        let mut took = Vec::new();
        for change in 0..changes {
            let at = change * 7 % count;
            let port = 1_000 + u16::try_from(change % 60_000)?;
            let patch = json!({"spec": {"ports": [{"port": port, "protocol": "TCP"}]}});
            let began = Instant::now();
            let patch = Patch::Merge(&patch);
            services
                .patch(&format!("s-{at}"), &PatchParams::default(), &patch)
                .await?;
            reached(&addresses[at], port).await?;
            took.push(began.elapsed());
        }
        anyhow::Ok(took)
    };
    let mut took = tokio::select! {
        ended = accepting => return ended,
        took = measuring => took?,
    };
    let name = |statistic: &str| format!("a changed Service of {count} is reached, {statistic}");
    results.push(Measurement::new(
        name("median"),
        median(&mut took),
        Unit::Milliseconds,
    ));
    results.push(
        Measurement::new(name("p99"), quantile(&mut took, 0.99), Unit::Milliseconds).at_most(100.0),
    );
    Ok(())
}

/// Creates a Service whose endpoint is `port` of this machine, and returns its cluster IP.
async fn create(
    services: &Api<Service>,
    slices: &Api<EndpointSlice>,
    at: usize,
    port: u16,
) -> anyhow::Result<String> {
    let name = format!("s-{at}");
    let service = serde_json::from_value(json!({
        "metadata": {"name": name},
        "spec": {"ports": [{"port": 80, "protocol": "TCP"}]},
    }))?;
    let slice = serde_json::from_value(json!({
        "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
        "addressType": "IPv4",
        "ports": [{"port": port, "protocol": "TCP"}],
        "endpoints": [{"addresses": [HOST], "conditions": {"ready": true}}],
    }))?;
    slices.create(&PostParams::default(), &slice).await?;
    let created = services.create(&PostParams::default(), &service).await?;
    created
        .spec
        .and_then(|spec| spec.cluster_ip)
        .context("Service has no cluster IP")
}

/// Waits until a connection succeeds.
async fn reached(address: &str, port: u16) -> anyhow::Result<()> {
    let address = SocketAddr::new(address.parse()?, port);
    let trying = async {
        loop {
            if let Ok(Ok(_)) =
                tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await
            {
                return;
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let ended = tokio::time::timeout(TIMEOUT, trying).await;
    ended.with_context(|| format!("timed out connecting to {address}"))
}
