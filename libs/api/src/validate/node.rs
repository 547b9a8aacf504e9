//! Node validation.

use std::collections::HashSet;

use serde_json::Value;

use super::meta::invalid_each;
use super::name;
use super::tree::{items, text};
use crate::status::field::{Error, Path};

pub(super) fn check(object: &Value) -> Vec<Error> {
    let spec = &object["spec"];
    let mut errors = taints(&spec["taints"], &Path::new("spec.taints"));
    let path = Path::new("spec.podCIDRs");
    for (at, cidr) in items(&spec["podCIDRs"]).iter().map(text).enumerate() {
        if !is_cidr(cidr) {
            let detail = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
            errors.push(Error::invalid(&path.index(at), cidr, detail));
        }
    }
    if items(&spec["podCIDRs"]).len() > 2 {
        let detail = "may specify no more than one CIDR for each IP family";
        errors.push(Error::invalid(&path, spec["podCIDRs"].clone(), detail));
    }
    errors
}

fn is_cidr(text: &str) -> bool {
    gocompat::net::parse_cidr(text).is_some()
}

fn taints(taints: &Value, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    let mut seen = HashSet::new();
    for (at, taint) in items(taints).iter().enumerate() {
        let path = path.index(at);
        let (key, value, effect) = (
            text(&taint["key"]),
            text(&taint["value"]),
            text(&taint["effect"]),
        );
        errors.extend(invalid_each(name::qualified(key), &path.child("key"), key));
        let wrong = name::label_value(value);
        if !wrong.is_empty() {
            errors.push(Error::invalid(&path.child("value"), value, wrong.join(";")));
        }
        if !matches!(effect, "NoSchedule" | "PreferNoSchedule" | "NoExecute") {
            let known = ["NoSchedule", "PreferNoSchedule", "NoExecute"];
            errors.push(Error::not_supported(&path.child("effect"), effect, known));
        }
        if !seen.insert((key, effect)) {
            let mut twice = Error::duplicate(&path, taint.clone());
            twice.detail = "taints must be unique by key and effect pair".to_owned();
            errors.push(twice);
        }
    }
    errors
}

pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let (now, before) = (&new["spec"], &old["spec"]);
    if !items(&before["podCIDRs"]).is_empty() && now["podCIDRs"] != before["podCIDRs"] {
        let detail = "node updates may not change podCIDR except from \"\" to valid";
        errors.push(Error::forbidden(&Path::new("spec.podCIDRs"), detail));
    }
    let provider = text(&before["providerID"]);
    if !provider.is_empty() && text(&now["providerID"]) != provider {
        let detail = "node updates may not change providerID except from \"\" to valid";
        errors.push(Error::forbidden(&Path::new("spec.providerID"), detail));
    }
    errors.extend(check(new));
    let rest = |spec: &Value| -> Vec<(String, Value)> {
        let fields = super::tree::map(spec);
        let kept = fields.filter(|(key, _)| {
            !matches!(
                key.as_str(),
                "taints" | "unschedulable" | "podCIDR" | "podCIDRs" | "providerID" | "configSource"
            )
        });
        kept.map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    };
    if rest(now) != rest(before) {
        let detail = "node updates may only change labels, taints, or capacity (or configSource, if the \
                      DynamicKubeletConfig feature gate is enabled)";
        errors.push(Error::forbidden(&Path::new(""), detail));
    }
    errors
}
