//! Flags passed to the roles in the process: `--etcd-arg`, `--kubelet-arg` and the like.
//!
//! Each role's own parser reads Pintle's flags followed by the user's, less those that the user replaces. A flag that
//! cannot take effect in this process is refused; the role's warnings about the user's flags are logged.

mod refused;
#[cfg(test)]
mod tests;

use std::fmt;
use std::path::Path;
use std::str::FromStr;

use anyhow::{Context, anyhow, bail};
use parking_lot::Mutex;
use store::config::NoticeLevel;
use unenforced::Warnings;

pub(crate) use self::refused::refusal;
use crate::state::document::yaml;

/// Flags of kube-apiserver whose values add to Pintle's, which nodes and service accounts depend on.
const ADDITIVE: [&str; 2] = ["enable-admission-plugins", "service-account-key-file"];

/// The kubelet flags that Pintle sets, with the fields of a `--config` file that replace them.
const KUBELET_FIELDS: [(&str, &str); 4] = [
    ("cluster-dns", "clusterDNS"),
    ("cluster-domain", "clusterDomain"),
    ("eviction-hard", "evictionHard"),
    ("seccomp-default", "seccompDefault"),
];

/// One flag of a role: `name=value` or `name`, with or without dashes.
#[derive(Clone, Debug)]
pub(crate) struct RoleArg {
    pub(crate) name: String,
    pub(crate) value: Option<String>,
}

/// The flags for the roles of a server.
#[derive(clap::Args, Default)]
pub(crate) struct ServerArgs {
    /// Flag for the store, such as quota-backend-bytes=8589934592; repeatable
    #[arg(long, value_name = "FLAG=VALUE", allow_hyphen_values = true)]
    etcd_arg: Vec<RoleArg>,
    /// Flag for the API server, such as audit-log-path=/var/log/audit.log; repeatable
    #[arg(long, value_name = "FLAG=VALUE", allow_hyphen_values = true)]
    pub(crate) kube_apiserver_arg: Vec<RoleArg>,
    /// Those and the cluster's protections, once the store has told them.
    #[arg(skip)]
    api_server_in_effect: Mutex<Option<Vec<RoleArg>>>,
    /// Flag for the controllers, such as terminated-pod-gc-threshold=100; repeatable
    #[arg(long, value_name = "FLAG=VALUE", allow_hyphen_values = true)]
    kube_controller_manager_arg: Vec<RoleArg>,
    /// Flag for the scheduler, such as config=/etc/pintle/scheduler.yaml; repeatable
    #[arg(long, value_name = "FLAG=VALUE", allow_hyphen_values = true)]
    kube_scheduler_arg: Vec<RoleArg>,
}

/// The flags for the roles of a node.
#[derive(clap::Args, Clone, Debug, Default)]
pub(crate) struct NodeArgs {
    /// Flag for the kubelet, such as max-pods=200; repeatable
    #[arg(long, value_name = "FLAG=VALUE", allow_hyphen_values = true)]
    pub(crate) kubelet_arg: Vec<RoleArg>,
    /// Flag for kube-proxy, such as nodeport-addresses=192.0.2.0/24; repeatable
    #[arg(long, value_name = "FLAG=VALUE", allow_hyphen_values = true)]
    pub(crate) kube_proxy_arg: Vec<RoleArg>,
}

impl ServerArgs {
    /// Checks the flags before anything starts, and returns the warnings about them.
    pub(crate) fn check(&self) -> anyhow::Result<Vec<String>> {
        let mut warnings = Vec::new();
        if !self.etcd_arg.is_empty() {
            refused::check("etcd", &self.etcd_arg)?;
            warnings.extend(self.etcd_warnings()?);
        }
        if !self.kube_apiserver_arg.is_empty() {
            // Its warnings depend on Pintle's own flags.
            self.api_server(Vec::new())?;
        }
        if !self.kube_controller_manager_arg.is_empty() {
            let (role, given) = ("kube-controller-manager", &self.kube_controller_manager_arg);
            warnings.extend(parse(role, Vec::new(), given, controller_manager)?.1);
        }
        if !self.kube_scheduler_arg.is_empty() {
            let given = &self.kube_scheduler_arg;
            warnings.extend(
                parse(
                    "kube-scheduler",
                    Vec::new(),
                    given,
                    scheduler::run::configure,
                )?
                .1,
            );
        }
        Ok(warnings)
    }

    /// Gives the API server these flags in place of the user's.
    pub(crate) fn put_into_effect(&self, flags: Vec<RoleArg>) {
        *self.api_server_in_effect.lock() = Some(flags);
    }

    /// Before that, flags without a value are left out, since they may only give a protection up.
    fn api_server_args(&self) -> Vec<RoleArg> {
        let in_effect = self.api_server_in_effect.lock().clone();
        in_effect.unwrap_or_else(|| {
            let given = self.kube_apiserver_arg.iter().cloned();
            given.filter(|it| it.value.as_deref() != Some("")).collect()
        })
    }

