//! Reads and sets the entries of `status.conditions`.

use api::unstructured::items;
use jiff::Timestamp;
use serde_json::Value;

use crate::object;

/// Returns the condition of a type.
pub(crate) fn find<'a>(object: &'a Value, kind: &str) -> Option<&'a Value> {
    let conditions = items(&object["status"]["conditions"]);
    conditions.iter().find(|it| it["type"] == kind)
}

/// Adds or replaces a condition. Its `lastTransitionTime` moves only if its status changes.
pub(crate) fn set(object: &mut Value, mut condition: Value, now: Timestamp) {
    condition["lastTransitionTime"] = object::time(now).into();
    match &mut object["status"]["conditions"] {
        Value::Array(all) => match all.iter_mut().find(|it| it["type"] == condition["type"]) {
            Some(existing) => {
                if existing["status"] == condition["status"] {
                    condition["lastTransitionTime"] = existing["lastTransitionTime"].clone();
                }
                *existing = condition;
            }
            None => all.push(condition),
        },
        unset => *unset = Value::Array(vec![condition]),
    }
}
