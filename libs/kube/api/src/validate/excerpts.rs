//! Keeps the rules of a status to the fields that the API server shows them.
//!
//! A [write by section](crate::outline) hides most of the spec, which then reads as absent. So debug builds run these
//! rules on the excerpt too, and any test of a rule that depends on a hidden field fails.

use std::fmt::Debug;

use serde_json::Value;

use super::Subject;
use crate::outline::Outline::{Emptied, Except};
use crate::outline::POD_SPEC;

/// Returns what `rules` make of a write.
pub(super) fn checked<T: PartialEq + Debug>(
    of: Subject<'_>,
    new: &Value,
    old: &Value,
    rules: impl Fn(&Value, &Value) -> T,
) -> T {
    let result = rules(new, old);
    let outline = match (of.group, of.kind, of.part) {
        ("", "Pod", "status") => Except(&[("spec", POD_SPEC)]),
        ("apps", "Deployment" | "ReplicaSet", "status") => Except(&[("spec", Emptied)]),
        _ => return result,
    };
    if cfg!(debug_assertions) && new["spec"] == old["spec"] {
        let [new, old] = [new, old].map(|it| outline.excerpt(it).unwrap_or_default());
        assert_eq!(
            result,
            rules(&new, &old),
            "a rule of the status reads a field that its outline hides"
        );
    }
    result
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read_in_a_pods_status_rule(pointer: &str) -> Option<Value> {
        let of = Subject {
            group: "",
            kind: "Pod",
            namespaced: true,
            part: "status",
        };
        let pod = json!({"spec": {"containers": [{"name": "c", "image": "i"}]}});
        checked(of, &pod, &pod, |new, _| new.pointer(pointer).cloned())
    }

    #[test]
    fn a_rule_may_read_what_the_outline_shows() {
        let name = read_in_a_pods_status_rule("/spec/containers/0/name");
        assert_eq!(name, Some("c".into()));
    }

    #[test]
    #[cfg(debug_assertions)]
    #[should_panic(expected = "a field that its outline hides")]
    fn a_rule_that_reads_a_hidden_field_fails() {
        read_in_a_pods_status_rule("/spec/containers/0/image");
    }
}
