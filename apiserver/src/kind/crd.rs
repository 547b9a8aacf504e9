//! Strategies of CustomResourceDefinition and StorageVersionMigration.

use api::crd::{self, FINALIZER};
use api::status::field::Error;
use jiff::Timestamp;
use serde_json::Value;

use super::deletion::{Deletion, Termination};
use super::strategy::{Strategy, Subresource};
use crate::request_context::RequestContext;
use crate::{custom, object};

pub(super) const CRD: Strategy = Strategy {
    unconditional_update: false,
    prepare_create: |_, new| crd::prepare(new, None),
    prepare_update: |_, new, old| crd::prepare(new, Some(old)),
    decoded: crd::default_definition,
    validate,
    warnings: |_, new, old| crd::definition_warnings(new, old.unwrap_or(&Value::Null)),
    deletion: Deletion {
        termination: Some(Termination {
            begin: |definition, _, now| begin_termination(definition, now),
            precondition_failed: "precondition failed",
        }),
        ..Deletion::DEFAULT
    },
    ..Strategy::SPEC_AND_STATUS
};

pub(super) const STORAGE_VERSION_MIGRATION: Strategy = Strategy {
    unconditional_update: false,
    subresources: &[Subresource::STATUS_ONLY],
    ..Strategy::DEFAULT
};

/// Adds the finalizer that holds a CRD until its objects are deleted.
pub(crate) fn begin_termination(definition: &mut Value, now: Timestamp) {
    let mut finalizers: Vec<String> = object::finalizers(definition).map(str::to_owned).collect();
    if finalizers.iter().all(|name| name != FINALIZER) {
        finalizers.push(FINALIZER.to_owned());
    }
    object::set_finalizers(definition, finalizers);
    let pending = crd::Termination::Pending;
    definition["status"] = crd::terminating(&definition["status"], pending, &object::time(now));
}

fn validate(ctx: &RequestContext, new: &Value, old: Option<&Value>) -> Vec<Error> {
    if old.is_none() {
        return custom::validate_crd(new, None);
    }
    let mut errors = (Strategy::DEFAULT.validate)(ctx, new, old);
    errors.extend(match ctx.info.subresource.as_str() {
        "status" => crd::validate_definition_status(new),
        _ => custom::validate_crd(new, old),
    });
    errors
}
