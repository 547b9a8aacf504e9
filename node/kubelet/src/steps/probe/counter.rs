//! Counts consecutive probe results against `successThreshold` and `failureThreshold`.

#[cfg(test)]
mod tests;

use k8s_openapi::api::core::v1::Probe;

/// Counts consecutive equal probe results.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ResultCounter {
    last: Option<bool>,
    run: i32,
}

impl ResultCounter {
    /// Counts a result, and returns it once it reaches the probe's success or failure threshold.
    pub(super) fn count(&mut self, success: bool, probe: &Probe) -> Option<bool> {
        if self.last == Some(success) {
            self.run = self.run.saturating_add(1);
        } else {
            self.last = Some(success);
            self.run = 1;
        }
        let threshold = if success {
            probe.success_threshold.unwrap_or(1)
        } else {
            probe.failure_threshold.unwrap_or(3)
        };
        (self.run >= threshold).then_some(success)
    }
}
