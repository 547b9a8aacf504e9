//! The message of a 403 Forbidden response (Kubernetes' `responsewriters`).

#[cfg(test)]
mod tests;

use super::Attributes;
use super::quote::quoted;

/// Formats the message of a 403 for a denied request. An empty reason is omitted.
#[must_use]
pub(crate) fn forbidden_message(attributes: &Attributes<'_>, reason: &str) -> String {
    let denial = sanitized(&denial(attributes));
    let why = match reason {
        "" => denial,
        reason => format!("{denial}: {reason}"),
    };
    forbidden(attributes.group, attributes.resource, attributes.name, &why)
}

/// Formats the message of a 403 for an object, or for a resource if `name` is empty (Kubernetes'
/// `errors.NewForbidden`).
#[must_use]
pub(crate) fn forbidden(group: &str, resource: &str, name: &str, why: &str) -> String {
    let resource = match group {
        "" => resource.to_owned(),
        group => format!("{resource}.{group}"),
    };
    match (resource.as_str(), name) {
        ("", _) => format!("forbidden: {why}"),
        (resource, "") => format!("{resource} is forbidden: {why}"),
        (resource, name) => format!("{resource} {} is forbidden: {why}", quoted(name)),
    }
}

fn denial(attributes: &Attributes<'_>) -> String {
    let user = quoted(&attributes.user.name);
    let verb = attributes.verb;
    if !attributes.is_resource {
        return format!("User {user} cannot {verb} path {}", quoted(attributes.path));
    }
    let resource = quoted(&attributes.whole_resource());
    let group = quoted(attributes.group);
    let scope = match attributes.namespace {
        "" => "at the cluster scope".to_owned(),
        namespace => format!("in the namespace {}", quoted(namespace)),
    };
    format!("User {user} cannot {verb} resource {resource} in API group {group} {scope}")
}

/// Keeps browsers from reading the message as HTML.
fn sanitized(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}
