//! `--runtime-config`: switches built-in API versions and resources off, or on again.
//!
//! A disabled resource is absent from requests, discovery, OpenAPI and APIServices. The server's own controllers still
//! write it, so that disabling `ipaddresses`, for example, does not break Services.

use std::collections::BTreeMap;

use api::resources::{Registry, Resource};

/// The disabled resources, as group, version and plural.
#[derive(Clone, Debug, Default)]
pub(crate) struct RuntimeConfig(Vec<[Box<str>; 3]>);

impl RuntimeConfig {
    /// Reads `key=true|false` settings. `warn` gets each one that has no effect, and the reason. None is an error,
    /// because earlier releases started with any.
    pub(crate) fn parse(settings: &[String], mut warn: impl FnMut(&str, &str)) -> Self {
        let registry = Registry::builtin();
        let mut values = BTreeMap::new();
        for setting in settings.iter().filter(|it| !it.trim().is_empty()) {
            let (key, value) = setting.split_once('=').unwrap_or((setting, ""));
            let key = canonical(key.trim());
            let value = match value.trim() {
                "" => Ok(true),
                value => gocompat::strconv::parse_bool(value.as_bytes()),
            };
            let Ok(value) = value else {
                warn(setting, "the value is neither true nor false");
                continue;
            };
            if let Some(reason) = ineffective(&registry, key, value) {
                warn(setting, reason);
            }
            values.insert(key, value);
        }
        if values.len() == 1 && values.get("api/all") == Some(&false) {
            warn("api/all=false", "on its own, it would leave no API");
            return Self::default();
        }
        // Every built-in version is GA. The most specific setting decides.
        let disabled = registry.resources().filter(|it| {
            let version = format!("{}/{}", it.group, it.version);
            let resource = format!("{version}/{}", it.plural);
            let keys = [&*resource, &*version, "api/ga", "api/all"];
            keys.iter().find_map(|key| values.get(key)) == Some(&false)
        });
        let names = disabled.map(|it| [&it.group, &it.version, &it.plural].map(Box::clone));
        Self(names.collect())
    }

    pub(crate) fn is_enabled(&self, group: &str, version: &str, plural: &str) -> bool {
        let is_it = |it: &[Box<str>; 3]| (&*it[0], &*it[1], &*it[2]) == (group, version, plural);
        !self.0.iter().any(is_it)
    }

    /// Removes the disabled resources from a registry.
    pub(crate) fn restrict(&self, registry: &mut Registry) {
        if !self.0.is_empty() {
            let is_enabled = |it: &Resource| self.is_enabled(&it.group, &it.version, &it.plural);
            *registry = Registry::of(registry.resources().filter(|it| is_enabled(it)).cloned());
        }
    }
}

/// Returns a key as `group/version[/resource]`. As in Kubernetes, `v1/pods` means all of `/v1`.
fn canonical(key: &str) -> &str {
    let core = key.strip_prefix("api/").unwrap_or(key);
    match core.split('/').next() {
        Some("v1") => "/v1",
        _ => key,
    }
}

/// Returns why a setting has no effect.
fn ineffective(registry: &Registry, key: &str, value: bool) -> Option<&'static str> {
    /// The groups of Kubernetes that have no GA version.
    const UNSERVED_GROUPS: [&str; 3] = [
        "extensions",
        "internal.apiserver.k8s.io",
        "lifecycle.k8s.io",
    ];
    const UNSERVED: &str = "alpha and beta APIs are not served";
    match key.split('/').collect::<Vec<_>>()[..] {
        ["api", "ga" | "legacy"] => None,
        ["api", "all" | "beta" | "alpha"] => value.then_some(UNSERVED),
        [group, version] | [group, version, _] if registry.version(group, version).is_none() => {
            if registry.group(group).is_none() && !UNSERVED_GROUPS.contains(&group) {
                Some("unknown API group")
            } else if version.contains("alpha") || version.contains("beta") {
                value.then_some(UNSERVED)
            } else {
                Some("unknown API version")
            }
        }
        [_, _] => None,
        [group, version, plural] => {
            let resource = registry.get(group, version, plural);
            resource.is_none().then_some("unknown resource")
        }
        _ => Some("the key is neither group/version nor group/version/resource"),
    }
}

#[cfg(test)]
mod tests;
