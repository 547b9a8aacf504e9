//! Measures a joined node beside Kubernetes' kubelet with containerd: one after the other, with the same server and pods.
//!
//! Pintle's node also runs kube-proxy, DNS and the add-ons' agents; the reference has none of them.

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use harness::netns;
use k8s_openapi::api::core::v1::Node;
use kube::Api;
use tokio::time::sleep;

use crate::cluster::{self, Cluster};
use crate::kubelet::{self, Kubelet};
use crate::processes::NodeUsage;
use crate::report::{Measurement, Unit};
use crate::{Cli, pods};

const SERVER_NETWORK: &str = "ip netns add server
    ip link add server type veth peer name eth0 netns server
    ip link set server master uplink up
    ip -n server address add 10.99.0.2/24 dev eth0
    ip -n server link set lo up
    ip -n server link set eth0 up
    ip -n server route add default via 10.99.0.1";
const READY_TIMEOUT: Duration = Duration::from_secs(120);
/// The time for the work of a start to end, and for allocators to return memory.
const SETTLE: Duration = Duration::from_secs(15);

struct Costs {
    idle_pss_mib: f64,
    start_cpu_ms: f64,
    steady_cpu_percent: f64,
    pss_mib: f64,
}

pub(crate) async fn run(
    cli: &Cli,
    program: &Path,
    results: &mut Vec<Measurement>,
) -> anyhow::Result<()> {
    netns::script(SERVER_NETWORK)?;
    let mut server = Cluster::with_own_binary(program, &cli.dir)?;
    let up = ["up", "--no-node", "--bind-address=10.99.0.2"];
    server.spawn(
        &["nsenter", "--net=/run/netns/server"],
        &up,
        "Kubernetes is ready at ",
    )?;

    let mut node = Cluster::new(program, &cli.dir)?;
    let token = server.pintle(&["token", "create"])?;
    node.spawn(
        &[],
        &[&["join", "--token", token.trim()], &cluster::NODE_FLAGS[..]].concat(),
        " has joined.",
    )?;
    let ours = measure(cli, &server, cluster::NODE, || node.import_image()).await?;
    results.push(
        Measurement::new(
            "a joined node, idle: PSS",
            ours.idle_pss_mib,
            Unit::Mebibytes,
        )
        .at_most(40.0),
    );
    node.down()?;

    let kubelet = Kubelet::start(&server, &cli.dir)?;
    let theirs = measure(cli, &server, kubelet::NODE, || Ok(())).await;
    let theirs =
        theirs.with_context(|| format!("the kubelet's log ends with:\n{}", kubelet.log()))?;
    results.push(Measurement::new(
        "kubelet and containerd, idle: PSS",
        theirs.idle_pss_mib,
        Unit::Mebibytes,
    ));
    for (name, unit, ours, theirs) in [
        (
            "CPU to start",
            Unit::Milliseconds,
            ours.start_cpu_ms,
            theirs.start_cpu_ms,
        ),
        (
            "CPU with probes",
            Unit::PercentOfCore,
            ours.steady_cpu_percent,
            theirs.steady_cpu_percent,
        ),
        ("PSS", Unit::Mebibytes, ours.pss_mib, theirs.pss_mib),
    ] {
        let name = |side: &str| format!("{} pods: {name}, {side}", cli.compared_pods);
        results.extend([
            Measurement::new(name("Pintle"), ours, unit),
            Measurement::new(name("kubelet and containerd"), theirs, unit),
            Measurement::new(name("ratio"), ours / theirs, Unit::Ratio).at_most(0.2),
        ]);
    }
    Ok(())
}

/// `prepare` runs between the idle measurement and the pods.
async fn measure(
    cli: &Cli,
    server: &Cluster,
    node: &str,
    prepare: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<Costs> {
    let client = server.client().await?;
    let (nodes, api) = (
        Api::<Node>::all(client.clone()),
        Api::default_namespaced(client),
    );
    // A new Node is tainted until it is ready.
    let is_ready = async || {
        nodes
            .get(node)
            .await
            .is_ok_and(|it| it.spec.is_some_and(|it| it.taints.is_none()))
    };
    anyhow::ensure!(
        harness::eventually_async(READY_TIMEOUT, is_ready).await,
        "timed out waiting for the node {node}"
    );
    let usage = || NodeUsage::read(server.pid().context("the server is not running")?);
    sleep(SETTLE).await;
    let idle = usage()?;
    prepare()?;
    let before = usage()?;
    pods::start_probed(&api, node, cli.compared_pods).await?;
    let started = usage()?;
    sleep(SETTLE).await;
    let settled = usage()?;
    sleep(Duration::from_secs(cli.steady)).await;
    let after = usage()?;
    anyhow::ensure!(
        pods::count_healthy(&api).await? == cli.compared_pods,
        "pods on {node} have failed"
    );
    pods::clear(&api).await?;
    Ok(Costs {
        idle_pss_mib: idle.pss_mib,
        start_cpu_ms: started.total_cpu_ms - before.total_cpu_ms,
        steady_cpu_percent: (after.cpu_ms - settled.cpu_ms) / 10.0 / cli.steady.max(1) as f64,
        pss_mib: after.pss_mib,
    })
}
