//! The schedule of one cluster's scenarios: those with the same faults run together, and meet at each fault.

use std::collections::BTreeMap;
use std::path::Path;

use futures::future::join_all;
use futures::{StreamExt, stream};

use crate::cache::Cache;
use crate::cluster::{Cluster, Layout};
use crate::options::Options;
use crate::run::Run;
use crate::scenario::Scenario;
use crate::simulated;

/// Starts the cluster that the scenarios need, runs them, and returns whether all passed.
pub(crate) async fn run(
    options: &Options,
    directory: &Path,
    scenarios: &[Scenario],
) -> anyhow::Result<bool> {
    let layout = Layout::of(&scenarios[0]);
    let is_real = options.record || options.real;
    let mut cluster =
        Cluster::start(directory, layout, scenarios[0].disk.as_deref(), is_real).await?;
    let (client, cache) = (cluster.client()?, Cache::default());
    let runs = scenarios
        .iter()
        .enumerate()
        .map(|(index, it)| Run::new(options, &client, &cache, it, index));
    tokio::select! {
        passed = run_all(&mut cluster, runs.collect(), options.jobs.get()) => passed,
        () = cache.run(&client) => unreachable!("the cache runs forever"),
        () = simulated::run(&client, &cache), if layout == Layout::Simulated => unreachable!("the nodes run forever"),
    }
}

async fn run_all(cluster: &mut Cluster, runs: Vec<Run<'_>>, jobs: usize) -> anyhow::Result<bool> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for run in runs {
        groups.entry(run.scenario.faults()).or_default().push(run);
    }
    let mut passed = true;
    for (faults, mut runs) in groups {
        cluster.wait_for_node().await?;
        for fault in &faults {
            join_all(runs.iter_mut().map(Run::advance)).await;
            cluster.inject(*fault).await?;
        }
        let mut results = stream::iter(runs).map(Run::finish).buffer_unordered(jobs);
        while let Some(result) = results.next().await {
            passed &= result?;
        }
    }
    cluster.check_running()?;
    Ok(passed)
}
