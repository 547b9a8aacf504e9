//! Validation of the kinds of API Priority and Fairness.

pub(super) mod level;
pub(super) mod schema;

use super::condition;
use super::field::Field;

/// Validates the status of a FlowSchema or a PriorityLevelConfiguration.
pub(super) fn status(object: &Field<'_>) {
    let conditions = object.get("status.conditions");
    conditions.each_keyed(condition::kind, |condition, is_repeated| {
        let kind = condition.get("type");
        if is_repeated {
            kind.duplicate(kind.text());
        }
        kind.require("");
    });
}
