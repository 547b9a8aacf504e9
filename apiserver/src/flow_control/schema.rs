//! A FlowSchema in effect: which requests it matches, and how it divides them into flows.

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue};
use serde::Deserialize;
use serde_json::Value;

use super::level::{Arrival, Level, Seats};
use super::metrics::{Metrics, Series};
use crate::authn::User;
use crate::chain::info::Info;
use crate::object;

/// A FlowSchema whose priority level exists.
pub(crate) struct Schema {
    pub(super) name: String,
    pub(super) precedence: i64,
    rules: Vec<Rule>,
    distinguisher: String,
    level: Arc<Level>,
    series: Series,
    headers: [(HeaderName, HeaderValue); 2],
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    subjects: Vec<Subject>,
    resource_rules: Vec<ResourceRule>,
    non_resource_rules: Vec<PathRule>,
}

#[derive(Deserialize)]
#[serde(tag = "kind")]
enum Subject {
    User {
        user: Named,
    },
    Group {
        group: Named,
    },
    ServiceAccount {
        #[serde(rename = "serviceAccount")]
        account: Named,
    },
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Named {
    name: String,
    namespace: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ResourceRule {
    verbs: Vec<String>,
    api_groups: Vec<String>,
    resources: Vec<String>,
    namespaces: Vec<String>,
    cluster_scope: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PathRule {
    verbs: Vec<String>,
    #[serde(rename = "nonResourceURLs")]
    paths: Vec<String>,
}

impl Schema {
    pub(super) fn new(
        schema: &Value,
        level: Arc<Level>,
        level_object: &Value,
        metrics: &Metrics,
    ) -> Result<Self, serde_json::Error> {
        let (name, spec) = (object::name(schema), &schema["spec"]);
        let header = |name: &'static str, of: &Value| {
            let uid = HeaderValue::from_str(object::metadata_str(of, "uid"));
            let uid = uid.unwrap_or(HeaderValue::from_static(""));
            (HeaderName::from_static(name), uid)
        };
        let distinguisher = spec["distinguisherMethod"]["type"].as_str();
        Ok(Self {
            name: name.to_owned(),
            precedence: spec["matchingPrecedence"].as_i64().unwrap_or_default(),
            rules: Option::<Vec<Rule>>::deserialize(&spec["rules"])?.unwrap_or_default(),
            distinguisher: distinguisher.unwrap_or_default().to_owned(),
            series: metrics.series(name, &level.name),
            level,
            headers: [
                header("x-kubernetes-pf-flowschema-uid", schema),
                header("x-kubernetes-pf-prioritylevel-uid", level_object),
            ],
        })
    }

    /// Waits for a request's seats. The error is the `Retry-After` of its rejection, in seconds.
    pub(crate) async fn admit(&self, arrival: Arrival<'_>) -> Result<Seats<'_>, u32> {
        let flow = match &*self.distinguisher {
            "ByUser" => arrival.user.name.as_str(),
            "ByNamespace" => arrival.info.namespace.as_str(),
            _ => "",
        };
        let flow = (self.name.as_str(), flow);
        self.level.admit(flow, &self.series, arrival).await
    }

    /// Names this schema and its priority level in a response.
    pub(crate) fn add_headers(&self, headers: &mut HeaderMap) {
        for (name, value) in &self.headers {
            headers.insert(name, value.clone());
        }
    }

    pub(super) fn matches(&self, user: &User, info: &Info) -> bool {
        self.rules.iter().any(|rule| {
            rule.subjects.iter().any(|subject| subject.matches(user))
                && match info.is_resource {
                    true => rule.resource_rules.iter().any(|it| it.matches(info)),
                    false => rule.non_resource_rules.iter().any(|it| it.matches(info)),
                }
        })
    }
}

impl Subject {
    fn matches(&self, requester: &User) -> bool {
        match self {
            Self::User { user } => user.name == "*" || user.name == requester.name,
            Self::Group { group } => group.name == "*" || requester.groups.contains(&group.name),
            Self::ServiceAccount { account } => {
                let name = requester.name.strip_prefix("system:serviceaccount:");
                name.and_then(|name| name.split_once(':'))
                    .is_some_and(|(namespace, name)| {
                        account.namespace == namespace && ["*", name].contains(&&*account.name)
                    })
            }
        }
    }
}

impl ResourceRule {
    fn matches(&self, info: &Info) -> bool {
        let is_resource = |pattern: &String| {
            let named = pattern.split_once('/').unwrap_or((pattern, ""));
            pattern == "*" || named == (&*info.resource, &*info.subresource)
        };
        has(&self.verbs, info.verb)
            && has(&self.api_groups, &info.group)
            && self.resources.iter().any(is_resource)
            && match &*info.namespace {
                "" => self.cluster_scope,
                namespace => has(&self.namespaces, namespace),
            }
    }
}

impl PathRule {
    fn matches(&self, info: &Info) -> bool {
        // With or without a trailing `/*`, a path covers those below it.
        let covers = |pattern: &String| {
            let parent = pattern.trim_end_matches('*').trim_end_matches('/');
            let below = info.path.strip_prefix(parent);
            *pattern == info.path || below.is_some_and(|below| below.starts_with('/'))
        };
        has(&self.verbs, info.verb) && self.paths.iter().any(covers)
    }
}

fn has(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|it| it == "*" || it == name)
}
