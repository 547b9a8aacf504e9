//! What the host has to know of the flags of a cluster's nodes, which are on the command line or in config files.

#[cfg(test)]
mod tests;

use std::path::PathBuf;

use super::node_files;
use super::state::{Cluster, Node, Spec};
use crate::state::config;
use crate::state::settings::addons::Addon;
use crate::state::settings::addons::replaced::Replaced;

/// Whether a server's flags turn the built-in pod network off, or did at its last start.
pub(crate) fn disables_pod_network(cluster: &Cluster) -> bool {
    cluster.servers().any(|server| {
        let disabled = values(cluster, server, "disable");
        let named = Replaced::named(disabled.iter().flat_map(|it| it.split(',')));
        let recorded = Replaced::read(&cluster.home.data_dir(server)).unwrap_or_default();
        named.has(Addon::PodNetwork) || recorded.has(Addon::PodNetwork)
    })
}

/// All values that are given for a flag, including those that another one overrides.
pub(crate) fn values(cluster: &Cluster, node: &Node, flag: &str) -> Vec<String> {
    let mut files = config_files(&cluster.spec, node);
    let own = node_files::CONFIG.trim_start_matches("/var/");
    files.push(cluster.home.node_dir(node).join(own));
    let mut values = given(&cluster.spec.arguments_of(node), flag);
    values.extend(files.iter().flat_map(|it| config::peek(it, flag)));
    values
}

/// The files that `--config` names.
pub(crate) fn config_files(spec: &Spec, node: &Node) -> Vec<PathBuf> {
    let files = given(&spec.arguments_of(node), "config");
    files.iter().map(|it| spec.working_dir.join(it)).collect()
}

/// The paths of the host that a node's command line may refer to.
pub(crate) fn paths(spec: &Spec, node: &Node) -> Vec<PathBuf> {
    let arguments = spec.arguments_of(node);
    let words = arguments.iter().flat_map(|it| it.split(['=', ',']));
    words.map(|it| spec.working_dir.join(it)).collect()
}

fn given(arguments: &[String], flag: &str) -> Vec<String> {
    let flag = format!("--{flag}");
    let mut values = Vec::new();
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        match argument.split_once('=') {
            Some((name, value)) if name == flag => values.push(value.to_owned()),
            None if *argument == flag => values.extend(arguments.next().cloned()),
            _ => {}
        }
    }
    values
}
