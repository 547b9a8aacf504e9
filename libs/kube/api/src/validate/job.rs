//! Job validation.

use serde_json::Value;

use super::job_policy;
use super::meta::{immutable, invalid_each, not_negative, selector};
use super::name;
use super::pod;
use super::shown::shown;
use crate::selector::LabelSelector;
use crate::status::field::{Error, Path};
use crate::status::text::quote;
use crate::unstructured::{int, items, text};

const SPEC: Path<'static> = Path::new("spec");
/// The maximum parallelism of an indexed Job.
const PARALLELISM_MAX: i64 = 100_000;
/// The limit on parallelism and failed indexes with more than `PARALLELISM_MAX` completions.
const LARGE_JOB_PARALLELISM_MAX: i64 = 10_000;

pub(super) fn check(job: &Value) -> Vec<Error> {
    let mut errors = generated(job);
    errors.extend(with_selector(&job["spec"], &Value::Null));
    hostnames(job, &mut errors);
    errors
}

pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let (spec, before) = (&new["spec"], &old["spec"]);
    let mut errors = with_selector(spec, before);
    let path = SPEC.child("completions");
    let completions = &spec["completions"];
    if spec["completionMode"] != "Indexed" {
        immutable(completions, &before["completions"], &path, &mut errors);
    } else if *completions != before["completions"]
        && !completions.is_null()
        && *completions != spec["parallelism"]
    {
        let detail = "can only be modified in tandem with spec.parallelism";
        errors.push(Error::invalid(&path, completions.clone(), detail));
    }
    let frozen = |field: &str, errors: &mut Vec<Error>| {
        let of = match field {
            "selector" => "LabelSelector",
            "podFailurePolicy" => "PodFailurePolicy",
            "successPolicy" => "SuccessPolicy",
            _ => "",
        };
        immutable_struct(of, &spec[field], &before[field], &SPEC.child(field), errors);
    };
    frozen("selector", &mut errors);
    template_update(new, old, &mut errors);
    for field in [
        "completionMode",
        "podFailurePolicy",
        "backoffLimitPerIndex",
        "managedBy",
        "successPolicy",
    ] {
        frozen(field, &mut errors);
    }
    hostnames(new, &mut errors);
    errors
}

/// The template is immutable, except for scheduling directives and resources while the Job is suspended and has no
/// pods.
fn template_update(new: &Value, old: &Value, errors: &mut Vec<Error>) {
    let template = &new["spec"]["template"];
    let mut before = old["spec"]["template"].clone();
    let was_suspended = old["spec"]["suspend"] == true;
    let conditions = items(&old["status"]["conditions"]);
    let has_stopped = conditions
        .iter()
        .any(|one| one["type"] == "Suspended" && one["status"] == "True");
    let is_open = was_suspended
        && (old["status"]["startTime"].is_null() || has_stopped)
        && int(&old["status"]["active"]) == 0;
    let path = SPEC.child("template");
    if !is_open {
        immutable_struct("PodTemplateSpec", template, &before, &path, errors);
        return;
    }
    let keep = |to: &mut Value, from: &Value, field: &str| match from.get(field) {
        Some(value) => to[field] = value.clone(),
        None => {
            if let Some(to) = to.as_object_mut() {
                to.remove(field);
            }
        }
    };
    for field in ["nodeSelector", "tolerations", "schedulingGates"] {
        keep(&mut before["spec"], &template["spec"], field);
    }
    for field in ["annotations", "labels"] {
        keep(&mut before["metadata"], &template["metadata"], field);
    }
    affinity(&mut before["spec"], &template["spec"]["affinity"]);
    for list in ["containers", "initContainers"] {
        let now = items(&template["spec"][list]);
        let containers = before["spec"].get_mut(list).and_then(Value::as_array_mut);
        for (container, now) in containers.into_iter().flatten().zip(now) {
            if container["name"] == now["name"] {
                keep(container, now, "resources");
            }
        }
    }
    let path = path.child("spec");
    immutable_struct("PodSpec", &template["spec"], &before["spec"], &path, errors);
}

/// Rejects a change to an immutable struct.
fn immutable_struct(of: &str, new: &Value, old: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if new != old {
        errors.push(Error::invalid_shown(
            path,
            shown(of, new),
            "field is immutable",
        ));
    }
}

/// Of the affinity, only `nodeAffinity` is mutable.
fn affinity(before: &mut Value, now: &Value) {
    let Some(spec) = before.as_object_mut() else {
        return;
    };
    let mut affinity = spec.remove("affinity").unwrap_or(Value::Null);
    match (now["nodeAffinity"].as_object(), affinity.as_object_mut()) {
        (Some(node), Some(of)) => {
            of.insert("nodeAffinity".to_owned(), node.clone().into());
        }
        (Some(node), None) => affinity = serde_json::json!({"nodeAffinity": node}),
        (None, Some(of)) => {
            of.remove("nodeAffinity");
        }
        (None, None) => {}
    }
    let is_empty = affinity.as_object().is_none_or(serde_json::Map::is_empty);
    if now.is_object() && affinity.is_null() {
        affinity = serde_json::json!({});
    }
    if now.is_object() || !is_empty {
        spec.insert("affinity".to_owned(), affinity);
    }
}

