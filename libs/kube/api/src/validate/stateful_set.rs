//! StatefulSet validation.

use serde_json::{Map, Value, json};

use super::meta::{invalid_each, labels, not_negative, selector as check_selector};
use super::numbers::{at_most_100_percent, count_or_percent, is_zero};
use super::shown::shown;
use super::{name, pod, pvc, template};
use crate::selector::LabelSelector;
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, map, text};

const SPEC: Path<'static> = Path::new("spec");

pub(super) fn create(spec: &Value) -> Vec<Error> {
    check(spec, &Value::Null, true)
}

/// `with_template` says whether its pods are looked at.
fn check(spec: &Value, old: &Value, with_template: bool) -> Vec<Error> {
    let mut errors = Vec::new();
    let path = SPEC.child("podManagementPolicy");
    match text(&spec["podManagementPolicy"]) {
        "OrderedReady" | "Parallel" => {}
        "" => errors.push(Error::required(&path, "")),
        other => {
            let detail = "must be 'OrderedReady' or 'Parallel'";
            errors.push(Error::invalid(&path, other, detail));
        }
    }
    strategy(&spec["updateStrategy"], &mut errors);
    let path = SPEC.child("persistentVolumeClaimRetentionPolicy");
    let policy = &spec["persistentVolumeClaimRetentionPolicy"];
    for field in ["whenDeleted", "whenScaled"] {
        let (value, known) = (text(&policy[field]), ["Retain", "Delete"]);
        if is_set(policy) && !known.contains(&value) {
            errors.push(Error::not_supported(&path.child(field), value, known));
        }
    }
    // These are immutable, so they are validated only on create.
    if old.is_null() {
        let path = SPEC.child("volumeClaimTemplates");
        for (at, template) in items(&spec["volumeClaimTemplates"]).iter().enumerate() {
            let path = path.index(at);
            pvc::check(
                &template["spec"],
                &Value::Null,
                &path.child("spec"),
                &mut errors,
            );
        }
    }
    for field in ["replicas", "minReadySeconds"] {
        not_negative(&spec[field], &SPEC.child(field), &mut errors);
    }
    not_negative(
        &spec["ordinals"]["start"],
        &SPEC.child("ordinals.start"),
        &mut errors,
    );
    let service = text(&spec["serviceName"]);
    if old.is_null() && !service.is_empty() {
        errors.extend(invalid_each(
            name::label(service),
            &SPEC.child("serviceName"),
            service,
        ));
    }
    selector(spec, &mut errors);
    pods(spec, old, with_template, &mut errors);
    template::always(
        &spec["template"],
        "StatefulSet",
        &SPEC.child("template"),
        &mut errors,
    );
    errors
}

fn strategy(strategy: &Value, errors: &mut Vec<Error>) {
    let (rolling, path) = (&strategy["rollingUpdate"], SPEC.child("updateStrategy"));
    let at = path.child("rollingUpdate");
    match text(&strategy["type"]) {
        "" => errors.push(Error::required(&path, "")),
        "OnDelete" if is_set(rolling) => {
            let shown = shown("RollingUpdateStatefulSetStrategy", rolling);
            let detail = "only allowed for updateStrategy 'RollingUpdate'";
            errors.push(Error::invalid_shown(&at, shown, detail));
        }
        "OnDelete" => {}
        "RollingUpdate" => {
            not_negative(&rolling["partition"], &at.child("partition"), errors);
            let (gone, at) = (&rolling["maxUnavailable"], at.child("maxUnavailable"));
            count_or_percent(gone, &at, errors);
            if is_set(gone) && is_zero(gone) {
                errors.push(Error::invalid(&at, gone.clone(), "cannot be 0"));
            }
            at_most_100_percent(gone, &at, errors);
        }
        _ => {
            let shown = shown("StatefulSetUpdateStrategy", strategy);
            let detail = "must be 'RollingUpdate' or 'OnDelete'";
            errors.push(Error::invalid_shown(&path, shown, detail));
        }
    }
}

fn selector(spec: &Value, errors: &mut Vec<Error>) {
    let (selector, path) = (&spec["selector"], SPEC.child("selector"));
    if !is_set(selector) {
        errors.push(Error::required(&path, ""));
        return;
    }
    errors.extend(check_selector(selector, &path));
    if map(&selector["matchLabels"]).next().is_none()
        && items(&selector["matchExpressions"]).is_empty()
    {
        let detail = "empty selector is invalid for statefulset";
        errors.push(Error::invalid(&path, selector.clone(), detail));
    }
}

fn pods(spec: &Value, old: &Value, with_template: bool, errors: &mut Vec<Error>) {
    let (selector, template, path) = (&spec["selector"], &spec["template"], SPEC.child("template"));
    let Ok(found) = LabelSelector::from_object(selector) else {
        let shown = shown("LabelSelector", selector);
        errors.push(Error::invalid_shown(&SPEC.child("selector"), shown, ""));
        return;
    };
    if !found.is_empty() {
        template::selected(template, &found, &path, errors);
    }
    if with_template {
        errors.extend(pod::template(
            &effective_template(spec),
            &old["template"],
            &path,
        ));
    }
    // Kubernetes validates these a second time.
    let meta = &template["metadata"];
    errors.extend(labels(&meta["labels"], &path.child("labels")));
    let at = path.child("annotations");
    errors.extend(super::meta::annotations(&meta["annotations"], &at));
    pod::template_annotations(template, &old["template"], &at, errors);
}

/// The template with the fields that the controller sets in each pod: PVC volumes and the host name.
fn effective_template(spec: &Value) -> Value {
    let mut template = spec["template"].clone();
    let claims = items(&spec["volumeClaimTemplates"]).iter();
    let claims = claims.map(|claim| text(&claim["metadata"]["name"]));
    let claims: Map<String, Value> = claims
        .map(|name| {
            (
                name.to_owned(),
                json!({"name": name, "persistentVolumeClaim": {"claimName": name}}),
            )
        })
        .collect();
    let Some(pod) = template["spec"].as_object_mut() else {
        return template;
    };
    for field in ["hostname", "subdomain"] {
        pod.remove(field);
    }
    if !claims.is_empty() {
        let own = pod.remove("volumes").unwrap_or_default();
        let own = items(&own)
            .iter()
            .filter(|volume| !claims.contains_key(text(&volume["name"])));
        let volumes = claims.values().chain(own).cloned().collect();
        pod.insert("volumes".to_owned(), Value::Array(volumes));
    }
    template
}

/// Validates a StatefulSet update. The fields that determine pod identity and storage are immutable.
pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let (spec, before) = (&new["spec"], &old["spec"]);
    // A template that was already invalid is tolerated.
    let was_valid = check(before, before, true).is_empty();
    let mut errors = check(spec, before, was_valid);
    for field in [
        "selector",
        "volumeClaimTemplates",
        "serviceName",
        "podManagementPolicy",
    ] {
        if spec[field] != before[field] {
            let at = SPEC.child(field);
            errors.push(match field {
                "selector" => Error::invalid_shown(
                    &at,
                    shown("LabelSelector", &spec[field]),
                    "field is immutable",
                ),
                "volumeClaimTemplates" => Error::invalid_shown(
                    &at,
                    shown("PersistentVolumeClaim", &spec[field]),
                    "field is immutable",
                ),
                _ => Error::invalid(&at, text(&spec[field]), "field is immutable"),
            });
        }
    }
    errors
}
