//! Validation of the spec of ResourceClaims and ResourceClaimTemplates.

use std::collections::HashSet;

use serde_json::Value;

use super::{ITEMS_MAX, each_within};
use crate::unstructured::{is_set, items, text};
use crate::validate::field::Field;
use crate::validate::{Host, meta, name};

const SUBREQUESTS_MAX: usize = 8;
const UNKNOWN_REQUEST: &str = "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'";

/// The names by which a claim's requests are referred to: `request` and `request/subrequest`.
pub(super) struct RequestNames(HashSet<String>);

impl RequestNames {
    pub(super) fn of(requests: &Value) -> Self {
        let mut names = HashSet::new();
        // Of requests with the same name, the last one counts.
        for request in items(requests).iter().rev() {
            let name = text(&request["name"]);
            if !names.insert(name.to_owned()) {
                continue;
            }
            let subrequests = items(&request["firstAvailable"]).iter();
            names.extend(subrequests.map(|sub| format!("{name}/{}", text(&sub["name"]))));
        }
        Self(names)
    }

    pub(super) fn check(&self, reference: &Field<'_>) {
        let segments = || reference.text().split('/');
        let is_well_formed = segments().count() <= 2;
        for segment in segments().filter(|_| is_well_formed) {
            reference.holding(&segment.into()).format(name::label);
        }
        if !is_well_formed || !self.0.contains(reference.text()) {
            reference.invalid_text(UNKNOWN_REQUEST);
        }
    }

    /// Validates a configuration for some of the requests.
    pub(super) fn check_config(&self, config: &Field<'_>) {
        each_within(&config.get("requests"), ITEMS_MAX, |name| self.check(name));
        super::opaque(config);
    }
}

/// Validates a new ResourceClaim. That its spec is immutable is a declarative rule.
pub(in crate::validate) fn create(claim: &Field<'_>, host: &dyn Host) {
    devices(&claim.get("spec.devices"), host);
}

pub(in crate::validate) fn template(template: &Field<'_>, host: &dyn Host) {
    let (spec, devices) = (template.get("spec"), template.get("spec.spec.devices"));
    if !spec.is_changed() {
        return;
    }
    template_metadata(&spec.get("metadata"));
    self::devices(&devices, host);
    if is_set(template.old) {
        spec.immutable("ResourceClaimTemplateSpec");
    }
}

/// A template's metadata has only labels and annotations.
fn template_metadata(metadata: &Field<'_>) {
    let (annotations, labels) = (metadata.get("annotations"), metadata.get("labels"));
    metadata.report(meta::annotations(annotations.value, &annotations.path));
    metadata.report(meta::labels(labels.value, &labels.path));
    for name in [
        "name",
        "generateName",
        "namespace",
        "selfLink",
        "uid",
        "resourceVersion",
        "generation",
        "creationTimestamp",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "ownerReferences",
        "finalizers",
        "managedFields",
    ] {
        let path = metadata
            .path
            .child(if name == "uid" { "uID" } else { name });
        metadata.get(name).at(path).forbid("cannot be set");
    }
}

fn devices(devices: &Field<'_>, host: &dyn Host) {
    let names = RequestNames::of(&devices.value["requests"]);
    each_within(&devices.get("requests"), ITEMS_MAX, |one| {
        request(one, host)
    });
    each_within(&devices.get("constraints"), ITEMS_MAX, |one| {
        constraint(one, &names)
    });
    each_within(&devices.get("config"), ITEMS_MAX, |one| {
        names.check_config(one)
    });
}

fn request(request: &Field<'_>, host: &dyn Host) {
    const ONE: &str = "exactly one of `exactly` or `firstAvailable` is required";
    request.get("name").format(name::label);
    let (exactly, alternatives) = (request.get("exactly"), request.get("firstAvailable"));
    match (exactly.is_set(), !alternatives.is_empty()) {
        (false, false) => request.missing(ONE),
        (true, true) => {
            request.invalid_as(Value::Null, format!("{ONE}, but multiple fields are set"))
        }
        (true, false) => {
            exactly
                .get("deviceClassName")
                .required_format(name::subdomain);
            selection(&exactly, host);
        }
        (false, true) => each_within(&alternatives, SUBREQUESTS_MAX, |alternative| {
            alternative.get("name").format(name::label);
            selection(alternative, host);
        }),
    }
}

/// Validates which devices a request selects, and how many.
fn selection(request: &Field<'_>, host: &dyn Host) {
    super::selectors(&request.get("selectors"), host);
    let count = request.get("count");
    match text(&request.value["allocationMode"]) {
        "All" if count.is_set() => {
            count.invalid("must not be specified when allocationMode is 'All'")
        }
        "ExactCount" if count.int() <= 0 => count.invalid_int("must be greater than zero"),
        _ => {}
    }
    super::tolerations(&request.get("tolerations"));
}

fn constraint(constraint: &Field<'_>, names: &RequestNames) {
    each_within(&constraint.get("requests"), ITEMS_MAX, |name| {
        names.check(name)
    });
    if !constraint.get("matchAttribute").is_set() && !constraint.get("distinctAttribute").is_set() {
        constraint.missing(
            "exactly one of \"matchAttribute\" or \"distinctAttribute\" is required, but multiple fields are set",
        );
    }
}
