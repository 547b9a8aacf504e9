//! The ABAC authorizer (`--authorization-policy-file`).
//!
//! Source of the rules: Kubernetes, `pkg/auth/authorizer/abac`.

#[cfg(test)]
mod tests;

use serde::Deserialize;
use serde_json::Value;

use super::rbac::Rule;
use super::{Attributes, Authorizer, Decision, UserRules};
use crate::authn::{AUTHENTICATED, User};
use crate::config_file::{ConfigError, remove_nulls};

const API_VERSION: &str = "abac.authorization.kubernetes.io/v1beta1";
const READ_VERBS: [&str; 3] = ["get", "list", "watch"];

/// Allows the requests that match a line of the policy file.
pub(crate) struct Abac(Vec<Policy>);

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Policy {
    user: String,
    group: String,
    readonly: bool,
    api_group: String,
    resource: String,
    namespace: String,
    non_resource_path: String,
}

impl Abac {
    /// Parses a policy file. The unversioned lines of Kubernetes 1.0, in which a missing field allows everything, are
    /// errors.
    pub(crate) fn parse(text: &str) -> Result<Self, ConfigError> {
        let lines = text.lines().map(str::trim).zip(1..);
        let lines = lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
        let policies = lines.map(|(line, number)| {
            Policy::parse(line)
                .map_err(|error| ConfigError::context(format!("line {number}"), error))
        });
        policies.collect::<Result<_, _>>().map(Self)
    }

    fn of_user<'a>(&'a self, user: &'a User) -> impl Iterator<Item = &'a Policy> {
        self.0.iter().filter(
            |policy| match (policy.user.as_str(), policy.group.as_str()) {
                ("", "") => false,
                ("*", _) | (_, "*") => user.is_in(AUTHENTICATED),
                (name, group) => {
                    (name.is_empty() || name == user.name)
                        && (group.is_empty() || user.is_in(group))
                }
            },
        )
    }
}

impl Authorizer for Abac {
    fn authorize(&self, attributes: &Attributes<'_>) -> Decision {
        match self
            .of_user(attributes.user)
            .any(|policy| policy.allows(attributes))
        {
            true => Decision::Allow(String::new()),
            false => Decision::NoOpinion("No policy matched.".to_owned()),
        }
    }

    fn rules(&self, user: &User, namespace: &str) -> UserRules {
        let applying = self
            .of_user(user)
            .filter(|policy| fits(&policy.namespace, namespace));
        UserRules {
            rules: applying.map(Policy::rule).collect(),
            ..UserRules::default()
        }
    }
}

impl Policy {
    fn parse(line: &str) -> Result<Self, ConfigError> {
        let mut object: Value = serde_json::from_str(line)?;
        if object["apiVersion"] != API_VERSION || object["kind"] != "Policy" {
            return Err(format!("expected kind Policy of {API_VERSION}").into());
        }
        remove_nulls(&mut object);
        serde_json::from_value(object["spec"].take())
            .map_err(|error| ConfigError::context("spec", error))
    }

    fn allows(&self, attributes: &Attributes<'_>) -> bool {
        if self.readonly && !READ_VERBS.contains(&attributes.verb) {
            return false;
        }
        if attributes.is_resource {
            return fits(&self.namespace, attributes.namespace)
                && fits(&self.api_group, attributes.group)
                && fits(&self.resource, attributes.resource);
        }
        match self.non_resource_path.as_str() {
            prefix if prefix.ends_with('*') => {
                attributes.path.starts_with(prefix.trim_end_matches('*'))
            }
            path => path == attributes.path,
        }
    }

    fn rule(&self) -> Rule {
        let verbs: &[&str] = if self.readonly { &READ_VERBS } else { &["*"] };
        let unless_empty = |text: &String| {
            (!text.is_empty())
                .then(|| text.clone())
                .into_iter()
                .collect()
        };
        Rule {
            verbs: verbs.iter().map(|verb| (*verb).to_owned()).collect(),
            groups: vec![self.api_group.clone()],
            resources: unless_empty(&self.resource),
            names: Vec::new(),
            urls: unless_empty(&self.non_resource_path),
        }
    }
}

fn fits(pattern: &str, value: &str) -> bool {
    pattern == "*" || pattern == value
}
