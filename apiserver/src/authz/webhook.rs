//! The webhook authorizer: posts a SubjectAccessReview for each request that meets its match conditions.

pub(super) mod conditions;

use std::time::Duration;

use api::selector::{Operator, Requirement};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Attributes, Decision, Verdict};
use crate::review_client::{ReviewClient, WebhookError};
use conditions::MatchConditions;

pub(crate) struct Webhook {
    pub(super) client: ReviewClient<ReviewStatus>,
    /// `v1` or `v1beta1`.
    pub(super) version: String,
    pub(super) authorized_ttl: Duration,
    pub(super) unauthorized_ttl: Duration,
    /// Whether a failure denies the request, instead of leaving it to the next authorizer.
    pub(super) denies_on_failure: bool,
    pub(super) conditions: MatchConditions,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ReviewStatus {
    allowed: bool,
    denied: bool,
    reason: String,
}

impl Webhook {
    pub(super) async fn authorize(
        &self,
        attributes: &Attributes<'_>,
        labels: &[Requirement],
    ) -> Verdict {
        let spec = spec(attributes, labels);
        let error = match self.conditions.matches(&spec) {
            Ok(false) => return Decision::NoOpinion(String::new()).into(),
            Ok(true) => match self.review(spec).await {
                Ok(verdict) => return verdict,
                Err(error) => error.to_string(),
            },
            Err(error) => error.to_string(),
        };
        Verdict {
            decision: match self.denies_on_failure {
                true => Decision::Deny(String::new()),
                false => Decision::NoOpinion(String::new()),
            },
            error: Some(error),
        }
    }

    async fn review(&self, mut spec: Value) -> Result<Verdict, WebhookError> {
        if self.version == "v1beta1" {
            spec["group"] = spec["groups"].take();
        }
        omit_empty(&mut spec);
        let review = json!({
            "apiVersion": format!("authorization.k8s.io/{}", self.version),
            "kind": "SubjectAccessReview",
            "metadata": {},
            "spec": spec,
            "status": {"allowed": false},
        });
        let ttl = |status: &ReviewStatus| match status.allowed {
            true => self.authorized_ttl,
            false => self.unauthorized_ttl,
        };
        let status = self.client.review(&review, ttl).await?;
        let reason = status.reason.clone();
        Ok(match (status.allowed, status.denied) {
            (true, true) => Verdict {
                decision: Decision::Deny(reason),
                error: Some(
                    "webhook subject access review returned both allow and deny response"
                        .to_owned(),
                ),
            },
            (true, false) => Decision::Allow(reason).into(),
            (false, true) => Decision::Deny(reason).into(),
            (false, false) => Decision::NoOpinion(reason).into(),
        })
    }
}

/// Builds the spec of a `v1` review as match conditions see it: with its empty fields.
fn spec(attributes: &Attributes<'_>, labels: &[Requirement]) -> Value {
    let user = attributes.user;
    let mut spec =
        json!({"user": user.name, "uid": user.uid, "groups": user.groups, "extra": user.extra});
    if !attributes.is_resource {
        spec["nonResourceAttributes"] = json!({"path": attributes.path, "verb": attributes.verb});
        return spec;
    }
    spec["resourceAttributes"] = json!({
        "namespace": attributes.namespace,
        "verb": attributes.verb,
        "group": attributes.group,
        "version": attributes.version,
        "resource": attributes.resource,
        "subresource": attributes.subresource,
        "name": attributes.name,
    });
    let fields = attributes.fields.iter().map(|field| {
        let operator = if field.is_equal { "In" } else { "NotIn" };
        json!({"key": field.field, "operator": operator, "values": [field.value]})
    });
    let labels = labels.iter().filter_map(|label| {
        let operator = match label.operator {
            Operator::In | Operator::Equals | Operator::DoubleEquals => "In",
            Operator::NotIn | Operator::NotEquals => "NotIn",
            Operator::Exists => "Exists",
            Operator::DoesNotExist => "DoesNotExist",
            // Leaving a requirement out only widens what the webhook has to allow.
            Operator::GreaterThan | Operator::LessThan => return None,
        };
        Some(json!({"key": label.key, "operator": operator, "values": label.values}))
    });
    let selectors: [(&str, Vec<Value>); 2] = [
        ("fieldSelector", fields.collect()),
        ("labelSelector", labels.collect()),
    ];
    for (name, requirements) in selectors {
        if !requirements.is_empty() {
            spec["resourceAttributes"][name] = json!({"requirements": requirements});
        }
    }
    spec
}

/// Removes empty fields, as Go's `omitempty` does.
fn omit_empty(value: &mut Value) {
    match value {
        Value::Object(fields) => fields.retain(|name, field| {
            if name == "extra" {
                return field.as_object().is_some_and(|extra| !extra.is_empty());
            }
            omit_empty(field);
            !(field.is_null() || *field == "" || field.as_array().is_some_and(Vec::is_empty))
        }),
        Value::Array(items) => items.iter_mut().for_each(omit_empty),
        _ => {}
    }
}
