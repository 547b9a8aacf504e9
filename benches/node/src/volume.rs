//! Measures an 8 KiB write with fdatasync on a volume of the default class, and in a plain directory on the same disk.
//!
//! One pod has both, and writes to them in turn, so that other load on the disk affects both alike. It runs this program.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::{LogParams, PostParams};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::image::IMAGE;
use crate::report::{Measurement, Unit, median};

const POD: &str = "writer";
/// Where the pod has the volume and the plain directory.
const SIDES: [&str; 2] = ["/volume", "/plain"];
/// The host's directories with the libraries of this program.
const LIBRARIES: [&str; 3] = ["/lib", "/lib64", "/usr"];
const ROUNDS: usize = 3;
/// To each side, in a round.
const WRITES: usize = 1_000;
const TIMEOUT: Duration = Duration::from_secs(600);

/// Runs the pod, and adds the medians of its rounds.
pub(crate) async fn synced_writes(
    cluster: &Cluster,
    results: &mut Vec<Measurement>,
) -> anyhow::Result<()> {
    let plain = cluster.directory().join("plain");
    fs::create_dir(&plain).with_context(|| format!("failed to create {}", plain.display()))?;
    let pods = Api::default_namespaced(cluster.client().await?);
    let log = tokio::time::timeout(TIMEOUT, run(&pods, &pod(&plain)?)).await;
    let log = log.context("timed out waiting for the pod that writes")??;
    let rounds: [[f64; 2]; ROUNDS] =
        serde_json::from_str(&log).with_context(|| format!("failed to parse the log {log:?}"))?;
    let row = |name: &str, unit, value: fn([f64; 2]) -> f64| {
        let mut values = rounds.map(value);
        values.sort_by(f64::total_cmp);
        let name = format!("8 KiB write with fdatasync, {name}");
        Measurement::new(name, values[ROUNDS / 2], unit)
    };
    results.extend([
        row("default class", Unit::Milliseconds, |it| it[0]),
        row("plain directory", Unit::Milliseconds, |it| it[1]),
        row("ratio", Unit::Ratio, |it| it[0] / it[1]).at_most(1.1),
    ]);
    Ok(())
}

/// In the pod: appends to a new file on each side in each round, and prints the median times in milliseconds, as JSON.
pub(crate) fn time_writes(out: &mut impl Write) -> anyhow::Result<()> {
    let mut rounds = Vec::new();
    for round in 0..ROUNDS {
        let [volume, plain] = SIDES.map(|side| File::create_new(format!("{side}/{round}")));
        let (mut files, mut times) = ([volume?, plain?], [Vec::new(), Vec::new()]);
        for write in 0..WRITES {
            for side in [write % 2, 1 - write % 2] {
                let began = Instant::now();
                files[side].write_all(&[0xa5; 8 << 10])?;
                files[side].sync_data()?;
                times[side].push(began.elapsed());
            }
        }
        rounds.push(times.map(|mut it| median(&mut it)));
    }
    Ok(writeln!(out, "{}", json!(rounds))?)
}

fn pod(plain: &Path) -> anyhow::Result<Pod> {
    let claim =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "256Mi"}}});
    let mut volumes =
        vec![json!({"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": claim}}})];
    let mut mounts: Vec<Value> = vec![json!({"name": "data", "mountPath": SIDES[0]})];
    let program = std::env::current_exe().context("failed to find this program")?;
    let libraries = LIBRARIES.map(|it| (Path::new(it), it));
    let own = [(plain, SIDES[1]), (&program, "/nodeload")];
    for (source, target) in own.into_iter().chain(libraries).filter(|it| it.0.exists()) {
        let name = &target[1..];
        volumes.push(json!({"name": name, "hostPath": {"path": source}}));
        mounts.push(json!({"name": name, "mountPath": target, "readOnly": source != plain}));
    }
    let command = ["/nodeload", "--time-writes"];
    Ok(serde_json::from_value(json!({
        "metadata": {"name": POD},
        "spec": {
            "restartPolicy": "Never",
            "containers": [{"name": "main", "image": IMAGE, "command": command, "volumeMounts": mounts}],
            "volumes": volumes,
        },
    }))?)
}

/// Runs a pod to its end, and returns its log.
async fn run(pods: &Api<Pod>, pod: &Pod) -> anyhow::Result<String> {
    pods.create(&PostParams::default(), pod).await?;
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let status = pods.get(POD).await?.status.unwrap_or_default();
        let log = async || pods.logs(POD, &LogParams::default()).await;
        match status.phase.as_deref() {
            Some("Succeeded") => return Ok(log().await?),
            Some("Failed") => bail!("the pod that writes has failed: {}", log().await?),
            _ => {}
        }
    }
}
