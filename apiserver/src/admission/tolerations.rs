//! `DefaultTolerationSeconds` admission plugin: adds time-limited tolerations for the not-ready and unreachable node
//! taints to pods.

use api::toleration::Toleration;
use serde_json::{Value, json};

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::Result;

/// The plugin's name.
pub(crate) const NAME: &str = "DefaultTolerationSeconds";

const NOT_READY: &str = "node.kubernetes.io/not-ready";
const UNREACHABLE: &str = "node.kubernetes.io/unreachable";

/// The `DefaultTolerationSeconds` admission plugin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DefaultTolerationSeconds {
    /// `--default-not-ready-toleration-seconds`.
    pub(crate) not_ready: i64,
    /// `--default-unreachable-toleration-seconds`.
    pub(crate) unreachable: i64,
}

impl Default for DefaultTolerationSeconds {
    fn default() -> Self {
        Self {
            not_ready: 300,
            unreachable: 300,
        }
    }
}

impl Plugin for DefaultTolerationSeconds {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, _: &dyn Lookup) -> Result<()> {
        if !request.is_main_resource("", "pods") {
            return Ok(());
        }
        let tolerations =
            unstructured::list_mut(unstructured::field_mut(object, "spec"), "tolerations");
        let tolerates =
            |of: &Value, key: &str| Toleration::from_json(of).applies_to(key, "NoExecute");
        let wanted = [(NOT_READY, self.not_ready), (UNREACHABLE, self.unreachable)];
        let missing = wanted.map(|(key, _)| !tolerations.iter().any(|of| tolerates(of, key)));
        for ((key, seconds), missing) in wanted.into_iter().zip(missing) {
            if missing {
                tolerations.push(json!({
                    "key": key,
                    "operator": "Exists",
                    "effect": "NoExecute",
                    "tolerationSeconds": seconds,
                }));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
