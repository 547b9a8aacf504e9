//! Validation of the resource requests, limits and claims of containers and pods.

use std::collections::{BTreeSet, HashSet};

use serde_json::Value;

use super::{Pod, annotations, before};
use crate::pod_resources::{self, Field, JsonPod, Options};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, map, text};
use crate::validate::bound::is_full;
use crate::validate::meta::invalid_each;
use crate::validate::shown::shown;
use crate::validate::{amounts, name};

/// Validates a resource name.
type Rule = fn(&str, &Path<'_>) -> Vec<Error>;

pub(super) fn of_container(
    pod: &Pod<'_>,
    resources: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    check(pod, resources, amounts::of_container, path, errors);
}

fn check(pod: &Pod<'_>, resources: &Value, rule: Rule, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (limits, requests) = (&resources["limits"], &resources["requests"]);
    let (limits_at, requests_at) = (path.child("limits"), path.child("requests"));
    for (resource, value) in map(limits) {
        if is_full(errors) {
            break;
        }
        let at = limits_at.key(resource);
        errors.extend(rule(resource, &at));
        amounts::resource_quantity(resource, value, &at, errors);
        pages(pod, resource, value, &at, errors);
    }
    for (resource, value) in map(requests) {
        if is_full(errors) {
            break;
        }
        let at = requests_at.key(resource);
        errors.extend(rule(resource, &at));
        amounts::resource_quantity(resource, value, &at, errors);
        let (limit, may_differ) = (&limits[resource], amounts::may_overcommit(resource));
        let (requested, max) = (amounts::amount(value), amounts::amount(limit));
        let problem = if !is_set(limit) {
            if !may_differ {
                let detail = "Limit must be set for non overcommitable resources";
                errors.push(Error::required(&limits_at, detail));
            }
            None
        } else if !may_differ && requested != max {
            Some("equal to")
        } else {
            (requested > max).then_some("less than or equal to")
        };
        errors.extend(problem.map(|problem| {
            let detail = format!("must be {problem} {resource} limit of {}", text(limit));
            Error::invalid(&requests_at, text(value), detail)
        }));
        pages(pod, resource, value, &at, errors);
    }
    let names = || map(limits).chain(map(requests)).map(|(name, _)| &**name);
    if names().any(amounts::is_huge) && !names().any(|name| matches!(name, "cpu" | "memory")) {
        errors.push(Error::forbidden(path, "HugePages require cpu or memory"));
    }
    devices(pod, &resources["claims"], &path.child("claims"), errors);
}

/// Requires a multiple of the huge page size.
fn pages(pod: &Pod<'_>, resource: &str, value: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let is_broken = |resource: &str, value: &Value| {
        amounts::is_huge(resource) && !amounts::is_divisible(resource, value)
    };
    if !is_broken(resource, value) {
        return;
    }
    let had = before::any_container(pod.old, |container| {
        let resources = &container["resources"];
        let mut all = map(&resources["limits"]).chain(map(&resources["requests"]));
        all.any(|(resource, value)| is_broken(resource, value))
    });
    if !had {
        let detail = format!(
            "{} is not positive integer multiple of {resource}",
            text(value)
        );
        errors.push(Error::invalid(path, text(value), detail));
    }
}

/// The maximum number of claims that the error about an unknown one lists.
const MAX_LISTED: usize = 100;

/// Validates a container's references to the pod's resource claims.
fn devices(pod: &Pod<'_>, claims: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut used = BTreeSet::<String>::new();
    for (at, claim) in items(claims).iter().enumerate() {
        if is_full(errors) {
            break;
        }
        let path = path.index(at);
        let (name, request) = (text(&claim["name"]), text(&claim["request"]));
        if name.is_empty() {
            errors.push(Error::required(&path, ""));
            continue;
        }
        let has = |key: &str| used.contains(key);
        if has(name) {
            errors.push(Error::duplicate(&path, name));
        } else {
            let mut key = name.to_owned();
            if !request.is_empty() {
                errors.extend(invalid_each(
                    name::label(request),
                    &path.child("request"),
                    request,
                ));
                key = format!("{name}/{request}");
            }
            if has(&key) {
                errors.push(Error::duplicate(&path, &*key));
            } else if request.is_empty() {
                // The whole claim overlaps with an earlier reference to one of its requests.
                let parts = used.range(format!("{name}/")..format!("{name}0"));
                let parts = parts.filter_map(|it| it.split_once('/'));
                let parts = parts.filter(|(of, _)| *of == name);
                errors.extend(parts.map(|_| Error::duplicate(&path, name)));
            }
            used.insert(key);
        }
        if !pod.claims.contains(name) {
            let mut unknown = Error::not_found(&path, name);
            let known: Vec<&str> = pod.claims.iter().copied().take(MAX_LISTED).collect();
            unknown.detail = "must be one of the names in pod.spec.resourceClaims".to_owned();
            unknown.detail += &match known.as_slice() {
                [] => " which is empty".to_owned(),
                known => format!(": {}", known.join(", ")),
            };
            errors.push(unknown);
        }
    }
}

