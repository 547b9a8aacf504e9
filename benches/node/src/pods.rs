//! Measures pod startup and deletion latency, for single pods and for a batch.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures::{StreamExt as _, TryStreamExt as _};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{DeleteParams, ListParams, PostParams, WatchEvent, WatchParams};
use kube::{Api, Client, ResourceExt as _};
use serde_json::json;

use crate::cluster::Cluster;
use crate::image::{IMAGE, WEB_SERVER};
use crate::report::{Measurement, Unit, median, millis, quantile};

/// The timeout for pods to start or to be deleted.
const TIMEOUT: Duration = Duration::from_secs(280);

/// When a watch first showed a pod as bound, and as running.
#[derive(Clone, Copy, Default)]
struct Seen {
    bound: Option<Instant>,
    running: Option<Instant>,
}

fn pod(name: &str) -> anyhow::Result<Pod> {
    Ok(serde_json::from_value(json!({
        "metadata": {"name": name},
        "spec": {
            "terminationGracePeriodSeconds": 0,
            "containers": [{"name": "main", "image": IMAGE, "command": ["sleep", "1000000"]}],
        },
    }))?)
}

/// Creates pods of these names, and waits until all run.
async fn run(pods: &Api<Pod>, names: &[String]) -> anyhow::Result<BTreeMap<String, Seen>> {
    let version = pods.list(&ListParams::default().limit(1)).await?;
    let version = version
        .metadata
        .resource_version
        .context("list has no resourceVersion")?;
    let mut events = pods.watch(&WatchParams::default(), &version).await?.boxed();
    let create = async {
        for name in names {
            pods.create(&PostParams::default(), &pod(name)?).await?;
        }
        anyhow::Ok(())
    };
    let watch = async {
        let mut seen: BTreeMap<String, Seen> = BTreeMap::new();
        let mut running = 0;
        while running < names.len() {
            let event = events.try_next().await?.context("pod watch closed")?;
            let (WatchEvent::Added(pod) | WatchEvent::Modified(pod)) = event else {
                continue;
            };
            let is_bound = pod
                .spec
                .as_ref()
                .is_some_and(|spec| spec.node_name.is_some());
            let phase = pod
                .status
                .as_ref()
                .and_then(|status| status.phase.as_deref());
            let one = seen.entry(pod.name_any()).or_default();
            if is_bound {
                one.bound.get_or_insert_with(Instant::now);
            }
            if phase == Some("Running") && one.running.is_none() {
                one.running = Some(Instant::now());
                running += 1;
            }
        }
        anyhow::Ok(seen)
    };
    let both = async { tokio::try_join!(create, watch) };
    let ((), seen) = tokio::time::timeout(TIMEOUT, both)
        .await
        .context("timed out waiting for pods to run")??;
    Ok(seen)
}

/// Deletes all pods, and returns the time until they are gone.
pub(crate) async fn clear(pods: &Api<Pod>) -> anyhow::Result<Duration> {
    let began = Instant::now();
    pods.delete_collection(&DeleteParams::default(), &ListParams::default())
        .await?;
    let gone = async {
        while !pods.list(&ListParams::default()).await?.items.is_empty() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        anyhow::Ok(())
    };
    tokio::time::timeout(TIMEOUT, gone)
        .await
        .context("timed out waiting for pods to be deleted")??;
    Ok(began.elapsed())
}

/// Starts and deletes pods, one after the other.
pub(crate) async fn one_by_one(
    client: &Client,
    count: usize,
    results: &mut Vec<Measurement>,
) -> anyhow::Result<()> {
    let pods: Api<Pod> = Api::default_namespaced(client.clone());
    let (mut took, mut ended) = (Vec::new(), Vec::new());
    for at in 0..count {
        for seen in run(&pods, &[format!("one-{at}")]).await?.into_values() {
            if let (Some(bound), Some(running)) = (seen.bound, seen.running) {
                took.push(running - bound);
            }
        }
        ended.push(clear(&pods).await?);
    }
    let name = |statistic: &str| format!("a pod alone, from its node to running, {statistic}");
    results.push(
        Measurement::new(name("median"), median(&mut took), Unit::Milliseconds).at_most(150.0),
    );
    results.push(Measurement::new(
        name("p99"),
        quantile(&mut took, 0.99),
        Unit::Milliseconds,
    ));
    results.push(Measurement::new(
        "a pod alone, from its deletion to gone, median",
        median(&mut ended),
        Unit::Milliseconds,
    ));
    Ok(())
}

/// Starts many pods at once.
pub(crate) async fn at_once(
    client: &Client,
    count: usize,
    cluster: &Cluster,
    results: &mut Vec<Measurement>,
) -> anyhow::Result<()> {
    let pods: Api<Pod> = Api::default_namespaced(client.clone());
    let names: Vec<String> = (0..count).map(|at| format!("crowd-{at}")).collect();
    let before = cluster.usage()?;
    let began = Instant::now();
    run(&pods, &names).await?;
    results.push(Measurement::new(
        format!("{count} pods at once, until all run"),
        millis(began.elapsed()),
        Unit::Milliseconds,
    ));
    // The allocator returns what the start has freed.
    tokio::time::sleep(Duration::from_secs(15)).await;
    let pss = cluster.usage()?.pss_mib;
    let per_pod = (pss - before.pss_mib) / count.max(1) as f64;
    results.extend([
        Measurement::new(
            format!("{count} pods: PSS of Pintle and its shims"),
            pss,
            Unit::Mebibytes,
        ),
        Measurement::new("PSS added by each pod", per_pod, Unit::Mebibytes).at_most(1.0),
    ]);
    results.push(Measurement::new(
        format!("{count} pods, until all are gone"),
        millis(clear(&pods).await?),
        Unit::Milliseconds,
    ));
    Ok(())
}

/// Creates web servers on a node, each with HTTP liveness and readiness probes every 10 s, and waits until all are ready.
pub(crate) async fn start_probed(pods: &Api<Pod>, node: &str, count: usize) -> anyhow::Result<()> {
    let probe = json!({"httpGet": {"path": "/hosts", "port": 8080}, "timeoutSeconds": 5});
    let container = json!({
        "name": "main", "image": IMAGE, "command": [WEB_SERVER, "-f", "-p", "8080", "-h", "/etc"],
        "livenessProbe": probe, "readinessProbe": probe,
    });
    for number in 0..count {
        let pod = serde_json::from_value(json!({
            "metadata": {"name": format!("web-{number}")},
            "spec": {"nodeName": node, "terminationGracePeriodSeconds": 1, "containers": [container]},
        }))?;
        pods.create(&PostParams::default(), &pod).await?;
    }
    let began = Instant::now();
    while count_healthy(pods).await? < count {
        anyhow::ensure!(
            began.elapsed() < TIMEOUT,
            "timed out waiting for pods to be ready"
        );
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Ok(())
}

/// The number of containers that are ready and have never restarted.
pub(crate) async fn count_healthy(pods: &Api<Pod>) -> anyhow::Result<usize> {
    let all = pods.list(&ListParams::default()).await?.into_iter();
    let containers = all.filter_map(|it| it.status?.container_statuses).flatten();
    Ok(containers
        .filter(|it| it.ready && it.restart_count == 0)
        .count())
}
