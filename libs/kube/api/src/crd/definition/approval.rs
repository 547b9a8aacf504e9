//! The `api-approved.kubernetes.io` annotation, which CRDs in Kubernetes' own groups need.

use serde_json::Value;

use crate::status::field::{Error, Path};
use crate::status::text::quote;
use crate::unstructured::text;

const ANNOTATION: &str = "api-approved.kubernetes.io";
const SEE: &str = "see https://github.com/kubernetes/enhancements/pull/1111";

#[derive(Clone, Copy, PartialEq)]
enum Approval {
    Missing,
    Invalid,
    Given,
    Bypassed,
}

/// The status, reason and message of the approval condition; `None` if the CRD's group needs no approval.
pub(in crate::crd) fn condition(
    definition: &Value,
) -> Option<(&'static str, &'static str, String)> {
    if !is_protected(definition) {
        return None;
    }
    let approval = state(definition);
    let (status, reason) = match approval {
        Approval::Missing => ("False", "MissingAnnotation"),
        Approval::Invalid => ("False", "InvalidAnnotation"),
        Approval::Given => ("True", "ApprovedAnnotation"),
        Approval::Bypassed => ("False", "UnapprovedAnnotation"),
    };
    Some((status, reason, message(approval, annotation(definition))))
}

pub(super) fn check(new: &Value, old: Option<&Value>, errors: &mut Vec<Error>) {
    let approval = state(new);
    if !is_protected(new) || old.map(state) == Some(approval) {
        return;
    }
    let path = Path::new("metadata.annotations");
    let path = path.key(ANNOTATION);
    let given = annotation(new);
    let detail = message(approval, given);
    match approval {
        Approval::Missing => errors.push(Error::required(&path, detail)),
        Approval::Invalid => errors.push(Error::invalid(&path, given, detail)),
        Approval::Given | Approval::Bypassed => {}
    }
}

fn annotation(definition: &Value) -> &str {
    text(&definition["metadata"]["annotations"][ANNOTATION])
}

fn is_protected(definition: &Value) -> bool {
    let group = text(&definition["spec"]["group"]);
    ["k8s.io", "kubernetes.io"].iter().any(|domain| {
        let rest = group.strip_suffix(domain);
        rest.is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    })
}

fn state(definition: &Value) -> Approval {
    let given = annotation(definition);
    let host = given.split_once("://").map_or("", |(_, rest)| rest);
    match given {
        "" => Approval::Missing,
        it if it.starts_with("unapproved") => Approval::Bypassed,
        _ if !host.is_empty() && !host.starts_with('/') => Approval::Given,
        _ => Approval::Invalid,
    }
}

fn message(approval: Approval, given: &str) -> String {
    let rule = format!(
        "protected groups must have approval annotation {}",
        quote(ANNOTATION)
    );
    match approval {
        Approval::Missing => format!("{rule}, {SEE}"),
        Approval::Invalid => {
            format!("{rule} with either a URL or a reason starting with \"unapproved\", {SEE}")
        }
        Approval::Given => format!("approved in {given}"),
        Approval::Bypassed => format!("not approved: {}", quote(given)),
    }
}
