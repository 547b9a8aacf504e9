//! Routing of resource requests: which paths, methods and media types a resource has.
//!
//! Kubernetes routes built-in and custom resources with different code, which reports the same mistakes differently.
//! Both are followed here. A path that does not fit the resource's scope is never served: the request that was
//! authorized would differ from the one executed.

use api::resources::{Verb, compare_versions};
use http::header::{ACCEPT, CONTENT_TYPE};
use http::request::Parts;
use http::{HeaderMap, Method};

use crate::chain::info::Info;
use crate::chain::media::{self, Accepted, Encoding, Form};
use crate::chain::{joined, reply};
use crate::connect;
use crate::custom::Custom;
use crate::fault::{Result, Status};
use crate::registry::ServedResource;
use crate::verb::patch;

const PATCH_TYPES: [&str; 4] = [
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
    "application/apply-patch+yaml",
];

/// Whether the path has a namespace only if the resource does, and lacks one only for a collection.
pub(super) fn fits_scope(info: &Info, resource: &ServedResource) -> bool {
    match (resource.namespaced, info.namespace.is_empty()) {
        (false, is_none) => {
            is_none || (&*resource.plural == "namespaces" && info.namespace == info.name)
        }
        (true, false) => true,
        (true, true) if resource.custom.is_some() => matches!(info.verb, "list" | "watch"),
        (true, true) => !has_name(info) && resource.verbs.has(Verb::List),
    }
}

/// Checks the rest of the path, the method and the media types. Adds the warning of a deprecated resource.
pub(super) fn check(
    info: &Info,
    parts: &Parts,
    resource: &ServedResource,
    warnings: &mut Vec<String>,
) -> Result<()> {
    if let Some(custom) = &resource.custom {
        warnings.extend(deprecation(resource, custom));
        check_custom(info, resource)?;
        if info.verb == "patch" {
            patch::type_of(&parts.headers, resource)?;
        }
    } else if resource.subresource(&info.subresource).is_some()
        && connect::is_proxied(&info.resource, &info.subresource)
    {
        return connect::check_method(&info.subresource, &parts.method);
    } else {
        check_builtin(info, &parts.method, resource)?;
        check_media_types(info, parts)?;
        warnings.extend(builtin_deprecation(resource).map(str::to_owned));
        if info.verb == "watch" && !resource.verbs.has(Verb::Watch) {
            return Err(Status::method_not_supported(
                &resource.group,
                &resource.plural,
                "watch",
            ));
        }
    }
    // An update is first checked against the name in its body.
    if matches!(info.verb, "get" | "patch" | "delete") && info.name.contains('%') {
        let name = &info.name;
        return Err(Status::bad_request(format!(
            "Name parameter invalid: {name:?}: may not contain '%'"
        )));
    }
    Ok(())
}

/// Negotiates the encoding and form of a successful response.
pub(super) fn negotiate(
    info: &Info,
    headers: &HeaderMap,
    resource: &ServedResource,
) -> Result<Accepted> {
    let has_table = match &*info.subresource {
        "" => resource.custom.is_some() || resource.verbs.has(Verb::List),
        "status" => !matches!(
            &*resource.group,
            "apiextensions.k8s.io" | "apiregistration.k8s.io" | "resource.k8s.io"
        ),
        subresource => subresource == "scale",
    };
    let accepted = media::accept_where(&joined(headers, ACCEPT), |accepted| match accepted.form {
        Form::Plain => accepted.encoding != Encoding::Protobuf || resource.custom.is_none(),
        Form::Table(_) => has_table,
        Form::Metadata(_) => true,
    });
    accepted.ok_or_else(|| Status::not_acceptable(&reply::MEDIA))
}

/// Whether the path names an object. The name of a list or watch may also come from its field selector.
fn has_name(info: &Info) -> bool {
    !info.name.is_empty() && !info.takes_selectors
}