/// The names of an indexed job's pods have the index in them.
fn hostnames(job: &Value, errors: &mut Vec<Error>) {
    let completions = int(&job["spec"]["completions"]);
    if job["spec"]["completionMode"] != "Indexed" || completions <= 0 {
        return;
    }
    let own = text(&job["metadata"]["name"]);
    let longest = format!("{own}-{}", completions - 1);
    if !name::label(&longest).is_empty() {
        let detail = format!("will not able to create pod with invalid DNS label: {longest}");
        errors.push(Error::invalid(&Path::new("metadata.name"), own, detail));
    }
}

/// Validates the generated selector and its labels.
fn generated(job: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let spec = &job["spec"];
    if spec["manualSelector"] == true || spec["selector"].is_null() {
        return errors;
    }
    let (own, uid) = (
        text(&job["metadata"]["name"]),
        text(&job["metadata"]["uid"]),
    );
    if uid.is_empty() {
        errors.push(Error::required(&Path::new("metadata.uid"), ""));
    }
    let expected = [
        ("controller-uid", uid),
        ("job-name", own),
        ("batch.kubernetes.io/controller-uid", uid),
        ("batch.kubernetes.io/job-name", own),
    ];
    let labels = &spec["template"]["metadata"]["labels"];
    let path = SPEC.child("template.metadata.labels");
    for (key, value) in expected {
        let detail = format!("must be '{value}'");
        match labels.get(key) {
            None => errors.push(Error::required(&path.key(key), detail)),
            Some(found) if found != value => {
                errors.push(Error::invalid(&path.key(key), labels.clone(), detail));
            }
            Some(_) => {}
        }
    }
    let of = |key: &str| {
        expected
            .iter()
            .find(|(own, _)| *own == key)
            .map(|(_, it)| *it)
    };
    if LabelSelector::from_object(&spec["selector"]).is_ok_and(|selector| !selector.matches(of)) {
        let detail = "`selector` not auto-generated";
        let path = SPEC.child("selector");
        errors.push(Error::invalid_shown(
            &path,
            shown("LabelSelector", &spec["selector"]),
            detail,
        ));
    }
    errors
}

fn with_selector(spec: &Value, old: &Value) -> Vec<Error> {
    let mut errors = of_spec(spec, old, &SPEC);
    let (own, path) = (&spec["selector"], SPEC.child("selector"));
    if own.is_null() {
        errors.push(Error::required(&path, ""));
    } else {
        errors.extend(selector(own, &path));
    }
    let labels = &spec["template"]["metadata"]["labels"];
    let of = |key: &str| labels[key].as_str();
    if LabelSelector::from_object(own).is_ok_and(|selector| !selector.matches(of)) {
        let detail = "`selector` does not match template `labels`";
        let path = SPEC.child("template.metadata.labels");
        errors.push(Error::invalid(&path, labels.clone(), detail));
    }
    errors
}

