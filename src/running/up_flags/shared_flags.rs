//! The flags that all servers of a cluster should agree on. Otherwise the cluster's behaviour depends on which server
//! leads or gets a request, so a server that joins compares its flags with those of a running one.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use clap::{Args as _, FromArgMatches as _, ValueEnum as _};
use serde::{Deserialize, Serialize};

use super::server_flags::ServerFlags;
use crate::state::settings::addons::Addon;

const API_PORT: &str = "--api-port";
/// Role flags that decide what a request may do, or whether stored data and tokens can be read.
const CRITICAL_ROLE_FLAGS: [&str; 7] = [
    "api-audiences",
    "authorization-mode",
    "disable-admission-plugins",
    "enable-admission-plugins",
    "encryption-provider-config",
    "service-account-issuer",
    "service-node-port-range",
];
/// Flags whose difference does little harm, or is part of a change that goes from server to server.
const TOLERATED: [&str; 5] = [
    "--certificate-lifetime",
    "--default-toleration-seconds",
    "--kube-apiserver-arg=feature-gates",
    "--kube-apiserver-arg=runtime-config",
    "--node-monitor-grace-period",
];

/// The values by flag; that of a flag which is not set is empty. A flag that only one release lists is not compared.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct SharedFlags(BTreeMap<String, String>);

impl From<BTreeMap<String, String>> for SharedFlags {
    fn from(values: BTreeMap<String, String>) -> Self {
        Self(values)
    }
}

impl SharedFlags {
    /// Those of a server whose data directory has the cluster's files.
    pub(crate) fn of(flags: &ServerFlags, data_dir: &Path) -> Self {
        let enabled = flags.addons.enabled(data_dir);
        let switched = |is_on: bool| {
            let is_default = |it: Addon| flags.addons.is_default(it, enabled.has_defaults);
            let all = Addon::value_variants().iter().copied();
            let switched = all.filter(|it| enabled.has(*it) == is_on && is_default(*it) != is_on);
            Vec::from_iter(switched.map(Addon::name)).join(",")
        };
        let duration = |it: Duration| format!("{}s", it.as_secs_f64());
        let own = [
            ("--disable", switched(false)),
            ("--enable", switched(true)),
            (API_PORT, flags.api_port.to_string()),
            (
                "--certificate-lifetime",
                duration(flags.certificate_lifetime),
            ),
            (
                "--default-toleration-seconds",
                flags.default_toleration_seconds.to_string(),
            ),
            (
                "--node-monitor-grace-period",
                duration(flags.node_monitor_grace_period),
            ),
            (
                "--kube-controller-manager-arg=controllers",
                flags.roles.controller_manager_list("controllers"),
            ),
        ];
        let of_api_server = CRITICAL_ROLE_FLAGS
            .iter()
            .chain(&["feature-gates", "runtime-config"]);
        let of_api_server = of_api_server.map(|name| {
            let value = match flags.roles.api_server_list(name) {
                // Its path may differ.
                path if !path.is_empty() && *name == "encryption-provider-config" => {
                    "FILE".to_owned()
                }
                value => value,
            };
            (format!("--kube-apiserver-arg={name}"), value)
        });
        let own = own
            .into_iter()
            .map(|(flag, value)| (flag.to_owned(), value));
        Self(own.chain(of_api_server).collect())
    }

    /// The flags that differ from their defaults, as arguments.
    pub(crate) fn arguments(&self, data_dir: &Path) -> Vec<String> {
        let matches = ServerFlags::augment_args(clap::Command::new("up")).get_matches_from(["up"]);
        let defaults = ServerFlags::from_arg_matches(&matches).expect("every flag has a default");
        let defaults = Self::of(&defaults, data_dir);
        let given = self
            .0
            .iter()
            .filter(|(flag, value)| defaults.0.get(*flag) != Some(value));
        given
            .map(|(flag, value)| format!("{flag}={value}"))
            .collect()
    }

    pub(crate) fn into_values(self) -> BTreeMap<String, String> {
        self.0
    }

    /// As [`SharedFlags::check`], for servers that may share a machine.
    pub(crate) fn check_ignoring_port(mut self, cluster: &Self) -> anyhow::Result<Vec<String>> {
        self.ignore_port();
        self.check(cluster)
    }

    /// Leaves out the API port, which servers that share a machine cannot have in common.
    pub(crate) fn ignore_port(&mut self) {
        self.0.remove(API_PORT);
    }

    /// Compares a joining server's flags with the cluster's, and returns what to change about the tolerated ones.
    ///
    /// # Errors
    /// Others differ.
    pub(crate) fn check(&self, cluster: &Self) -> anyhow::Result<Vec<String>> {
        let (mut critical, mut tolerated) = (Vec::new(), Vec::new());
        for (flag, own) in &self.0 {
            let remedy = match cluster.0.get(flag).filter(|theirs| *theirs != own) {
                None => continue,
                Some(theirs) if theirs.is_empty() => format!("omit {flag}={own}"),
                Some(theirs) => format!("pass {flag}={theirs}"),
            };
            match TOLERATED.contains(&flag.as_str()) {
                true => tolerated.push(remedy),
                false => critical.push(remedy),
            }
        }
        ensure!(
            critical.is_empty(),
            "this server's flags conflict with those of the cluster's servers: {}",
            critical.join(", and ")
        );
        Ok(tolerated)
    }
}
