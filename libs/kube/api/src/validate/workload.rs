//! Deployment, ReplicaSet and DaemonSet validation.

use serde_json::Value;

use super::meta::{
    has_invalid_label_value, lenient_selector, not_negative, selector as check_selector,
};
use super::numbers::{at_most_100_percent, count_or_percent, is_zero};
use super::shown::shown;
use super::template;
use crate::selector::LabelSelector;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, items, map, text};

const SPEC: Path<'static> = Path::new("spec");

fn numbers(spec: &Value, fields: &[&str], errors: &mut Vec<Error>) {
    for field in fields {
        not_negative(&spec[*field], &SPEC.child(field), errors);
    }
}

/// Requires a valid, non-empty selector.
fn selector(spec: &Value, owner: &str, errors: &mut Vec<Error>) {
    let path = SPEC.child("selector");
    let selector = &spec["selector"];
    if selector.is_null() {
        errors.push(Error::required(&path, ""));
        return;
    }
    errors.extend(check_selector(selector, &path));
    not_empty(selector, owner, errors);
}

fn not_empty(selector: &Value, owner: &str, errors: &mut Vec<Error>) {
    let has_none = map(&selector["matchLabels"]).next().is_none()
        && items(&selector["matchExpressions"]).is_empty();
    if is_set(selector) && has_none {
        let detail = format!("empty selector is invalid for {owner}");
        errors.push(Error::invalid(
            &SPEC.child("selector"),
            selector.clone(),
            detail,
        ));
    }
}

/// Validates the template, unless the selector is invalid.
fn template_of(spec: &Value, old: &Value, errors: &mut Vec<Error>) {
    let (selector, path) = (&spec["selector"], SPEC.child("template"));
    match LabelSelector::from_object(selector) {
        Ok(found) => {
            if !found.is_empty() {
                template::selected(&spec["template"], &found, &path, errors);
            }
            template::long_running(
                &spec["template"],
                &old["template"],
                "ReplicaSet",
                &path,
                errors,
            );
        }
        Err(_) => {
            let shown = shown("LabelSelector", selector);
            errors.push(Error::invalid_shown(
                &SPEC.child("selector"),
                shown,
                "invalid label selector",
            ));
        }
    }
}

pub(super) fn deployment(spec: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    numbers(spec, &["replicas"], &mut errors);
    selector(spec, "deployment", &mut errors);
    template_of(spec, old, &mut errors);
    let path = SPEC.child("strategy");
    let (strategy, rolling) = (&spec["strategy"], &spec["strategy"]["rollingUpdate"]);
    let at = path.child("rollingUpdate");
    match text(&strategy["type"]) {
        "Recreate" if !rolling.is_null() => {
            let detail = "may not be specified when strategy `type` is 'Recreate'";
            errors.push(Error::forbidden(&at, detail));
        }
        "RollingUpdate" if rolling.is_null() => {
            errors.push(Error::required(
                &at,
                "this should be defaulted and never be nil",
            ));
        }
        "RollingUpdate" => rolling_update(rolling, &at, &mut errors),
        "Recreate" => {}
        _ => errors.push(unknown(
            strategy,
            "DeploymentStrategy",
            ["Recreate", "RollingUpdate"],
            &path,
        )),
    }
    numbers(
        spec,
        &["minReadySeconds", "revisionHistoryLimit"],
        &mut errors,
    );
    let deadline = &spec["progressDeadlineSeconds"];
    if !deadline.is_null() {
        let path = SPEC.child("progressDeadlineSeconds");
        not_negative(deadline, &path, &mut errors);
        if int(deadline) <= int(&spec["minReadySeconds"]) {
            let detail = "must be greater than minReadySeconds";
            errors.push(Error::invalid(&path, deadline.clone(), detail));
        }
    }
    errors
}

/// The error for an unsupported strategy type. Kubernetes prints the whole strategy.
fn unknown(strategy: &Value, of: &str, known: [&str; 2], path: &Path<'_>) -> Error {
    let mut problem = Error::not_supported(path, Value::Null, known);
    problem.shown = Some(shown(of, strategy));
    problem
}

