//! SubjectAccessReview, LocalSubjectAccessReview and SelfSubjectAccessReview: from the spec to authorization
//! attributes, and from the verdict to the status.

use std::borrow::Cow;

use api::selector::Requirement;
use api::unstructured::text;
use serde_json::{Value, json};

use super::selectors::Selectors;
use super::validation::{validate_local, validate_metadata, validate_spec};
use super::{ReviewError, texts, with_status};
use crate::authz::{Attributes, Decision, FieldRequirement, Verdict};
use crate::user::User;

/// Whose access is reviewed.
#[derive(Clone, Copy)]
pub(crate) enum Subject<'a> {
    /// The user in the spec.
    Named,
    /// The user in the spec, within the namespace of the request's path.
    NamedIn(&'a str),
    Requester(&'a User),
}

/// A valid access review.
pub(crate) struct AccessReview<'a> {
    review: &'a Value,
    user: Cow<'a, User>,
    selectors: Selectors,
}

impl<'a> AccessReview<'a> {
    pub(crate) fn new(review: &'a Value, subject: Subject<'a>) -> Result<Self, ReviewError> {
        let is_local = matches!(subject, Subject::NamedIn(_));
        let mut errors = validate_spec(review, !matches!(subject, Subject::Requester(_)));
        errors.extend(validate_metadata(review, is_local));
        if is_local {
            errors.extend(validate_local(review));
        }
        if !errors.is_empty() {
            return Err(ReviewError::Invalid(errors));
        }
        let user = match subject {
            Subject::NamedIn(namespace) if namespace != crate::object::namespace(review) => {
                return Err(ReviewError::BadRequest(format!(
                    "spec.resourceAttributes.namespace must match namespace: {namespace}"
                )));
            }
            Subject::Named | Subject::NamedIn(_) => Cow::Owned(named_user(&review["spec"])),
            Subject::Requester(user) => Cow::Borrowed(user),
        };
        let selectors = Selectors::of(&review["spec"]["resourceAttributes"]);
        Ok(Self {
            review,
            user,
            selectors,
        })
    }

    /// The field selector's requirements, for [`AccessReview::attributes`].
    pub(crate) fn fields(&self) -> Vec<FieldRequirement<'_>> {
        FieldRequirement::list_of(&self.selectors.fields)
    }

    pub(crate) fn labels(&self) -> &[Requirement] {
        &self.selectors.labels
    }

    pub(crate) fn attributes<'b>(&'b self, fields: &'b [FieldRequirement<'b>]) -> Attributes<'b> {
        let spec = &self.review["spec"];
        let (resource, path) = (&spec["resourceAttributes"], &spec["nonResourceAttributes"]);
        if !resource.is_object() {
            return Attributes::of_path(&self.user, text(&path["verb"]), text(&path["path"]));
        }
        let field = |key: &str| text(&resource[key]);
        Attributes {
            namespace: field("namespace"),
            version: Some(field("version"))
                .filter(|version| !version.is_empty())
                .unwrap_or("*"),
            subresource: field("subresource"),
            name: field("name"),
            fields,
            ..Attributes::of_resource(&self.user, field("verb"), field("group"), field("resource"))
        }
    }

    /// Returns the review with its status.
    pub(crate) fn with_verdict(&self, verdict: Verdict) -> Value {
        let Verdict { decision, error } = verdict;
        let mut status = json!({"allowed": decision.is_allowed()});
        if matches!(decision, Decision::Deny(_)) {
            status["denied"] = true.into();
        }
        if !decision.reason().is_empty() {
            status["reason"] = decision.reason().into();
        }
        let errors: Vec<String> = error
            .into_iter()
            .chain(self.selectors.errors.iter().cloned())
            .collect();
        if !errors.is_empty() {
            status["evaluationError"] = errors.join("; ").into();
        }
        with_status(self.review, status)
    }
}

fn named_user(spec: &Value) -> User {
    let extra = spec["extra"].as_object().into_iter().flatten();
    User {
        name: text(&spec["user"]).to_owned(),
        uid: text(&spec["uid"]).to_owned(),
        groups: texts(&spec["groups"]),
        extra: extra
            .map(|(key, values)| (key.clone(), texts(values)))
            .collect(),
    }
}
