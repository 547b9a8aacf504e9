//! The settings of this machine that a new default affects.

use std::fs;
use std::path::Path;

use super::super::Machine;
use super::super::settings::Settings;
use super::Affected;
use crate::operations::backup::target::Target;
use crate::state::cluster_record::LocalCopy;
use crate::state::settings::addons::Addon;
use crate::state::settings::addons::replaced::Replaced;

const BRIDGE_FILTER: &str = "/proc/sys/net/bridge/bridge-nf-call-iptables";

/// Snapshots that would stop being uploaded.
pub(super) fn uploads(data_dir: &Path, settings: &Settings) -> anyhow::Result<Option<Affected>> {
    let mut target = Target::recorded(data_dir)?;
    if let Some(copy) = LocalCopy::of_present_cluster(data_dir) {
        target.follow_recipients(&copy.record);
    }
    let has_chosen = settings.has("snapshot-recipient") || settings.has("no-snapshot-encryption");
    let is_affected = target.has_bucket() && target.lacks_encryption_setting() && !has_chosen;
    Ok(is_affected.then(|| {
        Affected::new(
            "This server's --s3-bucket",
            "its snapshots have the cluster's keys in plain, and are uploaded no more",
            "Give a server --snapshot-recipient, or each --no-snapshot-encryption.",
        )
    }))
}

/// Pods whose shim is too old for the new runtime.
pub(super) fn outdated_pods(data_dir: &Path) -> impl Iterator<Item = Affected> + use<> {
    let names = runtime::outdated_pods(&data_dir.join("runtime"));
    names.into_iter().map(|name| {
        Affected::new(
            format!("Pod {name}"),
            "a release before 0.1.2 has started it, so the upgrade restarts it",
            "To choose the moment yourself, recreate the pod before the upgrade.",
        )
    })
}

/// Pods on a network that the node has taken from the host's CNI files.
pub(super) fn pod_network(
    data_dir: &Path,
    machine: &impl Machine,
    settings: &Settings,
) -> anyhow::Result<Option<Affected>> {
    let has_chosen = settings.has("cni-conf-dir") || settings.has("container-runtime-endpoint");
    let is_replaced = Replaced::read(data_dir)?.has(Addon::PodNetwork);
    if has_chosen || is_replaced {
        return Ok(None);
    }
    Ok(machine.plugin_network()?.map(|network| Affected::new(
        format!("This node's CNI network {network:?}"),
        "it comes from /etc/cni/net.d, which a node uses only if a flag says so",
        "Pass --cni-conf-dir /etc/cni/net.d. If the network is Podman's, delete this node's pods after the upgrade instead.",
    )))
}

/// A kernel that cannot enforce policies between the pods of this node. A worker cannot tell whether there are any.
pub(super) fn bridge_filter(settings: &Settings, has_policies: Option<bool>) -> Option<Affected> {
    let is_filtered = fs::read_to_string(BRIDGE_FILTER).is_ok_and(|it| it.trim() == "1");
    let is_affected = !is_filtered && !settings.has("no-node") && has_policies != Some(false);
    is_affected.then(|| {
        Affected::new(
            "This node's kernel",
            "without br_netfilter, pods that a NetworkPolicy isolates do not start here",
            "Load the module br_netfilter, and restart Pintle.",
        )
    })
}
