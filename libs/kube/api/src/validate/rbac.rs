//! RBAC validation: Role, ClusterRole and their bindings.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::field::collect;
use super::meta::{invalid_each, selector};
use super::name;
use crate::selector::LabelSelector;
use crate::status::field::{Error, Path};
use crate::unstructured::{items, text};

const GROUP: &str = "rbac.authorization.k8s.io";

pub(super) fn role(object: &Value, namespaced: bool) -> Vec<Error> {
    let mut errors = Vec::new();
    let path = Path::new("rules");
    for (at, one) in items(&object["rules"]).iter().enumerate() {
        rule(one, namespaced, &path.index(at), &mut errors);
    }
    let aggregation = &object["aggregationRule"];
    if namespaced || aggregation.is_null() {
        return errors;
    }
    let path = Path::new("aggregationRule.clusterRoleSelectors");
    let selectors = items(&aggregation["clusterRoleSelectors"]);
    if selectors.is_empty() {
        let detail = "at least one clusterRoleSelector required if aggregationRule is non-nil";
        errors.push(Error::required(&path, detail));
    }
    for (at, one) in selectors.iter().enumerate() {
        let path = path.index(at);
        errors.extend(selector(one, &path));
        if LabelSelector::from_object(one).is_err() {
            let detail = "invalid label selector.";
            errors.push(Error::invalid(&path, Value::Null, detail));
        }
    }
    errors
}

fn rule(rule: &Value, namespaced: bool, path: &Path<'_>, errors: &mut Vec<Error>) {
    let is_empty = |field: &str| items(&rule[field]).is_empty();
    if is_empty("verbs") {
        let detail = "verbs must contain at least one value";
        errors.push(Error::required(&path.child("verbs"), detail));
    }
    if !is_empty("nonResourceURLs") {
        let at = path.child("nonResourceURLs");
        let mut reject = |detail: &str| {
            errors.push(Error::invalid(&at, rule["nonResourceURLs"].clone(), detail))
        };
        if namespaced {
            reject("namespaced rules cannot apply to non-resource URLs");
        }
        if !["apiGroups", "resources", "resourceNames"]
            .into_iter()
            .all(is_empty)
        {
            reject("rules cannot apply to both regular resources and non-resource URLs");
        }
        return;
    }
    if is_empty("apiGroups") {
        let detail = "resource rules must supply at least one api group";
        errors.push(Error::required(&path.child("apiGroups"), detail));
    }
    if is_empty("resources") {
        let detail = "resource rules must supply at least one resource";
        errors.push(Error::required(&path.child("resources"), detail));
    }
}

pub(super) fn binding(object: &Value, namespaced: bool) -> Vec<Error> {
    let mut errors = Vec::new();
    let (role, path) = (&object["roleRef"], Path::new("roleRef"));
    if role["apiGroup"] != GROUP {
        let at = path.child("apiGroup");
        errors.push(Error::not_supported(&at, text(&role["apiGroup"]), [GROUP]));
    }
    let kinds: &[&str] = if namespaced {
        &["Role", "ClusterRole"]
    } else {
        &["ClusterRole"]
    };
    let kind = text(&role["kind"]);
    if !kinds.contains(&kind) {
        let kinds = kinds.iter().copied();
        errors.push(Error::not_supported(&path.child("kind"), kind, kinds));
    }
    let (own, at) = (text(&role["name"]), path.child("name"));
    if own.is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        errors.extend(invalid_each(name::path_segment(own, false), &at, own));
    }
    let path = Path::new("subjects");
    for (at, one) in items(&object["subjects"]).iter().enumerate() {
        subject(one, namespaced, &path.index(at), &mut errors);
    }
    errors
}

fn subject(subject: &Value, namespaced: bool, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (own, group) = (text(&subject["name"]), text(&subject["apiGroup"]));
    let (name_at, group_at) = (path.child("name"), path.child("apiGroup"));
    if own.is_empty() {
        errors.push(Error::required(&name_at, ""));
    }
    match text(&subject["kind"]) {
        "ServiceAccount" => {
            if !own.is_empty() {
                errors.extend(invalid_each(
                    name::is_subdomain_name(own, false),
                    &name_at,
                    own,
                ));
            }
            if !group.is_empty() {
                errors.push(Error::not_supported(&group_at, group, [""]));
            }
            if !namespaced && text(&subject["namespace"]).is_empty() {
                errors.push(Error::required(&path.child("namespace"), ""));
            }
        }
        "User" | "Group" if group != GROUP => {
            errors.push(Error::not_supported(&group_at, group, [GROUP]));
        }
        "User" | "Group" => {}
        other => {
            let kinds = ["ServiceAccount", "User", "Group"];
            errors.push(Error::not_supported(&path.child("kind"), other, kinds));
        }
    }
}

pub(super) fn binding_update(new: &Value, old: &Value, namespaced: bool) -> Vec<Error> {
    let mut errors = binding(new, namespaced);
    errors.extend(collect(new, old, |binding| {
        binding.get("roleRef").immutable("RoleRef")
    }));
    errors
}
