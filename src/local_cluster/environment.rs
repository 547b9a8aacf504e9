//! The environment of the nodes.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;

use kubelet::docker_config::DockerConfig;
use runtime::image::local_host;

use super::mounts::BIN_DIR;
use super::owner::Owner;
use super::state::{Cluster, Spec};
use super::{host_access, logins, note};

/// The variables that nodes inherit, in either case.
const INHERITED: [&str; 6] = [
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
    "RUST_LOG",
    "SSL_CERT_DIR",
    "SSL_CERT_FILE",
];
/// What is never behind a proxy. Docker also exempts loopback by itself.
const DIRECT: &str = "localhost,127.0.0.0/8,::1,.pintle.internal";

/// The variables of this process that nodes inherit.
pub(crate) fn inherited() -> BTreeMap<String, String> {
    let names = INHERITED
        .into_iter()
        .flat_map(|it| [it.to_owned(), it.to_lowercase()]);
    let set = names.filter_map(|name| Some((name.clone(), std::env::var(name).ok()?)));
    set.collect()
}

/// Updates a cluster that is about to start with the variables of this process.
pub(crate) fn refresh(spec: &mut Spec) {
    let current = inherited();
    for name in spec.environment.keys() {
        if is_proxy(name) && !has(&current, name) {
            note(&format!(
                "The nodes keep their {name}; to remove it, start the cluster with {name}=\"\"."
            ));
        }
    }
    merge(&mut spec.environment, current);
    spec.owner = Owner::refreshed(spec.owner.take());
}

/// Gives a running cluster the logins that this process chooses, and names the variables that need a restart.
pub(crate) fn refresh_running(cluster: &mut Cluster) -> anyhow::Result<()> {
    for (name, value) in inherited() {
        let saved = cluster.spec.environment.get(&name);
        if saved.map_or("", String::as_str) != value {
            note(&format!(
                "The new {name} has no effect on a running cluster: stop it first."
            ));
        }
    }
    if !Owner::are_logins_chosen() {
        return Ok(());
    }
    let owner = Owner::refreshed(cluster.spec.owner.clone());
    if owner != cluster.spec.owner {
        cluster.spec.owner = owner;
        cluster.save()?;
    }
    logins::update(cluster)
}

/// The variables of `pintle up` and `pintle join` on a node.
pub(crate) fn of_node(spec: &Spec) -> BTreeMap<String, String> {
    let mut variables = spec.environment.clone();
    if variables.keys().any(|name| is_proxy(name)) {
        let given = ["NO_PROXY", "no_proxy"].map(|name| variables.remove(name));
        let mut direct: Vec<String> = given.into_iter().flatten().collect();
        direct.extend(spec.subnets().iter().map(ToString::to_string));
        direct.push(DIRECT.to_owned());
        for name in ["NO_PROXY", "no_proxy"] {
            variables.insert(name.to_owned(), direct.join(","));
        }
    }
    variables.insert(
        local_host::VARIABLE.to_owned(),
        host_access::DESCRIPTION.to_owned(),
    );
    variables.insert("DOCKER_CONFIG".to_owned(), logins::CONFIG_DIR.to_owned());
    variables
}

/// The logins with which the kubelet pulls, if this process is on a node that has them.
pub(crate) fn node_logins() -> Option<DockerConfig> {
    let file = Path::new(logins::CONFIG_DIR).join("config.json");
    let variables = [
        ("PATH", BIN_DIR),
        (local_host::VARIABLE, host_access::DESCRIPTION),
    ];
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    file.exists()
        .then(|| DockerConfig::of_other_user(vec![file], variables.into()))
}

/// A variable that is set replaces the saved one in either case, and an empty one removes it. The log level lasts for
/// one start.
fn merge(saved: &mut BTreeMap<String, String>, current: BTreeMap<String, String>) {
    saved.retain(|name, _| name != "RUST_LOG" && !has(&current, name));
    saved.extend(current);
    saved.retain(|_, value| !value.is_empty());
}

fn has(variables: &BTreeMap<String, String>, name: &str) -> bool {
    variables.keys().any(|it| it.eq_ignore_ascii_case(name))
}

fn is_proxy(name: &str) -> bool {
    name.eq_ignore_ascii_case("HTTP_PROXY") || name.eq_ignore_ascii_case("HTTPS_PROXY")
}
