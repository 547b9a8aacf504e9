//! StorageVersionMigration validation.

use serde_json::Value;

use super::field::{Field, Format};
use super::{condition, name};
use crate::unstructured::{is_set, items, text};

pub(super) fn check(migration: &Field<'_>) {
    let resource = migration.get("spec.resource.resource");
    resource.require("resource is required to be set");
    joined(&resource, name::label_1035);
    joined(&migration.get("spec.resource.group"), name::subdomain);
    if is_set(migration.old) {
        migration
            .get("spec")
            .immutable("StorageVersionMigrationSpec");
    }
}

pub(super) fn status(migration: &Field<'_>) {
    let version = migration.get("status.resourceVersion");
    let digits = version.text();
    if digits.starts_with('0') || !digits.bytes().all(|c| c.is_ascii_digit()) {
        version.invalid(format!("resource version is not well formed: {digits}"));
    }
    let conditions = migration.get("status.conditions");
    condition::list(&conditions);
    if !text(version.old).is_empty() {
        version.immutable_text();
    }
    if is_true(conditions.value, "Succeeded") && is_true(conditions.value, "Failed") {
        let detail = "Both success and failed conditions cannot be true at the same time";
        conditions.invalid_struct("Condition", detail);
    }
    for (kind, noun) in [("Succeeded", "Success"), ("Failed", "Failed")] {
        if is_true(conditions.old, kind) && !is_true(conditions.value, kind) {
            let detail = format!("{noun} condition cannot be set to false once it is true");
            conditions.invalid_struct("Condition", detail);
        }
    }
}

/// Of repeated conditions, the first counts.
fn is_true(conditions: &Value, kind: &str) -> bool {
    let found = items(conditions).iter().find(|one| one["type"] == kind);
    found.is_some_and(|one| one["status"] == "True")
}

/// Checks the format of an optional string, with all reasons in one error.
fn joined(field: &Field<'_>, format: Format) {
    let reasons = format(field.text());
    if !field.is_empty() && !reasons.is_empty() {
        field.invalid(reasons.join(","));
    }
}
