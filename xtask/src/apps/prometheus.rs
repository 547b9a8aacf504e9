//! Prometheus, which discovers and scrapes pods, the kubelets, cAdvisor and the API server.

use std::time::UNIX_EPOCH;

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::expect::eventually;
use super::namespace::Web;
use super::{App, Cluster, Namespace, Source};

pub(super) const APP: App = App {
    name: "prometheus",
    replaces: None,
    sources: &[Source::Conda("prometheus", "prometheus=2.34.0")],
    install: |namespace| namespace.install("prometheus.yaml", &[]),
    check,
};

/// What a check writes to a pod's tmpfs, in MiB.
const MEMORY: u32 = 16;

fn check(namespace: &Namespace<'_>, round: u16) -> anyhow::Result<()> {
    let cluster = namespace.cluster;
    let start = UNIX_EPOCH.elapsed()?.as_secs();
    let new = namespace.start_webs(round, None)?;
    for web in &new {
        namespace.exec(
            &web.name,
            &format!("dd if=/dev/zero of=/dev/shm/used bs=1M count={MEMORY}"),
        )?;
    }
    // Nothing else creates these, and the counter resets with the process.
    for number in 0..round {
        namespace.kubectl(&format!("create poddisruptionbudget counted-{round}-{number} --selector=app=none --min-available=1"))?;
    }

    let webs = namespace.webs_until(round);
    let targets = 1 + 2 * cluster.nodes.len() + webs.len();
    holds(
        cluster,
        &format!("count(up == 1 and timestamp(up) > {start}) == {targets}"),
    )?;
    let created = "apiserver_request_total{resource='poddisruptionbudgets',verb='POST',code='201'}";
    holds(cluster, &format!("{created} == {round}"))?;
    for Web { name, node } in &webs {
        holds(cluster, &format!("web_info{{name='{name}'}}"))?;
        let labels = format!(
            "{{instance='{}',namespace='prometheus',pod='{name}',container='web'}}",
            node.name
        );
        let memory = format!("container_memory_working_set_bytes{labels}");
        holds(
            cluster,
            &format!(
                "{memory} / 2^20 >= {MEMORY} < 2 * {MEMORY} and timestamp({memory}) > {start}"
            ),
        )?;
        holds(
            cluster,
            &format!("container_cpu_usage_seconds_total{labels} > 0"),
        )?;
    }
    cluster.nodes.iter().try_for_each(|node| {
        let name = &node.name;
        eventually("the kubelet's count of pods", || {
            let list = format!(
                "get pods --all-namespaces --output=name --field-selector=spec.nodeName={name}"
            );
            let pods = namespace.kubectl(&list)?.lines().count();
            query(
                cluster,
                &format!("kubelet_running_pods{{instance='{name}'}} == {pods}"),
            )
        })
    })
}

fn holds(cluster: &Cluster, expression: &str) -> anyhow::Result<()> {
    eventually("a metric", || query(cluster, expression))
}

/// Fails unless the expression has exactly one series.
fn query(cluster: &Cluster, expression: &str) -> anyhow::Result<()> {
    let url = format!("http://{}:30009/api/v1/query", cluster.server().address);
    let response = cluster.curl(&["--data-urlencode", &format!("query={expression}"), &url])?;
    let response: Value = serde_json::from_str(&response)?;
    let series = response["data"]["result"]
        .as_array()
        .context("the response has no result")?;
    ensure!(
        series.len() == 1,
        "`{expression}` has {} series",
        series.len()
    );
    Ok(())
}
