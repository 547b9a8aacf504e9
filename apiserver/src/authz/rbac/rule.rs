//! An RBAC PolicyRule and how it matches a request.

use serde_json::{Map, Value};

use crate::authz::Attributes;
use crate::authz::quote::quoted_list;

/// An RBAC PolicyRule: verbs on resources or non-resource URLs.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Rule {
    /// The verbs; `*` matches all.
    pub verbs: Vec<String>,
    /// The API groups; `*` matches all.
    pub groups: Vec<String>,
    /// The resources: `pods`, `pods/log`, `*/scale`, `*`.
    pub resources: Vec<String>,
    /// The resource names; empty matches all.
    pub names: Vec<String>,
    /// The non-resource URLs; a trailing `*` matches any suffix.
    pub urls: Vec<String>,
}

impl Rule {
    /// The rules that allow everything.
    #[must_use]
    pub fn all() -> [Self; 2] {
        let every = || vec!["*".to_owned()];
        [
            Self {
                verbs: every(),
                groups: every(),
                resources: every(),
                ..Self::default()
            },
            Self {
                verbs: every(),
                urls: every(),
                ..Self::default()
            },
        ]
    }

    /// Parses a PolicyRule. A field that is not a list of strings is treated as empty.
    #[must_use]
    pub fn of(rule: &Value) -> Self {
        let list = |key: &str| -> Vec<String> {
            let found = rule.get(key).and_then(Value::as_array);
            let texts = found.into_iter().flatten().filter_map(Value::as_str);
            texts.map(str::to_owned).collect()
        };
        Self {
            verbs: list("verbs"),
            groups: list("apiGroups"),
            resources: list("resources"),
            names: list("resourceNames"),
            urls: list("nonResourceURLs"),
        }
    }

    /// The rules of a role, in its order.
    #[must_use]
    pub(crate) fn list_of(role: &Value) -> Vec<Self> {
        let rules = role.get("rules").and_then(Value::as_array);
        rules.into_iter().flatten().map(Self::of).collect()
    }

    /// Serializes the rule. Empty lists are omitted, except `verbs`.
    #[must_use]
    pub fn to_value(&self) -> Value {
        let mut rule = Map::new();
        for (key, list) in [
            ("apiGroups", &self.groups),
            ("resources", &self.resources),
            ("resourceNames", &self.names),
            ("nonResourceURLs", &self.urls),
        ] {
            if !list.is_empty() {
                rule.insert(key.into(), list.clone().into());
            }
        }
        rule.insert("verbs".into(), self.verbs.clone().into());
        Value::Object(rule)
    }

    /// Whether the rule allows a request.
    #[must_use]
    pub(crate) fn allows(&self, attributes: &Attributes<'_>) -> bool {
        if !has(&self.verbs, attributes.verb) {
            return false;
        }
        match attributes.is_resource {
            true => {
                has(&self.groups, attributes.group)
                    && self.has_resource(attributes.resource, attributes.subresource)
                    && (self.names.is_empty()
                        || self.names.iter().any(|name| name == attributes.name))
            }
            false => self.urls.iter().any(|url| has_url(url, attributes.path)),
        }
    }

    fn has_resource(&self, resource: &str, subresource: &str) -> bool {
        self.resources.iter().any(|rule| {
            if rule == "*" {
                return true;
            }
            if subresource.is_empty() {
                return rule == resource;
            }
            rule.strip_prefix("*/") == Some(subresource)
                || rule
                    .strip_prefix(resource)
                    .and_then(|rest| rest.strip_prefix('/'))
                    == Some(subresource)
        })
    }

    /// Formats the rule on one line, for escalation errors.
    #[must_use]
    pub fn compact(&self) -> String {
        let parts = [
            ("APIGroups", &self.groups),
            ("Resources", &self.resources),
            ("NonResourceURLs", &self.urls),
            ("ResourceNames", &self.names),
            ("Verbs", &self.verbs),
        ];
        let parts = parts.into_iter().filter(|(_, list)| !list.is_empty());
        let parts: Vec<String> = parts
            .map(|(name, list)| format!("{name}:{}", quoted_list(list)))
            .collect();
        format!("{{{}}}", parts.join(", "))
    }
}

/// Whether a list contains the value or the wildcard.
fn has(list: &[String], text: &str) -> bool {
    list.iter().any(|one| one == "*" || one == text)
}

/// Whether a rule's URL pattern matches a path.
pub(super) fn has_url(rule: &str, path: &str) -> bool {
    rule == path || rule.ends_with('*') && path.starts_with(rule.trim_end_matches('*'))
}