fn check_builtin(info: &Info, method: &Method, resource: &ServedResource) -> Result<()> {
    let is_watch_path = info.verb == "watch" && !info.takes_selectors;
    let is_object = has_name(info);
    let verbs = match resource.subresource(&info.subresource) {
        _ if info.verb == "proxy" || !info.rest.is_empty() => None,
        Some(subresource) if !is_watch_path => Some(subresource.verbs),
        _ if !info.subresource.is_empty() => None,
        _ if is_watch_path && !resource.verbs.has(Verb::Watch) => None,
        _ if is_object && !resource.verbs.has(Verb::Get) => None,
        _ => Some(resource.verbs),
    };
    let verbs = verbs.ok_or_else(Status::no_such_resource)?;
    let verb = match (method.as_str(), is_object) {
        ("GET", true) => Some(Verb::Get),
        ("GET", false) => Some(Verb::List),
        _ if is_watch_path || (resource.namespaced && info.namespace.is_empty()) => None,
        ("POST", _) if !is_object || !info.subresource.is_empty() => Some(Verb::Create),
        ("PUT", true) => Some(Verb::Update),
        ("PATCH", true) => Some(Verb::Patch),
        ("DELETE", true) => Some(Verb::Delete),
        ("DELETE", false) => Some(Verb::DeleteCollection),
        _ => None,
    };
    match verb {
        Some(verb) if verbs.has(verb) => Ok(()),
        _ => Err(Status::method_not_allowed()),
    }
}

fn check_media_types(info: &Info, parts: &Parts) -> Result<()> {
    if info.verb == "patch"
        && !media::lists_any(&joined(&parts.headers, CONTENT_TYPE), &PATCH_TYPES)
    {
        return Err(Status::generic(
            415,
            "",
            "",
            "",
            "",
            "415: Unsupported Media Type",
            0,
        ));
    }
    let streams: &[&str] = if matches!(info.verb, "list" | "watch") {
        &media::STREAMS
    } else {
        &[]
    };
    media::check_route(&joined(&parts.headers, ACCEPT), &reply::MEDIA, streams)
}

fn check_custom(info: &Info, resource: &ServedResource) -> Result<()> {
    let (group, plural) = (&*resource.group, &*resource.plural);
    let is_supported = match &*info.subresource {
        "" => !matches!(info.verb, "" | "proxy"),
        name if resource.subresource(name).is_some() => {
            matches!(info.verb, "get" | "update" | "patch")
        }
        _ => return Err(Status::not_found(group, plural, &info.name)),
    };
    if !is_supported {
        return Err(Status::method_not_supported(group, plural, info.verb));
    }
    if matches!(info.verb, "update" | "patch") && info.name.is_empty() {
        return Err(Status::bad_request("name must be provided"));
    }
    Ok(())
}

fn builtin_deprecation(resource: &ServedResource) -> Option<&'static str> {
    match (&*resource.group, &*resource.plural) {
        ("", "componentstatuses") => Some("v1 ComponentStatus is deprecated in v1.19+"),
        ("", "endpoints") => {
            Some("v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice")
        }
        _ => None,
    }
}

/// The CRD's own warning for a deprecated version, or one that recommends its newest version.
fn deprecation(resource: &ServedResource, custom: &Custom) -> Option<String> {
    if custom.declared["deprecated"] != true {
        return None;
    }
    if let Some(warning) = custom.declared["deprecationWarning"].as_str() {
        return (!warning.is_empty()).then(|| warning.to_owned());
    }
    let (group, kind) = (&resource.group, &resource.kind);
    let versions = custom.definition["spec"]["versions"]
        .as_array()
        .into_iter()
        .flatten();
    let newest = versions
        .filter(|version| version["served"] == true && version["deprecated"] != true)
        .filter_map(|version| version["name"].as_str())
        .filter(|name| compare_versions(name, &resource.version).is_gt())
        .max_by(|a, b| compare_versions(a, b));
    let advice = newest.map(|version| format!("; use {group}/{version} {kind}"));
    Some(format!(
        "{group}/{} {kind} is deprecated{}",
        resource.version,
        advice.unwrap_or_default()
    ))
}
