//! The audit policy file: the first rule that matches a request decides what is recorded of it.

use api::status::field::{self, Error, Path};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::authn::User;
use crate::chain::info::Info;
use crate::config_file::{ConfigError, remove_nulls};

/// How much of a request is recorded.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    #[default]
    None,
    Metadata,
    Request,
    RequestResponse,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize, PartialEq, Eq)]
pub(super) enum Stage {
    RequestReceived,
    ResponseStarted,
    ResponseComplete,
    /// Accepted in `omitStages`, but never emitted.
    Panic,
}

/// The policy's decision for one request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Verdict {
    pub(super) level: Level,
    pub(super) omit_stages: Vec<Stage>,
    pub(super) omit_managed_fields: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Policy {
    api_version: String,
    kind: String,
    #[serde(rename = "metadata")]
    _metadata: Value,
    rules: Vec<Rule>,
    omit_stages: Vec<Stage>,
    omit_managed_fields: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    level: Option<Level>,
    users: Vec<String>,
    user_groups: Vec<String>,
    verbs: Vec<String>,
    resources: Vec<Resources>,
    namespaces: Vec<String>,
    #[serde(rename = "nonResourceURLs")]
    paths: Vec<String>,
    omit_stages: Vec<Stage>,
    omit_managed_fields: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Resources {
    group: String,
    resources: Vec<String>,
    resource_names: Vec<String>,
}

/// The policy file at this path cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub(super) enum LoadError {
    #[error("failed to read file path {0:?}: {1}")]
    Read(String, #[source] std::io::Error),
    #[error("{1}: from file {0}")]
    Parse(String, #[source] ConfigError),
}

impl Policy {
    pub(super) fn load(path: &str) -> Result<Self, LoadError> {
        let bytes = osutil::fs::read(path);
        let bytes = bytes.map_err(|error| LoadError::Read(path.to_owned(), error))?;
        Self::parse(&bytes).map_err(|error| LoadError::Parse(path.to_owned(), error))
    }

    /// Parses and validates a policy. As in Kubernetes, an unknown field is only a warning.
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, ConfigError> {
        let read = api::wire::yaml::read_any(bytes);
        let mut read = read.map_err(|error| ConfigError::context("failed decoding", error))?;
        remove_nulls(&mut read.value);
        let mut warn = |field: serde_ignored::Path<'_>| {
            tracing::warn!("audit policy field {field} has no effect: it is unknown");
        };
        let fields = serde_ignored::Deserializer::new(&read.value, &mut warn);
        let policy: Self = serde_path_to_error::deserialize(fields)
            .map_err(|error| ConfigError::context("failed decoding", error))?;
        if (&*policy.api_version, &*policy.kind) != ("audit.k8s.io/v1", "Policy") {
            return Err(format!(
                "failed decoding: no kind {:?} is registered for version {:?}",
                policy.kind, policy.api_version
            )
            .into());
        }
        let mut errors = Vec::new();
        for (at, rule) in policy.rules.iter().enumerate() {
            rule.validate(&Path::new("rules").index(at), &mut errors);
        }
        match field::aggregate(&errors) {
            Some(errors) => Err(errors.into()),
            None if policy.rules.is_empty() => Err("loaded illegal policy with 0 rules".into()),
            None => Ok(policy),
        }
    }

    pub(super) fn evaluate(&self, user: &User, info: &Info) -> Verdict {
        let Some(rule) = self.rules.iter().find(|rule| rule.matches(user, info)) else {
            return Verdict::default();
        };
        Verdict {
            level: rule.level.unwrap_or_default(),
            omit_stages: [&self.omit_stages[..], &rule.omit_stages].concat(),
            omit_managed_fields: rule.omit_managed_fields.unwrap_or(self.omit_managed_fields),
        }
    }
}

impl Rule {
    fn matches(&self, user: &User, info: &Info) -> bool {
        let path = |pattern: &str| match pattern.strip_suffix('*') {
            Some(prefix) => info.path.starts_with(prefix),
            None => info.path == pattern,
        };
        let resources = || self.resources.iter().any(|it| it.matches(info));
        allows(&self.users, |name| name == user.name)
            && allows(&self.user_groups, |name| {
                user.groups.iter().any(|group| group == name)
            })
            && allows(&self.verbs, |verb| verb == info.verb)
            && allows(&self.paths, |pattern| !info.is_resource && path(pattern))
            && allows(&self.namespaces, |name| {
                info.is_resource && name == info.namespace
            })
            && (self.resources.is_empty() || (info.is_resource && resources()))
    }

    fn validate(&self, path: &Path<'_>, errors: &mut Vec<Error>) {
        if self.level.is_none() {
            errors.push(Error::required(&path.child("level"), ""));
        }
        let mut invalid = |path: &Path<'_>, value: Value, detail: &str| {
            errors.push(Error::invalid(path, value, detail));
        };
        let urls = path.child("nonResourceURLs");
        for (at, url) in self.paths.iter().enumerate() {
            if url != "*" && !url.starts_with('/') {
                let detail = "non-resource URL rules must begin with a '/' character";
                invalid(&urls.index(at), url.as_str().into(), detail);
            }
            if url.strip_suffix('*').unwrap_or(url).contains('*') {
                let detail =
                    "non-resource URL wildcards '*' must be the final character of the rule";
                invalid(&urls.index(at), url.as_str().into(), detail);
            }
        }
        let resources = path.child("resources");
        for it in &self.resources {
            let problems = api::validate::name::subdomain(&it.group);
            if !matches!(&*it.group, "" | "*") && !problems.is_empty() {
                let group = it.group.as_str().into();
                invalid(&resources.child("group"), group, &problems.join(","));
            }
            if it.resources.is_empty() && !it.resource_names.is_empty() {
                let names = it.resource_names.clone().into();
                let detail = "using resourceNames requires at least one resource";
                invalid(&resources.child("resourceNames"), names, detail);
            }
        }
        let is_for_resources = !self.resources.is_empty() || !self.namespaces.is_empty();
        if is_for_resources && !self.paths.is_empty() {
            let detail = "rules cannot apply to both regular resources and non-resource URLs";
            invalid(&urls, self.paths.clone().into(), detail);
        }
    }
}

impl Resources {
    fn matches(&self, info: &Info) -> bool {
        let (resource, subresource) = (&*info.resource, &*info.subresource);
        let is_resource = |pattern: &str| match pattern.split_once('/') {
            None => pattern == "*" || (pattern == resource && subresource.is_empty()),
            Some(("*", part)) => part == subresource && !part.is_empty(),
            Some((whole, part)) => whole == resource && (part == "*" || part == subresource),
        };
        (self.group == "*" || self.group == info.group)
            && allows(&self.resources, is_resource)
            && allows(&self.resource_names, |name| name == info.name)
    }
}

/// An empty list allows everything.
fn allows(list: &[String], matches: impl Fn(&str) -> bool) -> bool {
    list.is_empty() || list.iter().any(|item| matches(item))
}
