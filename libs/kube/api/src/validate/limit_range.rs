//! LimitRange validation.

use serde_json::Value;

use super::amounts::{self, amount};
use super::meta::invalid_each;
use super::name;
use crate::quantity::{Format, Quantity};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, map, text};

pub(super) fn check(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let path = Path::new("spec.limits");
    let limits = items(&object["spec"]["limits"]);
    for (at, limit) in limits.iter().enumerate() {
        let path = path.index(at);
        let kind = text(&limit["type"]);
        errors.extend(of_kind(kind, &path.child("type")));
        if limits[..at]
            .iter()
            .any(|other| text(&other["type"]) == kind)
        {
            errors.push(Error::duplicate(&path.child("type"), kind));
        }
        one(limit, kind, &path, &mut errors);
    }
    errors
}

fn of_kind(kind: &str, path: &Path<'_>) -> Vec<Error> {
    let mut problems = invalid_each(name::qualified(kind), path, kind);
    let is_known = matches!(kind, "Pod" | "Container" | "PersistentVolumeClaim");
    if problems.is_empty() && !kind.contains('/') && !is_known {
        let detail = "must be a standard limit type or fully qualified";
        problems.push(Error::invalid(path, kind, detail));
    }
    problems
}

fn one(limit: &Value, kind: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let of_container = matches!(kind, "Pod" | "Container");
    let rule = if of_container {
        amounts::of_container
    } else {
        amounts::resource
    };
    let mut names: Vec<&str> = Vec::new();
    for field in [
        "max",
        "min",
        "default",
        "defaultRequest",
        "maxLimitRequestRatio",
    ] {
        let at = path.child(field);
        if kind == "Pod" && field.starts_with("default") {
            if map(&limit[field]).next().is_some() {
                let detail = "may not be specified when `type` is 'Pod'";
                errors.push(Error::forbidden(&at, detail));
            }
            continue;
        }
        if field == "maxLimitRequestRatio" && kind == "PersistentVolumeClaim" {
            let has = |field: &str| is_set(&limit[field]["storage"]);
            if !has("min") && !has("max") {
                let detail =
                    "either minimum or maximum storage value is required, but neither was provided";
                errors.push(Error::required(&path.child("limits"), detail));
            }
        }
        for (resource, _) in map(&limit[field]) {
            errors.extend(rule(resource, &at.key(resource)));
            names.push(resource);
        }
    }
    names.sort_unstable();
    names.dedup();
    for resource in names {
        in_order(limit, kind, resource, path, errors);
    }
}

/// Checks that the minimum, defaults and maximum of a resource are consistent.
fn in_order(limit: &Value, kind: &str, resource: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let get = |field: &str| {
        let value = &limit[field][resource];
        let counts = is_set(value) && !(kind == "Pod" && field.starts_with("default"));
        counts.then(|| (amount(value), text(value)))
    };
    let [min, max, given, requested] = ["min", "max", "default", "defaultRequest"].map(get);
    let mut ordered = |low: (&Option<(Quantity, &str)>, &str),
                       high: (&Option<(Quantity, &str)>, &str),
                       field: &str,
                       shows_low: bool| {
        if let (Some((small, small_text)), Some((great, great_text))) = (low.0, high.0)
            && small > great
        {
            let detail = format!(
                "{} value {small_text} is greater than {} value {great_text}",
                low.1, high.1
            );
            let shown = if shows_low { small_text } else { great_text };
            errors.push(Error::invalid(
                &path.child(field).key(resource),
                *shown,
                detail,
            ));
        }
    };
    ordered((&min, "min"), (&max, "max"), "min", true);
    ordered(
        (&min, "min"),
        (&requested, "default request"),
        "defaultRequest",
        false,
    );
    ordered(
        (&requested, "default request"),
        (&max, "max"),
        "defaultRequest",
        true,
    );
    ordered(
        (&requested, "default request"),
        (&given, "default limit"),
        "defaultRequest",
        true,
    );
    ordered((&min, "min"), (&given, "default"), "default", true);
    ordered((&given, "default"), (&max, "max"), "default", false);
    if let Some((ratio, shown)) = get("maxLimitRequestRatio") {
        let at = path.child("maxLimitRequestRatio");
        let at = at.key(resource);
        if ratio < Quantity::new(1, Format::DecimalSi) {
            errors.push(Error::invalid(
                &at,
                shown,
                format!("ratio {shown} is less than 1"),
            ));
        }
        if let (Some((min, _)), Some((max, _))) = (&min, &max) {
            let (ratio, possible) = ratios(&ratio, min, max);
            if ratio > possible {
                let detail = format!("ratio {shown} is greater than max/min = {possible:.6}");
                errors.push(Error::invalid(&at, shown, detail));
            }
        }
    }
    if let (Some((given, given_text)), Some((requested, asked_text))) = (&given, &requested)
        && !amounts::may_overcommit(resource)
        && given != requested
    {
        let detail = format!(
            "default value {given_text} must equal to defaultRequest value {asked_text} in {resource}"
        );
        errors.push(Error::invalid(
            &path.child("defaultRequest").key(resource),
            *asked_text,
            detail,
        ));
    }
}

/// The configured ratio and the largest possible one; in thousandths where they fit.
#[expect(clippy::cast_precision_loss, reason = "upstream compares them so")]
fn ratios(ratio: &Quantity, min: &Quantity, max: &Quantity) -> (f64, f64) {
    let all = [ratio, min, max];
    let fits = all.iter().all(|amount| amount.value() < i64::MAX / 1000);
    let [ratio, min, max] = all.map(|amount| {
        if fits {
            amount.milli_value()
        } else {
            amount.value()
        }
    });
    let ratio = ratio as f64 / if fits { 1000.0 } else { 1.0 };
    (ratio, max as f64 / min as f64)
}
