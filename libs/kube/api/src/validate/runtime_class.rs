//! RuntimeClass validation.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::field::collect;
use super::meta::labels;
use super::shown::shown;
use super::{name, pod};
use crate::status::field::Error;
use crate::unstructured::text;

/// Validates a RuntimeClass. That its handler is immutable is a declarative rule.
pub(super) fn check(object: &Value) -> Vec<Error> {
    collect(object, &Value::Null, |class| {
        class.get("handler").required_format(name::label);
        class
            .get("overhead")
            .apply(|overhead, path, errors| pod::overhead(&overhead["podFixed"], path, errors));
        let (selector, tolerations) = (
            class.get("scheduling.nodeSelector"),
            class.get("scheduling.tolerations"),
        );
        selector.report(labels(selector.value, &selector.path));
        tolerations.apply(|list, path, errors| pod::tolerations(list, &Value::Null, path, errors));
        tolerations.each_repeated(
            |one| ["key", "operator", "value", "effect"].map(|name| text(&one[name])),
            |one| one.duplicate_shown(shown("Toleration", one.value), ""),
        );
    })
}
