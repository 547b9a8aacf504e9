//! Validation of the legacy Node annotations that hold JSON.

use crate::unstructured::{is_set, is_true};
use crate::validate::embedded::{Root, decode};
use crate::validate::field::Field;

const TAINTS: &str = "scheduler.alpha.kubernetes.io/taints";
const AVOID_PODS: &str = "scheduler.alpha.kubernetes.io/preferAvoidPods";

pub(super) fn check(annotations: &Field<'_>) {
    let taints = annotations.entry(TAINTS);
    if !taints.is_empty() {
        match decode(taints.text().as_bytes(), Root::List, "[]core.Taint") {
            Ok(list) => super::taints(&taints.at(annotations.path.child(TAINTS)).holding(&list)),
            Err(reason) => annotations.invalid_as(TAINTS, reason.to_string()),
        }
    }
    let avoided = annotations.entry(AVOID_PODS);
    if !avoided.is_empty() {
        match decode(avoided.text().as_bytes(), Root::Object, "v1.AvoidPods") {
            Ok(object) => {
                let entries = avoided.at(annotations.path.child(AVOID_PODS));
                entries
                    .holding(&object["preferAvoidPods"])
                    .each(avoided_pod);
            }
            Err(reason) => annotations
                .get("AvoidPods")
                .invalid_as(AVOID_PODS, reason.to_string()),
        }
    }
}

fn avoided_pod(entry: &Field<'_>) {
    let owner = &entry.value["podSignature"]["podController"];
    if !is_set(owner) {
        entry.get("PodSignature").missing("");
    } else if !is_true(&owner["controller"]) {
        let flag = entry.get("PodSignature.PodController.Controller");
        flag.invalid_as(false, "must point to a controller");
    }
}
