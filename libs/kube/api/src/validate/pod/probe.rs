//! Validation of liveness, readiness and startup probes.

use serde_json::Value;

use super::handler;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set};
use crate::validate::meta::not_negative;

pub(super) const ALL: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

pub(super) fn all(container: &Value, grace: Option<i64>, path: &Path<'_>, errors: &mut Vec<Error>) {
    for field in ALL {
        let (probe, path) = (&container[field], path.child(field));
        if !is_set(probe) {
            continue;
        }
        handler::check(probe, grace, &path, errors);
        for number in [
            "initialDelaySeconds",
            "timeoutSeconds",
            "periodSeconds",
            "successThreshold",
            "failureThreshold",
        ] {
            not_negative(&probe[number], &path.child(number), errors);
        }
        let (own, at) = (
            &probe["terminationGracePeriodSeconds"],
            path.child("terminationGracePeriodSeconds"),
        );
        if is_set(own) && int(own) <= 0 {
            errors.push(Error::invalid(&at, int(own), "must be greater than 0"));
        }
        let threshold = int(&probe["successThreshold"]);
        if field == "readinessProbe" {
            if is_set(own) {
                let detail = "must not be set for readinessProbes";
                errors.push(Error::invalid(&at, int(own), detail));
            }
        } else if threshold != 1 {
            errors.push(Error::invalid(
                &path.child("successThreshold"),
                threshold,
                "must be 1",
            ));
        }
    }
}
