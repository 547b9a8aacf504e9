//! The protections that an administrator has given a server by flags of the API server, such as admission plugins and
//! the audit log. They are in [the cluster's record](crate::state::cluster_record), so a start that omits one keeps it.
//! A server keeps its own. One that is new to the record, after a join, a restore or an import, takes the cluster's.
//!
//! A flag that weakens a default is not kept. One that both grants and denies access cannot be kept or dropped in
//! silence, so the start asks for it.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::role_args::RoleArg;
use crate::state::config;

/// The flags whose values add up if they are repeated.
const LISTS: [&str; 3] = [
    "authorization-mode",
    "enable-admission-plugins",
    "tls-cipher-suites",
];

/// What a server must go on with.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Protections {
    /// The values of the API server's flags, by name. A flag without one has to be given again.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    api_server: BTreeMap<String, Option<String>>,
    /// Whether an imported cluster has network policies that only its CNI plugin enforces.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_plugin_policies: bool,
    /// The config files of servers of release 0.1.3, which has not recorded the flags in them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) unread_configs: Vec<String>,
}

/// Why a server cannot go on with a protection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Lost {
    #[error(
        "the cluster is protected by the API server's --{0}: pass --kube-apiserver-arg={0}=VALUE, or give that \
         protection up with --kube-apiserver-arg={0}="
    )]
    Flag(String),
    #[error(
        "the cluster is protected by the API server's --{name}, and {path} does not exist: put the file there, name \
         another with --kube-apiserver-arg={name}=FILE, or give that protection up with --kube-apiserver-arg={name}="
    )]
    File { name: String, path: String },
    #[error(
        "the cluster has network policies that only its CNI plugin enforces: pass --disable pod-network to keep the \
         plugin, or --enable pod-network to give those policies up"
    )]
    PluginPolicies,
    #[error(
        "a server of release 0.1.3 may have had protective flags of the API server in {0}, which does not exist: name \
         a copy with --config, or pass --config /dev/null if it had none"
    )]
    Config(String),
}

/// What an omitted flag leads to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Omitted {
    Keep,
    Ask,
    Forget,
}

impl Protections {
    /// These protections after a start with the `given` flags.
    pub(crate) fn with(mut self, given: &[RoleArg]) -> Self {
        for (name, value) in values(given) {
            match omitted(name, &value) {
                Some(Omitted::Keep) => self
                    .api_server
                    .insert(name.to_owned(), Some(absolute(name, value))),
                Some(Omitted::Ask) => self.api_server.insert(name.to_owned(), None),
                Some(Omitted::Forget) | None => self.api_server.remove(name),
            };
        }
        self
    }

    /// Notes a flag whose value is not known.
    pub(crate) fn require(&mut self, name: &str) {
        self.api_server.entry(name.to_owned()).or_default();
    }

    /// These protections, and those of `other` that they lack.
    pub(crate) fn or(mut self, other: Self) -> Self {
        for (name, value) in other.api_server {
            self.api_server.entry(name).or_insert(value);
        }
        self.has_plugin_policies |= other.has_plugin_policies;
        self.unread_configs.extend(other.unread_configs);
        self
    }

    /// Adds those of the unread config files. A server that `has_config` of its own needs no other.
    pub(crate) fn with_configs(mut self, has_config: bool) -> Result<Self, Lost> {
        for path in std::mem::take(&mut self.unread_configs) {
            if !has_config && !Path::new(&path).exists() {
                return Err(Lost::Config(path));
            }
            let flags = config::peek(path.as_ref(), "kube-apiserver-arg");
            let flags = Vec::from_iter(flags.iter().filter_map(|it| it.parse().ok()));
            self = Self::default().with(&flags).or(self);
        }
        Ok(self)
    }

    /// What all servers must have in common: flags without their paths and limits, and each admission plugin.
    pub(crate) fn enforced(&self) -> BTreeSet<String> {
        let mut enforced = BTreeSet::new();
        for (name, value) in &self.api_server {
            if name == "enable-admission-plugins" {
                let plugins = value.iter().flat_map(|it| it.split(','));
                let added = plugins.filter(|it| *it != "NodeRestriction");
                enforced.extend(added.map(|it| format!("{name}={it}")));
            } else if !name.starts_with("audit-") || name == "audit-policy-file" {
                enforced.insert(name.clone());
            }
        }
        enforced
    }

