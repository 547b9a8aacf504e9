//! The start of a Pintle cluster.

use std::fs;
use std::path::Path;

use anyhow::ensure;

use super::directory::{CGROUP_FILE, pintle_cgroup};
use super::{Cluster, Layout, MANIFESTS, NODE, NODE_DATA, SERVER, START_LIMIT};
use crate::scenario::Component;

/// The real cluster has no add-ons, and waits 50 s for a heartbeat.
const UP: &str = "up --service-cidr=10.96.0.0/16 --node-monitor-grace-period=50s
    --disable=local-storage,load-balancer,network-policy,ingress,gateway-api";

pub(super) async fn start(cluster: &mut Cluster) -> anyhow::Result<()> {
    let pintle = std::path::absolute(harness::binary("pintle")?)?;
    let data = format!("--data-dir=$DIR/{NODE_DATA}");
    let node = format!(
        "{data} --node-ip={NODE} --pod-manifest-path={MANIFESTS} --kubelet-arg=resolv-conf=$DIR/resolv.conf"
    );
    let mut up = UP.to_owned();
    up.extend(harness::short_paths_flag().map(|it| format!(" --kube-apiserver-arg={it}")));
    let mut endpoint = "";
    if cluster.layout == Layout::Single {
        cluster.api = (NODE, cluster.directory.join(NODE_DATA).join("pki"));
        let up = cluster.command(NODE, &pintle, &format!("{up} {node}"));
        cluster.spawn(Component::ControlPlane, "up", up).await?;
    } else {
        let arguments =
            format!("{up} --no-node --data-dir=server --bind-address=0.0.0.0 --tls-san={SERVER}");
        cluster
            .spawn(
                Component::ControlPlane,
                "up",
                cluster.command(SERVER, &pintle, &arguments),
            )
            .await?;
        if cluster.layout == Layout::Simulated {
            return Ok(());
        }
        if cluster.layout == Layout::SeparateRuntime {
            endpoint = "--container-runtime-endpoint=unix:///run/cri.sock";
            let arguments = "runtime --listen=/run/cri.sock --root=$DIR/disk/runtime --state=/run/runtime --cni-conf-dir=/run/cni";
            cluster
                .spawn(
                    Component::Runtime,
                    "runtime",
                    cluster.command(NODE, &pintle, arguments),
                )
                .await?;
        }
        let token = output(cluster, SERVER, &pintle, "token create --data-dir=server").await?;
        let join = cluster.command(
            NODE,
            &pintle,
            &format!("join {node} {endpoint} --token={token}"),
        );
        cluster.spawn(Component::Kubelet, "join", join).await?;
    }
    // The outer process cannot see into a disk that is mounted here.
    let cgroup = cluster
        .retry(async |it| Ok(pintle_cgroup(&it.directory)?))
        .await?;
    fs::write(cluster.directory.join(CGROUP_FILE), cgroup)?;
    for archive in cluster.images()? {
        let archive = archive.strip_prefix(&cluster.directory)?.display();
        let runtime = if endpoint.is_empty() { &data } else { endpoint };
        output(
            cluster,
            NODE,
            &pintle,
            &format!("image import {runtime} {archive}"),
        )
        .await?;
    }
    Ok(())
}

/// Retries a command until it succeeds, and returns what it printed.
async fn output(
    cluster: &mut Cluster,
    address: &str,
    pintle: &Path,
    arguments: &str,
) -> anyhow::Result<String> {
    let attempt = async |cluster: &Cluster| {
        let output = harness::output(
            &mut cluster.command(address, pintle, arguments),
            START_LIMIT,
        )?;
        ensure!(
            output.status.success(),
            "pintle {arguments}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8(output.stdout)?)
    };
    cluster.retry(attempt).await
}
