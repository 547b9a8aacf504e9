//! The `authorizer` variable of admission expressions.

use cel::AccessCheck;

use crate::admission::dynamic::Attributes;
use crate::authn::User;
use crate::authz::Verdict;
use crate::authz::{self, FieldRequirement};

/// Checks permissions of the user of a request, or of a service account.
pub(crate) struct Authorizer<'a>(pub(crate) &'a Attributes<'a>);

impl Authorizer<'_> {
    /// The value of `authorizer.requestResource`.
    pub(super) fn request_resource(&self) -> AccessCheck {
        let request = self.0;
        AccessCheck {
            group: request.resource.group.to_string(),
            resource: request.resource.plural.to_string(),
            subresource: request.subresource.to_owned(),
            namespace: request.namespace.to_owned(),
            name: request.name.to_owned(),
            ..AccessCheck::default()
        }
    }
}

impl cel::Authorizer for Authorizer<'_> {
    fn authorize(&self, check: &AccessCheck) -> cel::Decision {
        let account = check
            .service_account
            .as_ref()
            .map(|(namespace, name)| User {
                name: format!("system:serviceaccount:{namespace}:{name}"),
                groups: vec![
                    "system:serviceaccounts".to_owned(),
                    format!("system:serviceaccounts:{namespace}"),
                ],
                ..User::default()
            });
        let user = account.as_ref().unwrap_or(self.0.user);
        // A malformed selector is ignored, so the check requires broader access.
        let requirements = api::selector::requirements(&check.field_selector).unwrap_or_default();
        let fields = FieldRequirement::list_of(&requirements);
        let labels = self.0.auth.label_requirements(&check.label_selector);
        let attributes = match &check.path {
            Some(path) => authz::Attributes::of_path(user, &check.verb, path),
            None => authz::Attributes {
                subresource: &check.subresource,
                namespace: &check.namespace,
                name: &check.name,
                fields: &fields,
                ..authz::Attributes::of_resource(user, &check.verb, &check.group, &check.resource)
            },
        };
        let Verdict { decision, error } = self.0.auth.decide_blocking(&attributes, &labels);
        cel::Decision {
            allowed: decision.is_allowed(),
            reason: decision.reason().to_owned(),
            error,
        }
    }
}
