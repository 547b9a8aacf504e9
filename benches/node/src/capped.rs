//! Runs a server and its pods under one memory limit, without swap. The page cache counts, also that of the binary.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use harness::netns;
use kube::Api;

use crate::cluster::{self, Cluster};
use crate::report::{Measurement, Unit};
use crate::{Cli, pods};

const PODS: usize = 20;
const LIMIT_MIB: u64 = 256;

pub(crate) async fn run(
    cli: &Cli,
    program: &Path,
    results: &mut Vec<Measurement>,
) -> anyhow::Result<()> {
    // The first start chooses the ID, which names the cgroup of the node's pods and daemons.
    let mut cluster = Cluster::with_own_binary(program, &cli.dir)?;
    cluster.start()?;
    cluster.stop()?;
    cluster.pintle(&["down"])?;
    let id = fs::read_to_string(cluster.data_dir().join("pintle.id"))?;
    let (hierarchy, limit, swap, peak, events) = match Path::new("/sys/fs/cgroup/memory").is_dir() {
        true => (
            "memory",
            "limit_in_bytes",
            "swappiness",
            "max_usage_in_bytes",
            "oom_control",
        ),
        false => (".", "max", "swap.max", "peak", "events.local"),
    };
    let cgroup = format!("/sys/fs/cgroup/{hierarchy}/pintle-{}", id.trim());
    netns::script(&format!(
        "find '{}' -type f -exec sync {{}} ';' -exec dd if={{}} iflag=nocache count=0 status=none ';'
         mkdir -p {cgroup}; cd {cgroup}
         echo {LIMIT_MIB}M > memory.{limit}
         [ ! -e memory.{swap} ] || echo 0 > memory.{swap}
         mkdir server",
        cluster.directory().display()
    ))?;
    let enter = format!(r#"echo $$ > {cgroup}/server/cgroup.procs && exec "$@""#);
    cluster.start_through(&["sh", "-c", &enter, "sh"])?;
    cluster.import_image()?;
    let api = Api::default_namespaced(cluster.client().await?);
    pods::start_probed(&api, cluster::NODE, PODS).await?;
    tokio::time::sleep(Duration::from_secs(cli.steady)).await;

    let number = |script: String| {
        netns::script(&script)?
            .trim()
            .parse::<f64>()
            .context(script)
    };
    let kills = number(format!(
        "find {cgroup} -name memory.{events} -exec cat {{}} + | awk '/^oom_kill / {{ sum += $2 }} END {{ print sum }}'"
    ))?;
    let peak_mib = number(format!("cat {cgroup}/memory.{peak}"))? / f64::from(1 << 20);
    let failed = PODS - pods::count_healthy(&api).await?;
    let name = |what: &str| format!("a server and {PODS} pods in {LIMIT_MIB} MiB: {what}");
    results.extend([
        Measurement::new(
            name("unready or restarted pods"),
            failed as f64,
            Unit::Count,
        )
        .at_most(0.0),
        Measurement::new(name("OOM kills"), kills, Unit::Count).at_most(0.0),
        Measurement::new(name("peak, with the page cache"), peak_mib, Unit::Mebibytes),
    ]);
    cluster.stop()?;
    cluster.down()
}
