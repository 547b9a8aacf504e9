//! What the host has to know of the flags of a cluster's nodes, which are on the command line or in config files.

#[cfg(test)]
mod tests;

use std::fs::File;
use std::path::{Path, PathBuf};

use super::state::{Cluster, Node, Spec};
use super::{node_files, node_links};
use crate::state::config;
use crate::state::config::unparsed::{effective, files_of, given};
use crate::state::document::yaml;
use crate::state::settings::addons::Addon;
use crate::state::settings::addons::replaced::{RECORD, Replaced};

/// What may surround a path in a YAML file.
const SEPARATORS: &str = " \t=,\"'[]{}";

/// What a node's own config file comes to beside the cluster's flags, which would replace each of its keys as a whole.
#[derive(Default)]
pub(crate) struct Merged {
    /// The arguments that keep its lists of a role's flags, such as `etcd-arg`, in effect.
    pub(crate) arguments: Vec<String>,
    /// The names of its settings that the cluster has too.
    pub(crate) overridden: Vec<String>,
}

/// Whether a server's flags turn the built-in pod network off, or did at its last start.
pub(crate) fn disables_pod_network(cluster: &Cluster) -> bool {
    cluster.servers().any(|server| {
        let disabled = values(cluster, server, "disable");
        let named = Replaced::named(disabled.iter().flat_map(|it| it.split(',')));
        let record = node_links::read(cluster, server, &format!("pintle/{RECORD}"));
        let recorded = Replaced::named(record.unwrap_or_default().lines());
        named.has(Addon::PodNetwork) || recorded.has(Addon::PodNetwork)
    })
}

/// All values that are given for a flag, including those that another one overrides.
pub(crate) fn values(cluster: &Cluster, node: &Node, flag: &str) -> Vec<String> {
    let mut files = config_files(&cluster.spec, node);
    let own = node_files::CONFIG.trim_start_matches("/var/lib/");
    let own = node_links::on_host(cluster, node, own);
    files.extend(own.ok().filter(|it| it.is_file()));
    let mut values = given(&cluster.spec.arguments_of(node), flag);
    values.extend(files.iter().flat_map(|it| config::peek(it, flag)));
    values
}

/// The files that `--config` names.
pub(crate) fn config_files(spec: &Spec, node: &Node) -> Vec<PathBuf> {
    files_of(&spec.arguments_of(node), &spec.working_dir)
}

/// The paths of the host that a node's flags may refer to.
pub(crate) fn paths(spec: &Spec, node: &Node) -> Vec<PathBuf> {
    paths_in(&spec.arguments_of(node), &spec.working_dir)
}

/// The paths that arguments may refer to, also through Pintle's and the kubelet's config files.
pub(crate) fn paths_in(arguments: &[String], working_dir: &Path) -> Vec<PathBuf> {
    let words = arguments.iter().flat_map(|it| it.split(['=', ',']));
    let words = words.filter(|it| !it.is_empty());
    let mut paths: Vec<PathBuf> = words.map(|it| working_dir.join(it)).collect();
    let mut files = files_of(arguments, working_dir);
    files.extend(kubelet_file(arguments, working_dir));
    for file in files {
        let bytes = File::open(&file).and_then(osutil::fs::read_settings);
        let text = yaml::decode(&bytes.unwrap_or_default());
        let uncommented = text.lines().filter_map(|line| line.split('#').next());
        let words = uncommented.flat_map(|it| it.split(|letter: char| SEPARATORS.contains(letter)));
        let words = words.filter(|it| !it.is_empty());
        paths.extend(words.map(|it| osutil::fs::parent(&file).join(it)));
    }
    paths
}

/// Whether the cluster's flags choose the directory of a node's static pods.
pub(crate) fn sets_manifests(spec: &Spec, node: &Node) -> bool {
    let arguments = spec.arguments_of(node);
    let file = kubelet_file(&arguments, &spec.working_dir);
    file.is_some_and(|it| !config::peek(&it, "staticPodPath").is_empty())
        || !effective(&arguments, &spec.working_dir, "pod-manifest-path").is_empty()
}

/// Combines a node's own config file with the rest of its `arguments`.
pub(crate) fn merge(own_file: &Path, arguments: &[String], working_dir: &Path) -> Merged {
    let mut merged = Merged::default();
    for key in config::peek_keys(own_file) {
        let of_cluster = effective(arguments, working_dir, &key);
        if of_cluster.is_empty() {
            continue;
        }
        if !key.ends_with("-arg") {
            merged.overridden.push(key);
            continue;
        }
        for value in config::peek(own_file, &key) {
            let name = name_of(&value);
            if of_cluster.iter().any(|it| name_of(it) == name) {
                merged.overridden.push(format!("{key} {name}"));
            } else {
                merged.arguments.push(argument(&key, &value));
            }
        }
        // The new arguments would replace a list in the cluster's config file.
        if given(arguments, &key).is_empty() {
            merged
                .arguments
                .extend(of_cluster.iter().map(|it| argument(&key, it)));
        }
    }
    merged
}

/// The arguments that add a built-in `flag` to a list such as `etcd-arg`. Alone, it would replace a config file's list.
pub(crate) fn add_to_list(spec: &Spec, node: &Node, key: &str, flag: &str) -> Vec<String> {
    let arguments = spec.arguments_of(node);
    let mut values = Vec::new();
    if given(&arguments, key).is_empty() {
        values = effective(&arguments, &spec.working_dir, key);
        values.retain(|it| name_of(it) != name_of(flag));
    }
    values.push(flag.to_owned());
    values.iter().map(|it| argument(key, it)).collect()
}

/// The name in a role's flag, such as `max-pods=50`.
pub(crate) fn name_of(flag: &str) -> &str {
    let flag = flag.trim_start_matches('-');
    flag.split_once('=').map_or(flag, |(name, _)| name)
}

fn argument(key: &str, value: &str) -> String {
    format!("--{key}={}", value.trim_end_matches('\n'))
}

fn kubelet_file(arguments: &[String], working_dir: &Path) -> Option<PathBuf> {
    let flags = effective(arguments, working_dir, "kubelet-arg");
    let flag = flags.iter().find(|it| name_of(it) == "config")?;
    Some(working_dir.join(flag.split_once('=')?.1))
}