    /// Whether the user gives the API server an encryption configuration.
    pub(crate) fn configures_encryption(&self) -> bool {
        !self
            .api_server_list("encryption-provider-config")
            .is_empty()
    }

    /// Whether the user chooses the address at which pods are sent to the API server.
    pub(crate) fn configures_advertise_address(&self) -> bool {
        let mut given = self.kube_apiserver_arg.iter();
        given.any(|arg| arg.name == "advertise-address")
    }

    /// The user's values for a flag of the API server, sorted and separated by commas.
    pub(crate) fn api_server_list(&self, name: &str) -> String {
        sorted_list(&self.api_server_args(), name)
    }

    /// The same for a flag of the controllers.
    pub(crate) fn controller_manager_list(&self, name: &str) -> String {
        sorted_list(&self.kube_controller_manager_arg, name)
    }

    /// The store's command line.
    pub(crate) fn etcd(&self, own: Vec<String>) -> Vec<String> {
        merge(own, &self.etcd_arg)
    }

    /// The API server's options, and the warnings about the user's flags.
    pub(crate) fn api_server(
        &self,
        mut own: Vec<String>,
    ) -> anyhow::Result<(apiserver::flags::Options, Vec<String>)> {
        let given = &self.api_server_args();
        let disabling = given
            .iter()
            .filter(|it| it.name == "disable-admission-plugins");
        for plugin in disabling
            .flat_map(|it| &it.value)
            .flat_map(|it| it.split(','))
        {
            own.retain(|flag| flag.strip_prefix("--enable-admission-plugins=") != Some(plugin));
        }
        if given.iter().any(|arg| arg.name == "authorization-config") {
            own.retain(|flag| name_of(flag) != "authorization-mode");
        }
        let (options, mut warnings) =
            parse("kube-apiserver", own, given, apiserver::run::configure)?;
        warnings.retain(|line| given.iter().any(|arg| line.contains(&arg.name)));
        Ok((options, warnings))
    }

    /// The controllers' settings, and the flags that say which of them run.
    pub(crate) fn controllers(
        &self,
        own: Vec<String>,
    ) -> anyhow::Result<(controllers::Settings, controllers::flags::Flags)> {
        let given = &self.kube_controller_manager_arg;
        Ok(parse("kube-controller-manager", own, given, controller_manager)?.0)
    }

    /// The scheduler.
    pub(crate) fn scheduler(&self) -> anyhow::Result<scheduler::Scheduler> {
        let given = &self.kube_scheduler_arg;
        Ok(parse(
            "kube-scheduler",
            Vec::new(),
            given,
            scheduler::run::configure,
        )?
        .0)
    }

    /// The store's warnings, less those that it has without any flag.
    fn etcd_warnings(&self) -> anyhow::Result<Vec<String>> {
        let usual = store::config::parse(&[], &[]).notices;
        let parsed = store::config::parse(&self.etcd(Vec::new()), &[]);
        parsed
            .result
            .map_err(|error| anyhow!("--etcd-arg: {error}"))?;
        let notices = parsed.notices.into_iter().filter(|notice| {
            notice.loudness != NoticeLevel::Info
                && !usual.iter().any(|other| other.message == notice.message)
        });
        Ok(notices
            .map(|notice| format!("--etcd-arg: {}", notice.message))
            .collect())
    }
}

impl NodeArgs {
    /// Checks the flags before anything starts, and returns the warnings about them.
    pub(crate) fn check(&self) -> anyhow::Result<Vec<String>> {
        let mut warnings = Vec::new();
        if !self.kubelet_arg.is_empty() {
            let given = &self.kubelet_arg;
            warnings.extend(parse("kubelet", Vec::new(), given, kubelet::run::configure)?.1);
            refused::check_kubelet_file(&self.kubelet_file()?)?;
        }
        if !self.kube_proxy_arg.is_empty() {
            let given = &self.kube_proxy_arg;
            warnings.extend(parse("kube-proxy", Vec::new(), given, proxy::run::configure)?.1);
        }
        Ok(warnings)
    }

    /// The kubelet's settings. Fields of the user's `--config` file replace Pintle's flags too.
    pub(crate) fn kubelet(&self, mut own: Vec<String>) -> anyhow::Result<kubelet::Config> {
        let file = self.kubelet_file()?;
        let merged = merged_thresholds(&own, &file);
        for (flag, field) in KUBELET_FIELDS {
            own.retain(|own| name_of(own) != flag || file.get(field).is_none());
        }
        own.extend(merged);
        Ok(parse("kubelet", own, &self.kubelet_arg, kubelet::run::configure)?.0)
    }

    /// The Service proxy.
    pub(crate) fn proxy(&self) -> anyhow::Result<proxy::Proxy> {
        Ok(parse(
            "kube-proxy",
            Vec::new(),
            &self.kube_proxy_arg,
            proxy::run::configure,
        )?
        .0)
    }

