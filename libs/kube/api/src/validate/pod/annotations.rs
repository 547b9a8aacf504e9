//! Validation of well-known pod annotations, some of which predate the fields that replaced them.

use serde_json::Value;

use super::{containers, toleration};
use crate::status::field::{Error, Path};
use crate::status::text::quote;
use crate::unstructured::{is_set, map, text};
use crate::validate::volume::path::descending;

/// Marks the mirror pod of a static pod.
pub(super) const MIRROR: &str = "kubernetes.io/config.mirror";
const COST: &str = "controller.kubernetes.io/pod-deletion-cost";
const TOLERATIONS: &str = "scheduler.alpha.kubernetes.io/tolerations";
const SECCOMP: &str = "seccomp.security.alpha.kubernetes.io/pod";
const SECCOMP_OF: &str = "container.seccomp.security.alpha.kubernetes.io/";
/// Profiles of AppArmor by container.
pub(super) const APPARMOR_OF: &str = "container.apparmor.security.beta.kubernetes.io/";

pub(super) fn is_mirror(meta: &Value) -> bool {
    is_set(&meta["annotations"][MIRROR])
}

/// Validates the annotations of a pod or template.
pub(super) fn check(
    annotations: &Value,
    spec: &Value,
    old: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    if let Some(value) = annotations[MIRROR].as_str()
        && text(&spec["nodeName"]).is_empty()
    {
        let detail = "must set spec.nodeName if mirror pod annotation is set";
        errors.push(Error::invalid(&path.key(MIRROR), value, detail));
    }
    let given = text(&annotations[TOLERATIONS]);
    if !given.is_empty() {
        match serde_json::from_str::<Value>(given) {
            Ok(list) => toleration::all(&list, &old["spec"], &path.child(TOLERATIONS), errors),
            Err(error) => errors.push(Error::invalid(path, TOLERATIONS, error.to_string())),
        }
    }
    let (cost, before) = (&annotations[COST], &old["metadata"]["annotations"][COST]);
    if is_set(cost) && !is_cost(text(cost)) && (!is_set(before) || is_cost(text(before))) {
        let detail = "must be a 32bit integer";
        errors.push(Error::invalid(&path.key(COST), text(cost), detail));
    }
    if is_set(&annotations[SECCOMP]) {
        seccomp(text(&annotations[SECCOMP]), &path.child(SECCOMP), errors);
    }
    for (key, value) in map(annotations) {
        if key.starts_with(SECCOMP_OF) {
            seccomp(text(value), &path.child(key), errors);
        }
    }
    for (key, value) in map(annotations) {
        if let Some(container) = key.strip_prefix(APPARMOR_OF) {
            apparmor(container, text(value), spec, &path.key(key), errors);
        }
    }
}

/// Whether a deletion cost is an integer without a plus sign or leading zeros.
fn is_cost(value: &str) -> bool {
    let has_valid_start = value == "0" || value.starts_with(|c| matches!(c, '-' | '1'..='9'));
    has_valid_start && value.parse::<i32>().is_ok()
}

fn seccomp(profile: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    if matches!(profile, "runtime/default" | "docker/default" | "unconfined") {
        return;
    }
    match profile.strip_prefix("localhost/") {
        Some(file) => descending(file, path, errors),
        None => errors.push(Error::invalid(
            path,
            profile,
            "must be a valid seccomp profile",
        )),
    }
}

fn apparmor(
    container: &str,
    profile: &str,
    spec: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let mut is_present = false;
    containers(spec, path, |one, _| {
        is_present |= text(&one["name"]) == container
    });
    if !is_present {
        errors.push(Error::invalid(path, container, "container not found"));
    }
    if !matches!(profile, "" | "runtime/default" | "unconfined")
        && !profile.starts_with("localhost/")
    {
        let detail = format!("invalid AppArmor profile name: {}", quote(profile));
        errors.push(Error::invalid(path, profile, detail));
    }
}

/// Whether any annotation names a seccomp or an AppArmor profile. Few pods have one.
pub(super) fn has_profiles(annotations: &Value) -> bool {
    let prefixes = [SECCOMP, SECCOMP_OF, APPARMOR_OF];
    map(annotations).any(|(key, _)| prefixes.iter().any(|it| key.starts_with(it)))
}

/// Checks that a profile's field and annotation agree.
pub(super) fn match_fields(meta: &Value, spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let annotations = &meta["annotations"];
    if !has_profiles(annotations) {
        return;
    }
    let field = |of: &Value, name: &str| of["securityContext"][name].clone();
    let at = path.child("securityContext");
    let whole = &spec["securityContext"]["seccompProfile"];
    same(
        "seccomp",
        &annotations[SECCOMP],
        whole,
        &at.child("seccompProfile"),
        errors,
    );
    containers(spec, path, |container, path| {
        let annotation = &annotations[format!("{SECCOMP_OF}{}", text(&container["name"]))];
        let at = path.child("securityContext.seccompProfile");
        same(
            "seccomp",
            annotation,
            &field(container, "seccompProfile"),
            &at,
            errors,
        );
    });
    if spec["os"]["name"] == "windows" {
        return;
    }
    let whole = &spec["securityContext"]["appArmorProfile"];
    containers(spec, path, |container, path| {
        let annotation = &annotations[format!("{APPARMOR_OF}{}", text(&container["name"]))];
        let own = field(container, "appArmorProfile");
        let profile = if is_set(&own) { &own } else { whole };
        let at = path.child("securityContext.appArmorProfile");
        same("apparmor", annotation, profile, &at, errors);
    });
}

fn same(of: &str, annotation: &Value, profile: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let Some(annotation) = annotation.as_str().filter(|_| is_set(profile)) else {
        return;
    };
    let file = annotation.strip_prefix("localhost/");
    let is_same = match text(&profile["type"]) {
        "Unconfined" => annotation == "unconfined",
        "RuntimeDefault" => {
            annotation == "runtime/default" || of == "seccomp" && annotation == "docker/default"
        }
        "Localhost" => file.is_some(),
        _ => true,
    };
    if !is_same {
        let detail = format!("{of} type in annotation and field must match");
        errors.push(Error::forbidden(&path.child("type"), detail));
    } else if profile["type"] == "Localhost" && file != profile["localhostProfile"].as_str() {
        let detail = format!("{of} profile in annotation and field must match");
        errors.push(Error::forbidden(&path.child("localhostProfile"), detail));
    }
}

/// Validates an update of a pod's annotations.
pub(super) fn changed(new: &Value, old: &Value, errors: &mut Vec<Error>) {
    let path = Path::new("metadata.annotations");
    let [now, before] = [new, old].map(|pod| &pod["metadata"]["annotations"]);
    only_some(now, before, &path, errors);
    check(now, &new["spec"], old, &path, errors);
}

pub(super) fn only_some(new: &Value, old: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let kinds = |key: &str| match key {
        MIRROR => Some("mirror pod annotation"),
        _ if key.starts_with(APPARMOR_OF) => Some("AppArmor annotations"),
        _ => None,
    };
    for (key, value) in map(old) {
        if new[key] != *value {
            let kind = kinds(key).into_iter();
            errors.extend(kind.map(|kind| {
                Error::forbidden(&path.key(key), format!("may not remove or update {kind}"))
            }));
        }
    }
    for (key, _) in map(new) {
        if !is_set(&old[key]) {
            let kind = kinds(key).into_iter();
            errors.extend(
                kind.map(|kind| Error::forbidden(&path.key(key), format!("may not add {kind}"))),
            );
        }
    }
}
