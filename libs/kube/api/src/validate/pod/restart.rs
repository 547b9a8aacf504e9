//! Validation of a container's `restartPolicy` and `restartPolicyRules`.

use serde_json::Value;

use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, text};

/// The maximum number of restart rules, and of exit codes per rule.
const RULE_LIMITS: (usize, usize) = (20, 255);
const MISSING: &str = "must specify restartPolicy when restart rules are used";

/// Validates an init container's restart policy. Without one, its rules are ignored.
pub(super) fn of_init(container: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if is_set(&container["restartPolicy"]) {
        check(container, path, errors);
    } else if !items(&container["restartPolicyRules"]).is_empty() {
        errors.push(Error::required(&path.child("restartPolicy"), MISSING));
    }
}

pub(super) fn check(container: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let rules = items(&container["restartPolicyRules"]);
    let (known, at) = (
        ["Always", "Never", "OnFailure"],
        path.child("restartPolicy"),
    );
    match container["restartPolicy"].as_str() {
        None if rules.is_empty() => return,
        None => {
            errors.push(Error::required(&at, MISSING));
        }
        Some(policy) if !known.contains(&policy) => {
            errors.push(Error::not_supported(&at, policy, known))
        }
        Some(_) => {}
    }
    let path = path.child("restartPolicyRules");
    if rules.len() > RULE_LIMITS.0 {
        errors.push(Error::too_many(&path, Some(rules.len()), RULE_LIMITS.0));
    }
    for (at, rule) in rules.iter().enumerate() {
        let path = path.index(at);
        let (action, known) = (text(&rule["action"]), ["Restart", "RestartAllContainers"]);
        if !known.contains(&action) {
            errors.push(Error::not_supported(&path.child("action"), action, known));
        }
        let (codes, path) = (&rule["exitCodes"], path.child("exitCodes"));
        if !is_set(codes) {
            errors.push(Error::required(&path, "must be specified"));
            continue;
        }
        let (operator, known) = (text(&codes["operator"]), ["In", "NotIn"]);
        if !known.contains(&operator) {
            errors.push(Error::not_supported(
                &path.child("operator"),
                operator,
                known,
            ));
        }
        let count = items(&codes["values"]).len();
        if count > RULE_LIMITS.1 {
            errors.push(Error::too_many(
                &path.child("values"),
                Some(count),
                RULE_LIMITS.1,
            ));
        }
    }
}