    /// The flags that have to be given at each start.
    pub(crate) fn required(&self) -> impl Iterator<Item = &str> {
        let required = self.api_server.iter().filter(|(_, value)| value.is_none());
        required.map(|(name, _)| name.as_str())
    }

    /// The other flags.
    pub(crate) fn kept_names(&self) -> impl Iterator<Item = &str> {
        let kept = self.api_server.iter().filter(|(_, value)| value.is_some());
        kept.map(|(name, _)| name.as_str())
    }

    /// The flags that a start adds to the `given` ones.
    pub(crate) fn kept(&self, given: &[RoleArg]) -> Result<Vec<RoleArg>, Lost> {
        let omitted = self.api_server.iter();
        let omitted = omitted.filter(|(name, _)| given.iter().all(|it| it.name != **name));
        let keep = |(name, value): (&String, &Option<String>)| {
            let (name, value) = (name.clone(), value.clone());
            match value {
                None => Err(Lost::Flag(name)),
                Some(path) if is_input(&name) && !Path::new(&path).exists() => {
                    Err(Lost::File { name, path })
                }
                value => Ok(RoleArg { name, value }),
            }
        };
        omitted.map(keep).collect()
    }
}

/// Whether a flag of the API server can be a protection.
pub(crate) fn is_protective(name: &str) -> bool {
    omitted(name, "").is_some()
}

/// Whether a flag gives a protection up. The API server does not see it.
pub(crate) fn gives_up(flag: &RoleArg) -> bool {
    flag.value.as_deref() == Some("") && is_protective(&flag.name)
}

/// Whether a flag's value is the path of a file.
pub(crate) fn is_path(name: &str) -> bool {
    is_input(name) || name == "audit-log-path"
}

fn is_input(name: &str) -> bool {
    ["-file", "-config", "-authority"]
        .iter()
        .any(|it| name.ends_with(it))
}

/// `None` for a flag that protects nothing, whatever its value.
fn omitted(name: &str, value: &str) -> Option<Omitted> {
    let (protects, fate) = match name {
        "allow-privileged" | "anonymous-auth" | "service-account-extend-token-expiration" => (
            gocompat::flag::parse_bool(value.as_bytes()) == Ok(false),
            Omitted::Keep,
        ),
        // Every server has this plugin.
        "enable-admission-plugins" => (value != "NodeRestriction", Omitted::Keep),
        "admission-control-config-file"
        | "encryption-provider-config"
        | "service-account-max-token-expiration"
        | "tls-cipher-suites"
        | "tls-min-version" => (true, Omitted::Keep),
        _ if name.starts_with("audit-") => (true, Omitted::Keep),
        // Of the modes, only a webhook can deny a request.
        "authorization-mode" => (value.contains("Webhook"), Omitted::Ask),
        "authentication-config" | "authorization-config" => (true, Omitted::Ask),
        _ => return None,
    };
    Some(match protects && !value.is_empty() {
        true => fate,
        false => Omitted::Forget,
    })
}

/// The value that each flag has in effect.
fn values(given: &[RoleArg]) -> BTreeMap<&str, String> {
    let mut values = BTreeMap::<&str, String>::new();
    for RoleArg { name, value } in given {
        let (all, value) = (
            values.entry(name).or_default(),
            value.as_deref().unwrap_or("true"),
        );
        if all.is_empty() || !LISTS.contains(&name.as_str()) {
            value.clone_into(all);
        } else if !value.is_empty() {
            *all = format!("{all},{value}");
        }
    }
    values
}

/// The next start may have another working directory. `-` is the standard output.
fn absolute(name: &str, value: String) -> String {
    let path = std::path::absolute(&value)
        .ok()
        .filter(|_| is_path(name) && value != "-");
    path.and_then(|it| it.into_os_string().into_string().ok())
        .unwrap_or(value)
}
