//! Warnings for `KubeSchedulerConfiguration` settings that are accepted but have no effect.

use serde_json::Value;
use unenforced::{Rule, Warnings, no_effect};

use super::{BUILT_IN, File, PREEMPTION, ProfileConfig};
use crate::plugin;

#[rustfmt::skip]
const RULES: [Rule; 6] = [
    no_effect("parallelism", "nodes are filtered and scored on one thread").unless("1"),
    no_effect("enableProfiling enableContentionProfiling", "profiles are not served").unless("false"),
    no_effect("delayCacheUntilActive", "the caches are filled only after the election is won").unless("true"),
    no_effect("clientConnection.qps clientConnection.burst", "requests are not rate-limited").unless("0"),
    no_effect("clientConnection.contentType clientConnection.acceptContentTypes", "requests and responses are JSON").unless("application/json"),
    no_effect("leaderElection.resourceLock", "the lock is a Lease").unless("leases"),
];

/// The extension points at which plugins can be enabled, or at which they always run.
const POINTS: [&str; 13] = [
    "multiPoint",
    "preEnqueue",
    "queueSort",
    "preFilter",
    "filter",
    "postFilter",
    "preScore",
    "score",
    "reserve",
    "permit",
    "preBind",
    "bind",
    "postBind",
];
/// Those of [`BUILT_IN`] that are only names.
const NOT_IMPLEMENTED: [&str; 1] = ["NodeDeclaredFeatures"];

/// The warnings about a file, given as its tree and as what was read of that.
pub(super) fn check(tree: &Value, file: &File) -> Warnings {
    let mut warnings = Warnings::default();
    warnings.add_fields::<File>("", tree, &RULES);
    for (at, profile) in file.profiles.iter().enumerate() {
        let path = format!("profiles[{at}]");
        let earlier = &file.profiles[..at];
        if earlier
            .iter()
            .any(|other| other.scheduler_name == profile.scheduler_name)
        {
            warnings.add_field(&path, "an earlier profile has the same schedulerName");
        }
        plugins(&path, profile, &mut warnings);
        for (at, config) in profile.plugin_config.iter().enumerate() {
            let prefix = format!("{path}.pluginConfig[{at}].args.");
            plugin::warn_of_unread(&config.name, &config.args, &prefix, &mut warnings);
        }
    }
    warnings
}

fn plugins(path: &str, profile: &ProfileConfig, warnings: &mut Warnings) {
    let all = plugin::all();
    for (point, set) in &profile.plugins {
        let path = format!("{path}.plugins.{point}");
        if !POINTS.contains(&point.as_str()) {
            warnings.add_field(path, "there is no such extension point");
            continue;
        }
        for name in set.enabled.iter().map(|plugin| plugin.name.as_str()) {
            if NOT_IMPLEMENTED.contains(&name) {
                let instead = "the plugin is not implemented, so it excludes no node";
                warnings.add_field(format_args!("{path}.enabled[{name}]"), instead);
            }
        }
        for name in set.disabled.iter().map(|plugin| plugin.name.as_str()) {
            let is_optional = matches!(name, "*" | PREEMPTION)
                || all.iter().any(|entry| entry.plugin.name() == name);
            if is_optional || NOT_IMPLEMENTED.contains(&name) {
                continue;
            }
            let instead = match BUILT_IN.contains(&name) {
                true => "the plugin always runs",
                false => "there is no such plugin",
            };
            warnings.add_field(format_args!("{path}.disabled[{name}]"), instead);
        }
    }
}