    /// The addresses of kube-proxy's health and metrics ports; empty unless the user has given them.
    pub(crate) fn proxy_addresses(&self) -> [String; 2] {
        ["healthz-bind-address", "metrics-bind-address"].map(|name| {
            let given = self.kube_proxy_arg.iter().rfind(|it| it.name == name);
            given.and_then(|it| it.value.clone()).unwrap_or_default()
        })
    }

    /// The content of the kubelet's `--config` file; null without one.
    fn kubelet_file(&self) -> anyhow::Result<serde_json::Value> {
        let config = self.kubelet_arg.iter().find(|arg| arg.name == "config");
        let Some(path) = config.and_then(|arg| arg.value.as_deref()) else {
            return Ok(serde_json::Value::Null);
        };
        let failed = || format!("--kubelet-arg: failed to read {path}");
        let bytes = std::fs::File::open(path).and_then(osutil::fs::read_settings);
        let text = yaml::decode(&bytes.with_context(failed)?);
        Ok(gocompat::yaml::read(text.as_bytes())
            .with_context(failed)?
            .value)
    }
}

impl FromStr for RoleArg {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim_start().trim_start_matches('-');
        let (name, value) = match text.split_once('=') {
            Some((name, value)) => (name, Some(value.to_owned())),
            None => (text, None),
        };
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
        if name.is_empty() || !name.chars().all(is_allowed) {
            return Err("expected one flag of the role, as name=value");
        }
        let name = name.to_owned();
        Ok(Self { name, value })
    }
}

impl fmt::Display for RoleArg {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            Some(value) => write!(formatter, "{}={value}", self.name),
            None => formatter.write_str(&self.name),
        }
    }
}

/// With `mergeDefaultEvictionSettings`, the flag that lays the file's hard thresholds over Pintle's defaults.
fn merged_thresholds(own: &[String], file: &serde_json::Value) -> Option<String> {
    let mut flag = own
        .iter()
        .find(|it| name_of(it) == "eviction-hard")?
        .clone();
    for (signal, threshold) in file["evictionHard"].as_object()? {
        flag += &format!(",{signal}<{}", threshold.as_str()?);
    }
    file["mergeDefaultEvictionSettings"]
        .as_bool()?
        .then_some(flag)
}

fn sorted_list(given: &[RoleArg], name: &str) -> String {
    let values = given.iter().filter(|arg| arg.name == name);
    let values = values.filter_map(|arg| arg.value.as_deref());
    let mut items: Vec<&str> = values.flat_map(|list| list.split(',')).collect();
    items.sort_unstable();
    items.join(",")
}

/// A flag whose value is a path.
pub(crate) fn path_flag(name: &str, path: &Path) -> String {
    format!("--{name}={}", path.display())
}

/// Logs warnings about the flags.
pub(crate) fn log(warnings: &[String]) {
    for line in warnings {
        tracing::warn!("{line}");
    }
}

/// Runs a role's parser.
fn parse<T, E: fmt::Display>(
    role: &str,
    own: Vec<String>,
    given: &[RoleArg],
    configure: impl FnOnce(Vec<String>) -> Result<(T, Warnings), E>,
) -> anyhow::Result<(T, Vec<String>)> {
    refused::check(role, given)?;
    let mut arguments = merge(own, given);
    arguments.insert(0, role.to_owned());
    match configure(arguments).map_err(|error| summary(&error.to_string())) {
        Ok((parsed, warnings)) => {
            let lines = warnings.lines().iter();
            Ok((
                parsed,
                lines.map(|line| format!("--{role}-arg: {line}")).collect(),
            ))
        }
        Err(text) if given.is_empty() => bail!("failed to configure {role}: {text}"),
        Err(text) => bail!("--{role}-arg: {text} (see `pintle {role} --help`)"),
    }
}

fn controller_manager(
    arguments: Vec<String>,
) -> anyhow::Result<((controllers::Settings, controllers::flags::Flags), Warnings)> {
    let (settings, flags, warnings) = controllers::run::configure(arguments)?;
    if flags.is_enabled("certificatesigningrequest-signing-controller")
        && !flags.is_enabled("certificatesigningrequest-approving-controller")
    {
        bail!(
            "--controllers cannot turn off the approval of CSRs alone: nodes renew certificates by it"
        );
    }
    Ok(((settings, flags), warnings))
}

/// A parser's message on one line, without the usage text.
pub(crate) fn summary(text: &str) -> String {
    let lines = text.trim_start_matches("error: ").lines().map(str::trim);
    let lines =
        lines.take_while(|line| !line.starts_with("Usage:") && !line.starts_with("For more"));
    lines
        .filter(|line| !line.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

fn merge(mut own: Vec<String>, given: &[RoleArg]) -> Vec<String> {
    own.retain(|flag| {
        let name = name_of(flag);
        ADDITIVE.contains(&name) || given.iter().all(|arg| arg.name != name)
    });
    own.extend(given.iter().map(|arg| format!("--{arg}")));
    own
}

fn name_of(flag: &str) -> &str {
    let flag = flag.trim_start_matches('-');
    flag.split_once('=').map_or(flag, |(name, _)| name)
}