fn rolling_update(rolling: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (gone, more) = (&rolling["maxUnavailable"], &rolling["maxSurge"]);
    let at = path.child("maxUnavailable");
    count_or_percent(gone, &at, errors);
    count_or_percent(more, &path.child("maxSurge"), errors);
    if is_zero(gone) && is_zero(more) {
        let detail = "may not be 0 when `maxSurge` is 0";
        errors.push(Error::invalid(&at, gone.clone(), detail));
    }
    at_most_100_percent(gone, &at, errors);
}

pub(super) fn replica_set(spec: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    numbers(spec, &["replicas", "minReadySeconds"], &mut errors);
    selector(spec, "deployment", &mut errors);
    template_of(spec, old, &mut errors);
    errors
}

pub(super) fn daemon_set(spec: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let (selector, at) = (&spec["selector"], SPEC.child("selector"));
    let had_invalid = has_invalid_label_value(&old["selector"]);
    errors.extend(if had_invalid {
        lenient_selector
    } else {
        check_selector
    }(selector, &at));
    let path = SPEC.child("template");
    if let Ok(selector) = LabelSelector::from_object(selector) {
        template::selected(&spec["template"], &selector, &path, &mut errors);
    }
    not_empty(selector, "daemonset", &mut errors);
    template::long_running(
        &spec["template"],
        &old["template"],
        "DaemonSet",
        &path,
        &mut errors,
    );
    numbers(spec, &["minReadySeconds"], &mut errors);
    let path = SPEC.child("updateStrategy");
    let rolling = &spec["updateStrategy"]["rollingUpdate"];
    let at = path.child("rollingUpdate");
    match text(&spec["updateStrategy"]["type"]) {
        "OnDelete" => {}
        "RollingUpdate" if rolling.is_null() => errors.push(Error::required(&at, "")),
        "RollingUpdate" => {
            let (gone, more) = (&rolling["maxUnavailable"], &rolling["maxSurge"]);
            let (gone_at, more_at) = (at.child("maxUnavailable"), at.child("maxSurge"));
            count_or_percent(gone, &gone_at, &mut errors);
            count_or_percent(more, &more_at, &mut errors);
            at_most_100_percent(gone, &gone_at, &mut errors);
            at_most_100_percent(more, &more_at, &mut errors);
            match (is_zero(gone), is_zero(more)) {
                (false, false) => {
                    let detail = "may not be set when maxUnavailable is non-zero";
                    errors.push(Error::invalid(&more_at, more.clone(), detail));
                }
                (true, true) => {
                    errors.push(Error::required(&gone_at, "cannot be 0 when maxSurge is 0"));
                }
                _ => {}
            }
        }
        _ => {
            let known = ["RollingUpdate", "OnDelete"];
            errors.push(unknown(
                &spec["updateStrategy"],
                "DaemonSetUpdateStrategy",
                known,
                &path,
            ));
        }
    }
    numbers(spec, &["revisionHistoryLimit"], &mut errors);
    errors
}

/// Validates a workload update. The selector is immutable.
pub(super) fn update(
    check: fn(&Value, &Value) -> Vec<Error>,
    new: &Value,
    old: &Value,
) -> Vec<Error> {
    let mut errors = check(&new["spec"], &old["spec"]);
    immutable_selector(new, old, &mut errors);
    errors
}

pub(super) fn daemon_set_update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    immutable_selector(new, old, &mut errors);
    errors.extend(daemon_set(&new["spec"], &old["spec"]));
    errors
}

fn immutable_selector(new: &Value, old: &Value, errors: &mut Vec<Error>) {
    let (now, before) = (&new["spec"]["selector"], &old["spec"]["selector"]);
    if now != before {
        let shown = shown("LabelSelector", now);
        errors.push(Error::invalid_shown(
            &SPEC.child("selector"),
            shown,
            "field is immutable",
        ));
    }
}
