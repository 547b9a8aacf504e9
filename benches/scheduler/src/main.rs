//! Scheduler throughput benchmark: scheduling cycles per second, without API requests.
//!
//!     cargo run --release -p decisions -- --nodes 5000 --pods 10000

use std::io::Write as _;
use std::sync::Arc;
use std::time::Instant;

use anyhow::Context as _;
use clap::Parser;
use rand::SeedableRng as _;
use scheduler::cycle::{SearchState, decide};
use scheduler::profile::Profile;
use scheduler::snapshot::Snapshot;
use scheduler::view::{Node, Pod};
use serde_json::{Value, json};

/// Measures the throughput of the scheduling cycle
#[derive(Debug, Parser)]
#[command(name = "decisions")]
struct Cli {
    /// Number of nodes, spread over three zones
    #[arg(long, default_value_t = 5000)]
    nodes: usize,
    /// Number of pods, scheduled sequentially
    #[arg(long, default_value_t = 10_000)]
    pods: usize,
}

/// The kinds of scheduling constraints that the pods have.
const LOADS: [&str; 5] = ["plain", "service", "spread", "apart", "near"];

fn main() -> anyhow::Result<()> {
    let cli = Cli::parse();
    let mut out = std::io::stdout();
    for load in LOADS {
        let mut world = cluster(cli.nodes)?;
        if load == "service" {
            // The default topology spread constraints apply to the pods of a Service.
            let selector = api::selector::LabelSelector::from_map(&json!({"app": "a"}));
            world.workloads.set_service("n", "s", Some(selector));
        }
        let pods: Vec<Pod> = (0..cli.pods)
            .map(|at| pod(at, load))
            .collect::<anyhow::Result<_>>()?;
        let profile = Profile::default();
        let mut search_state = SearchState {
            start: 0,
            random: rand::rngs::StdRng::seed_from_u64(1),
        };
        let (start, mut placed) = (Instant::now(), 0);
        for pod in &pods {
            if let Ok(placement) = decide(&profile, pod, &world, &mut search_state) {
                world.set_pod(Arc::new(pod.on(&placement.node)));
                placed += 1;
            }
        }
        let seconds = start.elapsed().as_secs_f64();
        let rate = f64::from(u32::try_from(cli.pods)?) / seconds;
        writeln!(
            out,
            "{load:8} {placed} of {} placed, {rate:8.0} pods/s",
            cli.pods
        )?;
    }
    Ok(())
}

fn cluster(count: usize) -> anyhow::Result<Snapshot> {
    let mut world = Snapshot::default();
    for at in 0..count {
        let name = format!("node-{at}");
        let labels = json!({
            "kubernetes.io/hostname": name,
            "kubernetes.io/os": "linux",
            "kubernetes.io/arch": "amd64",
            "topology.kubernetes.io/zone": format!("zone-{}", at % 3),
        });
        let node: k8s_openapi::api::core::v1::Node = serde_json::from_value(json!({
            "metadata": {"name": name, "labels": labels},
            "status": {"allocatable": {"cpu": "4", "memory": "32Gi", "pods": "110"}},
        }))
        .context("a node")?;
        world.set_node(Arc::new(Node::from(node)));
    }
    Ok(world)
}

fn pod(at: usize, load: &str) -> anyhow::Result<Pod> {
    let mut spec = json!({"containers": [{
        "name": "c",
        "image": "pause:3.10",
        "resources": {"requests": {"cpu": "100m", "memory": "500Mi"}},
    }]});
    let selector = json!({"matchLabels": {"app": "a"}});
    let term = |topology: &str| json!([{"labelSelector": selector, "topologyKey": topology}]);
    let required = |kind: &str, topology: &str| -> Value {
        json!({kind: {"requiredDuringSchedulingIgnoredDuringExecution": term(topology)}})
    };
    match load {
        "spread" => {
            spec["topologySpreadConstraints"] = json!([{
                "maxSkew": 5, "topologyKey": "topology.kubernetes.io/zone",
                "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector,
            }]);
        }
        "apart" => spec["affinity"] = required("podAntiAffinity", "kubernetes.io/hostname"),
        "near" => spec["affinity"] = required("podAffinity", "topology.kubernetes.io/zone"),
        _ => {}
    }
    let name = format!("pod-{at}");
    let pod: k8s_openapi::api::core::v1::Pod = serde_json::from_value(json!({
        "metadata": {"name": name, "namespace": "n", "uid": name, "labels": {"app": "a"}},
        "spec": spec,
    }))
    .context("a pod")?;
    Ok(pod.into())
}
