//! Decides whether a webhook, a policy or a policy binding matches a request, and in which version it sees it.

use api::selector::{LabelSelector, SelectorError};
use api::unstructured::{items, text};
use serde_json::Value;

use super::{Attributes, Scope, Target};
use crate::admission::request::Operation;
use crate::fault::{Result, Status};
use crate::registry::ServedResource;

/// Compiled rules and selectors.
#[derive(Debug)]
pub(crate) struct Matcher {
    /// `None` matches every request.
    rules: Option<Vec<Rule>>,
    excluded: Vec<Rule>,
    /// Whether a rule for another version of the resource matches, too (`matchPolicy: Equivalent`).
    is_equivalent: bool,
    namespaces: Selector,
    objects: Selector,
}

/// A selector, or why it is invalid.
type Selector = std::result::Result<LabelSelector, SelectorError>;

#[derive(Debug)]
struct Rule {
    operations: Patterns,
    groups: Patterns,
    versions: Patterns,
    /// `resource` or `resource/subresource`; either may be `*`.
    resources: Patterns,
    /// Empty for any name.
    names: Patterns,
    /// `Some(true)` for namespaced resources only, `Some(false)` for cluster-scoped ones.
    is_namespaced: Option<bool>,
}

#[derive(Debug)]
struct Patterns(Vec<String>);

impl Matcher {
    /// Compiles an item of a configuration's `webhooks`.
    pub(crate) fn of_webhook(webhook: &Value) -> Self {
        Self {
            rules: Some(Rule::list(&webhook["rules"])),
            ..Self::of_match_resources(webhook)
        }
    }

    /// Compiles a policy's `matchConstraints` or a binding's `matchResources`.
    pub(crate) fn of_match_resources(spec: &Value) -> Self {
        let selector = |field: &str| match &spec[field] {
            Value::Null => Ok(LabelSelector::everything()),
            selector => LabelSelector::from_object(selector),
        };
        Self {
            rules: Some(Rule::list(&spec["resourceRules"])).filter(|rules| !rules.is_empty()),
            excluded: Rule::list(&spec["excludeResourceRules"]),
            is_equivalent: spec["matchPolicy"] != "Exact",
            namespaces: selector("namespaceSelector"),
            objects: selector("objectSelector"),
        }
    }

    /// Whether some request of this scope could match. It looks at no object, and does not allocate.
    pub(crate) fn may_match(&self, scope: Scope<'_>) -> bool {
        // Events are the only resource that two groups serve.
        let has_twin = &*scope.resource.plural == "events";
        self.rules.as_ref().is_none_or(|rules| {
            rules.iter().any(|rule| {
                rule.covers(scope) && (has_twin || rule.groups.contains(&scope.resource.group))
            })
        })
    }

    /// Returns the version in which the request matches, if it does.
    ///
    /// # Errors
    /// All else matches, but the namespace does not exist or a selector is invalid.
    pub(crate) async fn matches(
        &self,
        attributes: &Attributes<'_>,
        object: &Value,
    ) -> Result<Option<Target>> {
        if self.find(&self.excluded, attributes).is_some() {
            return Ok(None);
        }
        let target = match &self.rules {
            Some(rules) => self.find(rules, attributes),
            None => Some(attributes.own_target()),
        };
        if target.is_none()
            || !self.selects_object(attributes, object)?
            || !self.selects_namespace(attributes, object).await?
        {
            return Ok(None);
        }
        Ok(target)
    }

    /// Prefers the request's own version, and then the version of the earliest rule.
    fn find(&self, rules: &[Rule], attributes: &Attributes<'_>) -> Option<Target> {
        let candidates = || rules.iter().filter(|rule| rule.covers_request(attributes));
        if candidates().any(|rule| rule.names_version(attributes.resource)) {
            return Some(attributes.own_target());
        }
        if !self.is_equivalent {
            return None;
        }
        candidates().find_map(|rule| {
            let mut equivalents = attributes.equivalents();
            equivalents.find(|target| rule.names_version(&target.resource))
        })
    }

    fn selects_object(&self, attributes: &Attributes<'_>, object: &Value) -> Result<bool> {
        let selector = self.objects.as_ref().map_err(Status::internal)?;
        let selects = |object: &Value| {
            let metadata = &object["metadata"];
            metadata.is_object() && selector.matches_labels(&metadata["labels"])
        };
        Ok(selector.is_empty() || selects(object) || selects(attributes.old))
    }

    async fn selects_namespace(&self, attributes: &Attributes<'_>, object: &Value) -> Result<bool> {
        let is_namespace = attributes.is_for_namespace();
        if attributes.namespace.is_empty() && !is_namespace {
            return Ok(true);
        }
        let selector = self.namespaces.as_ref().map_err(Status::internal)?;
        if selector.is_empty() {
            return Ok(true);
        }
        let is_written = matches!(attributes.operation, Operation::Create | Operation::Update);
        if is_namespace && is_written && attributes.subresource.is_empty() {
            return Ok(selector.matches_labels(&object["metadata"]["labels"]));
        }
        let namespace = attributes.find_namespace().await?;
        Ok(selector.matches(|key| namespace.label(key)))
    }
}

impl Rule {
    fn list(rules: &Value) -> Vec<Self> {
        let rule = |rule: &Value| Self {
            operations: Patterns::of(&rule["operations"]),
            groups: Patterns::of(&rule["apiGroups"]),
            versions: Patterns::of(&rule["apiVersions"]),
            resources: Patterns::of(&rule["resources"]),
            names: Patterns::of(&rule["resourceNames"]),
            is_namespaced: match text(&rule["scope"]) {
                "Namespaced" => Some(true),
                "Cluster" => Some(false),
                _ => None,
            },
        };
        items(rules).iter().map(rule).collect()
    }

    /// Checks the operation, the resource's name and the subresource.
    fn covers(&self, scope: Scope<'_>) -> bool {
        let fits = |pattern: &str, value: &str| pattern == "*" || pattern == value;
        self.operations.contains(scope.operation.as_str())
            && self.resources.0.iter().any(|pattern| {
                let (resource, subresource) = pattern.split_once('/').unwrap_or((pattern, ""));
                fits(resource, &scope.resource.plural) && fits(subresource, scope.subresource)
            })
    }

    /// Checks all but the group and version.
    fn covers_request(&self, attributes: &Attributes<'_>) -> bool {
        let is_namespaced = !attributes.namespace.is_empty() && !attributes.is_for_namespace();
        let names = &self.names.0;
        self.covers(attributes.scope())
            && self.is_namespaced.is_none_or(|it| it == is_namespaced)
            && (names.is_empty() || names.iter().any(|name| name == attributes.name))
    }

    fn names_version(&self, resource: &ServedResource) -> bool {
        self.groups.contains(&resource.group) && self.versions.contains(&resource.version)
    }
}

impl Patterns {
    fn of(list: &Value) -> Self {
        Self(items(list).iter().map(|it| text(it).to_owned()).collect())
    }

    fn contains(&self, value: &str) -> bool {
        self.0.iter().any(|it| it == "*" || it == value)
    }
}
