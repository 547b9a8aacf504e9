//! Strategies of CustomResourceDefinition and StorageVersionMigration.

use api::crd::{self, FINALIZER};
use jiff::Timestamp;
use serde_json::Value;

use super::deletion::{Deletion, Termination};
use super::strategy::{Strategy, Subresource};
use crate::{custom, object};

pub(super) const CRD: Strategy = Strategy {
    unconditional_update: false,
    prepare_create: |_, new| crd::prepare(new, None),
    prepare_update: |_, new, old| crd::prepare(new, Some(old)),
    validate: |ctx, new, old| match ctx.info.subresource.as_str() {
        "status" => (Strategy::DEFAULT.validate)(ctx, new, old),
        _ => custom::validate_crd(new, old),
    },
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