/// Validates `resourceClaims`.
pub(super) fn claims(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut names = HashSet::new();
    for (at, claim) in items(&pod.spec["resourceClaims"]).iter().enumerate() {
        let path = path.index(at);
        if pod.meta.is_some_and(annotations::is_mirror) {
            let detail = "static pods do not support resource claims";
            errors.push(Error::forbidden(&Path::new(""), detail));
            continue;
        }
        let (name, at) = (text(&claim["name"]), path.child("name"));
        if name.is_empty() {
            errors.push(Error::required(&at, ""));
        } else if names.insert(name) {
            errors.extend(invalid_each(name::label(name), &at, name));
        } else {
            errors.push(Error::duplicate(&at, name));
        }
        let sources = ["resourceClaimName", "resourceClaimTemplateName"];
        let detail = match sources.map(|field| is_set(&claim[field])) {
            [true, true] => {
                "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified"
            }
            [false, false] => {
                "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`"
            }
            _ => "",
        };
        if !detail.is_empty() {
            errors.push(Error::invalid_shown(
                &path,
                shown("PodResourceClaim", claim),
                detail,
            ));
        }
        for field in sources {
            if let Some(of) = claim[field].as_str() {
                errors.extend(invalid_each(name::subdomain(of), &path.child(field), of));
            }
        }
    }
}

/// Validates `resizePolicy`.
pub(super) fn resizing(pod: &Pod<'_>, policies: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut names = HashSet::new();
    for (at, policy) in items(policies).iter().enumerate() {
        let (resource, restart) = (
            text(&policy["resourceName"]),
            text(&policy["restartPolicy"]),
        );
        if !names.insert(resource) {
            errors.push(Error::duplicate(&path.index(at), resource));
        }
        super::spec::one_of(&policy["resourceName"], &["cpu", "memory"], path, errors);
        let known = ["NotRequired", "RestartContainer"];
        super::spec::one_of(&policy["restartPolicy"], &known, path, errors);
        if pod.spec["restartPolicy"] == "Never" && restart != "NotRequired" {
            let detail = "must be 'NotRequired' when pod `restartPolicy` is 'Never'";
            errors.push(Error::invalid(path, restart, detail));
        }
    }
}

/// Validates pod-level resources, which must cover those of the containers.
pub(super) fn of_pod(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (own, path) = (&pod.spec["resources"], path.child("resources"));
    if !is_set(own) {
        return;
    }
    if pod.os() == Some("windows") {
        errors.push(Error::forbidden(&path, "may not be set for a windows pod"));
        return;
    }
    if is_set(&own["claims"]) {
        let detail = "claims may not be set for Resources at pod-level";
        errors.push(Error::forbidden(&path.child("claims"), detail));
    }
    check(pod, own, supported, &path, errors);
    for (field, only_pages) in [(Field::Requests, false), (Field::Limits, true)] {
        let sums = pod_resources::total(
            &JsonPod::from_spec(pod.spec),
            field,
            Options::CONTAINERS_ONLY,
        );
        let field = field.name();
        let at = path.child(field);
        for (resource, sum) in &sums {
            let value = &own[field][resource];
            let counts = is_set(value) && (!only_pages || amounts::is_huge(resource));
            if counts && *sum > amounts::amount(value) {
                let detail = format!(
                    "must be greater than or equal to aggregate container {field} of {sum}"
                );
                errors.push(Error::invalid(&at.key(resource), text(value), detail));
            }
        }
    }
    let path = path.child("containers");
    for (at, container) in items(&pod.spec["containers"]).iter().enumerate() {
        let path = path.index(at);
        for (resource, value) in map(&container["resources"]["limits"]) {
            let max = &own["limits"][resource];
            if is_set(max) && amounts::amount(value) > amounts::amount(max) {
                let detail = format!("must be less than or equal to pod limits of {}", text(max));
                let path = path.key(resource);
                errors.push(Error::invalid(&path.child("limits"), text(value), detail));
            }
        }
    }
}

/// Checks that a resource is supported at pod level.
fn supported(resource: &str, path: &Path<'_>) -> Vec<Error> {
    let mut problems = amounts::resource(resource, path);
    if problems.is_empty() && !pod_resources::is_pod_level_resource(resource) {
        let known = ["cpu", "hugepages-", "memory"];
        problems.push(Error::not_supported(path, resource, known));
    }
    problems
}