/// Validates the spec of a Job or job template.
pub(super) fn of_spec(spec: &Value, old: &Value, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    for field in [
        "parallelism",
        "completions",
        "activeDeadlineSeconds",
        "backoffLimit",
        "ttlSecondsAfterFinished",
        "backoffLimitPerIndex",
        "maxFailedIndexes",
    ] {
        not_negative(&spec[field], &path.child(field), &mut errors);
    }
    let has = |field: &str| !spec[field].is_null();
    if has("maxFailedIndexes") && !has("backoffLimitPerIndex") {
        let at = path.child("backoffLimitPerIndex");
        errors.push(Error::required(&at, "when maxFailedIndexes is specified"));
    }
    if let Some(manager) = spec["managedBy"].as_str() {
        let at = path.child("managedBy");
        domain_path(manager, &at, &mut errors);
        if manager.len() > 63 {
            errors.push(Error::too_long(&at, 63));
        }
    }
    let modes = ["NonIndexed", "Indexed"];
    if let Some(mode) = spec["completionMode"].as_str() {
        if !modes.contains(&mode) {
            let at = path.child("completionMode");
            errors.push(Error::not_supported(&at, mode, modes));
        }
        if mode == "Indexed" {
            indexed(spec, path, &mut errors);
        }
    }
    let is_indexed = spec["completionMode"] == "Indexed";
    if !has("completionMode") || spec["completionMode"] == "NonIndexed" {
        for field in ["backoffLimitPerIndex", "maxFailedIndexes"] {
            if has(field) {
                let detail = "requires indexed completion mode";
                let value = spec[field].clone();
                errors.push(Error::invalid(&path.child(field), value, detail));
            }
        }
    }
    if has("podFailurePolicy") {
        job_policy::failure(spec, &path.child("podFailurePolicy"), &mut errors);
    }
    if has("successPolicy") {
        let at = path.child("successPolicy");
        if is_indexed {
            job_policy::success(spec, &at, &mut errors);
        } else {
            let policy = shown("SuccessPolicy", &spec["successPolicy"]);
            let detail = "requires indexed completion mode";
            errors.push(Error::invalid_shown(&at, policy, detail));
        }
    }
    if let Some(policy) = spec["podReplacementPolicy"].as_str() {
        let known: &[&str] = if has("podFailurePolicy") {
            &["Failed"]
        } else {
            &["Failed", "TerminatingOrFailed"]
        };
        if !known.contains(&policy) {
            let at = path.child("podReplacementPolicy");
            errors.push(Error::not_supported(&at, policy, known.iter().copied()));
        }
    }
    errors.extend(pod::template(
        &spec["template"],
        &old["template"],
        &path.child("template"),
    ));
    let at = path.child("template.spec.restartPolicy");
    match text(&spec["template"]["spec"]["restartPolicy"]) {
        "" | "Always" => {
            let detail = "valid values: \"OnFailure\", \"Never\"";
            errors.push(Error::required(&at, detail));
        }
        "Never" => {}
        policy @ "OnFailure" if has("podFailurePolicy") => {
            let only = quote("Never");
            let detail = format!("only {only} is supported when podFailurePolicy is specified");
            errors.push(Error::invalid(&at, policy, detail));
        }
        "OnFailure" => {}
        other => errors.push(Error::not_supported(&at, other, ["OnFailure", "Never"])),
    }
    errors
}

/// Validates the fields of an indexed Job.
fn indexed(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let [completions, parallelism, failed] =
        ["completions", "parallelism", "maxFailedIndexes"].map(|field| spec[field].as_i64());
    let invalid = |field: &str, detail: String| {
        Error::invalid(&path.child(field), spec[field].clone(), detail)
    };
    if completions.is_none() {
        let at = path.child("completions");
        errors.push(Error::required(&at, "when completion mode is Indexed"));
    }
    if parallelism.is_some_and(|it| it > PARALLELISM_MAX) {
        let detail = format!(
            "must be less than or equal to {PARALLELISM_MAX} when completion mode is Indexed"
        );
        errors.push(invalid("parallelism", detail));
    }
    if let (Some(completions), Some(failed)) = (completions, failed)
        && failed > completions
    {
        let detail = "must be less than or equal to completions".to_owned();
        errors.push(invalid("maxFailedIndexes", detail));
    }
    if failed.is_some_and(|it| it > PARALLELISM_MAX) {
        let detail = format!("must be less than or equal to {PARALLELISM_MAX}");
        errors.push(invalid("maxFailedIndexes", detail));
    }
    if completions.is_none_or(|it| it <= PARALLELISM_MAX) || spec["backoffLimitPerIndex"].is_null()
    {
        return;
    }
    if failed.is_none() {
        let detail = format!("must be specified when completions is above {PARALLELISM_MAX}");
        errors.push(Error::required(&path.child("maxFailedIndexes"), detail));
    }
    for (field, value) in [("parallelism", parallelism), ("maxFailedIndexes", failed)] {
        if value.is_some_and(|it| it > LARGE_JOB_PARALLELISM_MAX) {
            let detail = format!(
                "must be less than or equal to {LARGE_JOB_PARALLELISM_MAX} when completions are above {PARALLELISM_MAX} and used with backoff limit per index"
            );
            errors.push(invalid(field, detail));
        }
    }
}

/// Validates a domain-prefixed path, such as `acme.io/foo`.
pub(super) fn domain_path(value: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    if value.is_empty() {
        errors.push(Error::required(path, ""));
        return;
    }
    let Some((host, rest)) = value
        .split_once('/')
        .filter(|(host, rest)| !host.is_empty() && !rest.is_empty())
    else {
        let detail = "must be a domain-prefixed path (such as \"acme.io/foo\")";
        errors.push(Error::invalid(path, value, detail));
        return;
    };
    errors.extend(invalid_each(name::subdomain(host), path, host));
    let is_valid = |it: u8| it.is_ascii_alphanumeric() || b"/-._~%!$&'()*+,;=:".contains(&it);
    if !rest.bytes().all(is_valid) {
        let detail = name::form("Invalid path", "[A-Za-z0-9/\\-._~%!$&'()*+,;=:]+", &[]);
        errors.push(Error::invalid(path, rest, detail));
    }
}

#[cfg(test)]
mod tests;
