//! FlowSchema validation.

use serde_json::{Value, json};

use crate::status::field::Error;
use crate::unstructured::{is_true, text};
use crate::validate::field::Field;
use crate::validate::name;
use crate::validate::shown::shown;

const PRECEDENCE_MAX: i64 = 10_000;
const VERBS: [&str; 9] = [
    "create",
    "delete",
    "deletecollection",
    "get",
    "list",
    "patch",
    "proxy",
    "update",
    "watch",
];
/// The kinds of subjects, each with the field that describes it.
const SUBJECTS: [(&str, &str); 3] = [
    ("ServiceAccount", "serviceAccount"),
    ("User", "user"),
    ("Group", "group"),
];

pub(in crate::validate) fn check(schema: &Field<'_>) {
    let (spec, name) = (schema.get("spec"), text(&schema.value["metadata"]["name"]));
    let precedence = spec.get("matchingPrecedence");
    match precedence.int() {
        ..=0 => precedence.invalid_int("must be a positive value"),
        1 if name != "exempt" => {
            precedence.invalid("only the schema named 'exempt' may have matchingPrecedence 1");
        }
        1..=PRECEDENCE_MAX => {}
        _ => precedence.invalid(format!("must not be greater than {PRECEDENCE_MAX}")),
    }
    distinguisher(&spec.get("distinguisherMethod"));
    let level = spec.get("priorityLevelConfiguration.name");
    if level.require("must reference a priority level") {
        level.format(name::subdomain);
    }
    spec.get("rules").each(rule);
    if mandatory(name).is_some_and(|fixed| fixed != *spec.value) {
        let detail = format!("spec of '{name}' must equal the fixed value");
        spec.invalid_struct("FlowSchemaSpec", detail);
    }
    super::status(schema);
}

fn distinguisher(method: &Field<'_>) {
    let (kind, known) = (method.get("type"), ["ByNamespace", "ByUser"]);
    if method.is_set() && !known.contains(&kind.text()) {
        let mut error = Error::not_supported(&kind.path, Value::Null, known);
        error.shown = Some(shown("FlowDistinguisherMethod", method.value));
        method.report([error]);
    }
}

fn rule(rule: &Field<'_>) {
    let subjects = rule.get("subjects");
    subjects.require("subjects must contain at least one value");
    subjects.each(subject);
    let (resources, urls) = (rule.get("resourceRules"), rule.get("nonResourceRules"));
    if resources.is_empty() && urls.is_empty() {
        rule.missing("at least one of resourceRules and nonResourceRules has to be non-empty");
    }
    resources.each(resource_rule);
    urls.each(|rule| {
        verbs(&rule.get("verbs"));
        let urls = rule.get("nonResourceURLs");
        urls.require("nonResourceURLs must contain at least one value");
        if !has_wildcard(&urls, "non-resource URLs") {
            urls.each(|url| url.format(|url| Vec::from_iter(url_fault(url).map(str::to_owned))));
        }
    });
}

fn subject(subject: &Field<'_>) {
    let kind = subject.get("kind");
    let Some((own, member)) = SUBJECTS.into_iter().find(|(own, _)| *own == kind.text()) else {
        kind.one_of(&["Group", "ServiceAccount", "User"]);
        return;
    };
    let details = subject.get(member);
    if details.require(&format!(
        "{member} is required when subject kind is '{own}'"
    )) {
        let name = details.get("name");
        name.require("");
        if own == "ServiceAccount" {
            if name.text() != "*" {
                name.optional_format(name::subdomain);
            }
            let namespace = details.get("namespace");
            if namespace.require("must specify namespace for service account") {
                namespace.format(name::label);
            }
        }
    }
    for (other, member) in SUBJECTS.into_iter().filter(|(other, _)| *other != own) {
        let detail = format!("{member} is forbidden when subject kind is not '{other}'");
        subject.get(member).forbid(&detail);
    }
}

fn resource_rule(rule: &Field<'_>) {
    verbs(&rule.get("verbs"));
    for (name, noun) in [("apiGroups", "api group"), ("resources", "resource")] {
        rule.get(name)
            .require(&format!("resource rules must supply at least one {noun}"));
        has_wildcard(&rule.get(name), &format!("{noun}s"));
    }
    let namespaces = rule.get("namespaces");
    if !is_true(&rule.value["clusterScope"]) {
        let detail =
            "resource rules that are not cluster scoped must supply at least one namespace";
        namespaces.require(detail);
    }
    if !has_wildcard(&namespaces, "namespaces") {
        namespaces.each(|namespace| {
            for reason in name::label(namespace.text()) {
                let rule = "each member of this list must be '*' or a DNS-1123 label";
                namespace.invalid(format!("{rule}; {reason}"));
            }
        });
    }
}

fn verbs(verbs: &Field<'_>) {
    verbs.require("verbs must contain at least one value");
    let are_known = verbs.items().iter().all(|verb| VERBS.contains(&text(verb)));
    if !has_wildcard(verbs, "verbs") && !are_known {
        verbs.report([Error::not_supported(
            &verbs.path,
            verbs.value.clone(),
            VERBS,
        )]);
    }
}

/// Returns whether a list has `*`, which must be its only item.
fn has_wildcard(list: &Field<'_>, plural: &str) -> bool {
    let found = list.contains("*");
    if found && list.items().len() > 1 {
        list.invalid(format!(
            "if '*' is present, must not specify other {plural}"
        ));
    }
    found
}

fn url_fault(url: &str) -> Option<&'static str> {
    let faults = [
        (url.is_empty(), "must not be empty"),
        (!url.starts_with('/'), "must start with slash"),
        (url.contains(' '), "must not contain white-space"),
        (url.contains("//"), "must not contain double slash"),
        (
            url.strip_suffix("/*").unwrap_or(url).contains('*'),
            "wildcard can only do suffix matching",
        ),
    ];
    faults
        .into_iter()
        .find_map(|(is_faulty, reason)| is_faulty.then_some(reason))
}

/// Returns the fixed spec of a FlowSchema that every cluster has.
fn mandatory(name: &str) -> Option<Value> {
    let (precedence, groups): (_, &[&str]) = match name {
        "exempt" => (1, &["system:masters"]),
        "catch-all" => (
            PRECEDENCE_MAX,
            &["system:unauthenticated", "system:authenticated"],
        ),
        _ => return None,
    };
    let subjects = groups
        .iter()
        .map(|name| json!({"kind": "Group", "group": {"name": name}}));
    let all = ["*"];
    let mut spec = json!({
        "priorityLevelConfiguration": {"name": name},
        "matchingPrecedence": precedence,
        "rules": [{
            "subjects": Value::from_iter(subjects),
            "resourceRules": [{"verbs": all, "apiGroups": all, "resources": all, "namespaces": all, "clusterScope": true}],
            "nonResourceRules": [{"verbs": all, "nonResourceURLs": all}],
        }],
    });
    if name == "catch-all" {
        spec["distinguisherMethod"] = json!({"type": "ByUser"});
    }
    Some(spec)
}
