//! Parses the supported subset of `KubeSchedulerConfiguration`. An unsupported setting is rejected by name or yields a
//! warning.

mod ignored;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use reconcile::config_file::{self, Parsed};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use unenforced::Warnings;

use crate::plugin::{self, ArgumentError, Entry};
use crate::profile::{DEFAULT, Profile};
use crate::queue::Backoff;

/// Kubernetes plugins that neither filter nor score here, and cannot be disabled.
const BUILT_IN: [&str; 5] = [
    "SchedulingGates",
    "PrioritySort",
    "DefaultBinder",
    "NodeDeclaredFeatures",
    PREEMPTION,
];
const PREEMPTION: &str = "DefaultPreemption";

/// The scheduler's configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// One profile for each `schedulerName`.
    pub(crate) profiles: Vec<Profile>,
    /// The backoff of unschedulable pods.
    pub(crate) pauses: Backoff,
    /// `clientConnection.kubeconfig`, if set.
    pub(crate) kubeconfig: Option<String>,
    /// `leaderElection.leaderElect`, if set.
    pub(crate) elects: Option<bool>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            profiles: vec![Profile::default()],
            pauses: Backoff::default(),
            kubeconfig: None,
            elects: None,
        }
    }
}

/// Why a configuration is rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConfigError {
    #[error("open {path}: {source}")]
    Open {
        path: String,
        source: std::io::Error,
    },
    #[error("failed to parse the scheduler configuration: {0}")]
    Form(#[from] config_file::Error),
    #[error("no kind {kind:?} is registered for version {version:?}")]
    Kind { kind: String, version: String },
    #[error("extenders are not supported")]
    Extenders,
    #[error("profiles: schedulerName: Required value")]
    UnnamedProfile,
    #[error("plugin {0:?} does not exist")]
    UnknownPlugin(String),
    #[error("plugins cannot be disabled at the extension point {0}")]
    FixedPoint(String),
    #[error(transparent)]
    Arguments(#[from] ArgumentError),
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct File {
    api_version: String,
    kind: String,
    #[serde(default)]
    leader_election: LeaderElection,
    #[serde(default)]
    client_connection: ClientConnection,
    #[serde(default)]
    percentage_of_nodes_to_score: Option<usize>,
    #[serde(default)]
    pod_initial_backoff_seconds: Option<u64>,
    #[serde(default)]
    pod_max_backoff_seconds: Option<u64>,
    #[serde(default)]
    profiles: Vec<ProfileConfig>,
    #[serde(default)]
    extenders: Vec<Value>,
    // Accepted, but without effect in this implementation.
    #[serde(default, rename = "parallelism")]
    _parallelism: IgnoredAny,
    #[serde(default, rename = "enableProfiling")]
    _profiling: IgnoredAny,
    #[serde(default, rename = "enableContentionProfiling")]
    _contention: IgnoredAny,
    #[serde(default, rename = "delayCacheUntilActive")]
    _delay: IgnoredAny,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct LeaderElection {
    leader_elect: Option<bool>,
    // Of any type, since an invalid value is only worth a warning.
    pub(crate) lease_duration: Value,
    pub(crate) renew_deadline: Value,
    pub(crate) retry_period: Value,
    pub(crate) resource_name: Value,
    pub(crate) resource_namespace: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ClientConnection {
    kubeconfig: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
struct ProfileConfig {
    scheduler_name: Option<String>,
    percentage_of_nodes_to_score: Option<usize>,
    /// Enabled and disabled plugins, by extension point.
    plugins: BTreeMap<String, PluginSet>,
    plugin_config: Vec<PluginConfig>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct PluginSet {
    enabled: Vec<Named>,
    disabled: Vec<Named>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Named {
    name: String,
    #[serde(default)]
    weight: i64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PluginConfig {
    name: String,
    #[serde(default)]
    args: Value,
}

/// A configuration, with the parts of its file that only the `kube-scheduler` command needs.
#[derive(Default)]
pub(crate) struct Loaded {
    pub(crate) config: Config,
    pub(crate) election: LeaderElection,
    pub(crate) warnings: Warnings,
}

impl Loaded {
    pub(crate) fn open(path: &Path) -> Result<Self, ConfigError> {
        let bytes = osutil::fs::read(path).map_err(|source| ConfigError::Open {
            path: path.display().to_string(),
            source,
        })?;
        Self::parse(&bytes)
    }

    fn parse(bytes: &[u8]) -> Result<Self, ConfigError> {
        let Parsed { file, tree } = config_file::parse::<File>(bytes)?;
        let warnings = ignored::check(&tree, &file);
        let (version, kind) = (file.api_version, file.kind);
        if version != "kubescheduler.config.k8s.io/v1" || kind != "KubeSchedulerConfiguration" {
            return Err(ConfigError::Kind { kind, version });
        }
        if !file.extenders.is_empty() {
            return Err(ConfigError::Extenders);
        }
        let default = Backoff::default();
        let backoff = |seconds: Option<u64>, default| seconds.map_or(default, Duration::from_secs);
        let percentage = file.percentage_of_nodes_to_score.unwrap_or(0);
        let is_only = file.profiles.len() == 1;
        let mut profiles = Vec::new();
        for written in file.profiles {
            profiles.push(profile(written, percentage, is_only)?);
        }
        if profiles.is_empty() {
            profiles.push(Profile {
                percentage,
                ..Profile::default()
            });
        }
        let kubeconfig = file.client_connection.kubeconfig;
        let config = Config {
            profiles,
            pauses: Backoff {
                first: backoff(file.pod_initial_backoff_seconds, default.first),
                longest: backoff(file.pod_max_backoff_seconds, default.longest),
            },
            kubeconfig: (!kubeconfig.is_empty()).then_some(kubeconfig),
            elects: file.leader_election.leader_elect,
        };
        Ok(Self {
            config,
            election: file.leader_election,
            warnings,
        })
    }
}

fn profile(
    written: ProfileConfig,
    percentage: usize,
    is_only: bool,
) -> Result<Profile, ConfigError> {
    let name = written
        .scheduler_name
        .or_else(|| is_only.then(|| DEFAULT.to_owned()));
    let mut profile = Profile {
        name: name.ok_or(ConfigError::UnnamedProfile)?,
        percentage: written.percentage_of_nodes_to_score.unwrap_or(percentage),
        ..Profile::default()
    };
    // A specific extension point overrides `multiPoint`.
    let mut points: Vec<_> = written.plugins.iter().collect();
    points.sort_by_key(|(point, _)| *point != "multiPoint");
    for (point, set) in points {
        for plugin in &set.disabled {
            disable(&mut profile, point, &plugin.name)?;
        }
        for plugin in &set.enabled {
            enable(&mut profile, point, plugin)?;
        }
    }
    for config in &written.plugin_config {
        let plugin = plugin::configured(&config.name, &config.args)?;
        let mut entries = profile.plugins.iter_mut();
        // One that is disabled needs no arguments.
        if let Some(entry) = entries.find(|entry| entry.plugin.name() == config.name) {
            entry.plugin = plugin;
        }
    }
    Ok(profile)
}

fn disable(profile: &mut Profile, point: &str, name: &str) -> Result<(), ConfigError> {
    if matches!(point, "multiPoint" | "postFilter") && matches!(name, "*" | PREEMPTION) {
        profile.preempts = false;
    }
    let is_named = |entry: &&mut Entry| name == "*" || entry.plugin.name() == name;
    let is_named = profile.plugins.iter_mut().filter(is_named);
    match point {
        "multiPoint" => is_named.for_each(|entry| (entry.filters, entry.weight) = (false, 0)),
        "preFilter" | "filter" => is_named.for_each(|entry| entry.filters = false),
        "preScore" | "score" => is_named.for_each(|entry| entry.weight = 0),
        "postFilter" => {}
        _ => return Err(ConfigError::FixedPoint(point.to_owned())),
    }
    Ok(())
}

fn enable(profile: &mut Profile, point: &str, plugin: &Named) -> Result<(), ConfigError> {
    let name = plugin.name.as_str();
    if name == PREEMPTION {
        profile.preempts = true;
    }
    if BUILT_IN.contains(&name) {
        return Ok(());
    }
    let mut default = plugin::all().into_iter();
    let default = default.find(|entry| entry.plugin.name() == name);
    let Some(default) = default else {
        return Err(ConfigError::UnknownPlugin(name.to_owned()));
    };
    let mut entries = profile.plugins.iter_mut();
    let entry = entries.find(|entry| entry.plugin.name() == name);
    let Some(entry) = entry else {
        return Ok(());
    };
    let scores = matches!(point, "multiPoint" | "score");
    if scores && (default.weight != 0) {
        entry.weight = plugin.weight.max(1);
    }
    if matches!(point, "multiPoint" | "preFilter" | "filter") {
        entry.filters = true;
    }
    Ok(())
}
