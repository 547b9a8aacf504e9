//! Reinvocation: which mutating webhooks or policies run a second time, because the object changed after they ran.

use serde_json::Value;

/// The reinvocation state of one plugin in one request.
#[derive(Debug, Default)]
pub(crate) struct Reinvocation {
    is_second_pass: bool,
    has_changed: bool,
    /// Those with the policy `IfNeeded` that have run since the last change.
    current: Vec<String>,
    /// Those that ran before a change.
    outdated: Vec<String>,
    /// The object as the first pass left it, if `current` is not empty.
    output: Option<Value>,
}

impl Reinvocation {
    /// Whether this is the second pass and `id` need not run in it.
    pub(crate) fn skips(&self, id: &str) -> bool {
        self.is_second_pass && !self.outdated.iter().any(|outdated| outdated == id)
    }

    /// Records that `id` has run, and whether its reinvocation policy is `IfNeeded`.
    pub(crate) fn record(&mut self, id: &str, is_changed: bool, is_if_needed: bool) {
        if is_changed {
            self.has_changed = true;
            self.outdated.append(&mut self.current);
        }
        if is_if_needed {
            self.current.push(id.to_owned());
        }
    }

    /// 0 in the first pass, 1 in the second.
    pub(crate) fn round(&self) -> u8 {
        self.is_second_pass.into()
    }

    pub(super) fn has_changed(&self) -> bool {
        self.has_changed
    }

    pub(super) fn end_first_pass(&mut self, object: &Value) {
        self.output = (!self.current.is_empty()).then(|| object.clone());
    }

    /// Notes changes by other plugins, and returns whether anything has to run again.
    pub(super) fn begin_second_pass(&mut self, object: &Value) -> bool {
        self.is_second_pass = true;
        if self.output.take().is_some_and(|output| output != *object) {
            self.outdated.append(&mut self.current);
        }
        !self.outdated.is_empty()
    }
}
