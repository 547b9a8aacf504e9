//! Decides whether a Job is running, complete or failed: completions, `backoffLimit`, deadline and policies.

use std::time::Duration;

use jiff::SignedDuration;

use super::{JobView, find};
use crate::job::pod;
use crate::job::policy::{self, Failure};
use crate::pods;

/// The outcome of a Job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Verdict {
    /// Whether it has succeeded.
    pub is_success: bool,
    /// The reason of the condition.
    pub reason: String,
    /// The human-readable message of the condition.
    pub message: String,
}

impl Verdict {
    fn failure(reason: &str, message: &str) -> Self {
        Self {
            is_success: false,
            reason: reason.to_owned(),
            message: message.to_owned(),
        }
    }
}

impl JobView<'_> {
    /// The outcome of the Job; `None` while it is running.
    pub(crate) fn verdict(&self) -> Option<Verdict> {
        let recorded = |kind: &str, is_success: bool| {
            let condition = find(&self.status, kind).filter(|it| it.status == "True")?;
            Some(Verdict {
                is_success,
                reason: condition.reason.clone().unwrap_or_default(),
                message: condition.message.clone().unwrap_or_default(),
            })
        };
        recorded("SuccessCriteriaMet", true)
            .or_else(|| recorded("FailureTarget", false))
            .or_else(|| self.fails())
            .or_else(|| self.fails_by_index())
            .or_else(|| {
                let message = policy::match_success_policy(&self.spec, &self.succeeded)?;
                Some(Verdict {
                    is_success: true,
                    reason: "SuccessPolicy".to_owned(),
                    message,
                })
            })
            .or_else(|| {
                let is_all = match self.spec.completions {
                    Some(completions) => self.succeeded() >= completions,
                    None => self.succeeded() > 0,
                };
                (is_all && self.active.is_empty()).then(|| Verdict {
                    is_success: true,
                    reason: "CompletionsReached".to_owned(),
                    message: "Reached expected number of succeeded pods".to_owned(),
                })
            })
    }

    fn fails(&self) -> Option<Verdict> {
        let failed = self.pods.iter().filter(|it| pod::is_failed(&self.spec, it));
        let mut judged = failed.map(|it| policy::evaluate(&self.spec, it));
        if let Some(Failure::FailsJob(message)) =
            judged.find(|it| matches!(it, Failure::FailsJob(_)))
        {
            return Some(Verdict::failure("PodFailurePolicy", &message));
        }
        let limit = self.spec.backoff_limit.unwrap_or(6);
        if self.failures() > limit || self.restarts().is_some_and(|it| it >= limit.max(1)) {
            let message = "Job has reached the specified backoff limit";
            return Some(Verdict::failure("BackoffLimitExceeded", message));
        }
        if self.time_left().is_some_and(|left| left.is_zero()) {
            let message = "Job was active longer than specified deadline";
            return Some(Verdict::failure("DeadlineExceeded", message));
        }
        None
    }

    fn fails_by_index(&self) -> Option<Verdict> {
        self.spec.backoff_limit_per_index?;
        let failed = self.failed.count();
        if self
            .spec
            .max_failed_indexes
            .is_some_and(|most| failed > most)
        {
            let message = "Job has exceeded the specified maximal number of failed indexes";
            return Some(Verdict::failure("MaxFailedIndexesExceeded", message));
        }
        let completions = self.spec.completions.unwrap_or_default();
        (failed > 0 && failed + self.succeeded.count() >= completions)
            .then(|| Verdict::failure("FailedIndexes", "Job has failed indexes"))
    }

    /// The container restarts of pending and running pods, if the restart policy is `OnFailure`.
    fn restarts(&self) -> Option<i32> {
        let spec = self.spec.template.spec.as_ref()?;
        if spec.restart_policy.as_deref() != Some("OnFailure") {
            return None;
        }
        let running = self
            .pods
            .iter()
            .filter(|it| matches!(pods::phase(it), "Running" | "Pending"));
        Some(
            running
                .map(|pod| pod.restarts.total)
                .fold(0, i32::saturating_add),
        )
    }

    /// The time until `activeDeadlineSeconds` expires, if that applies.
    pub(super) fn time_left(&self) -> Option<Duration> {
        let seconds = self
            .spec
            .active_deadline_seconds
            .filter(|_| !self.is_suspended())?;
        // Resuming restarts the timer.
        let resumes = find(&self.status, "Suspended").is_some_and(|it| it.status == "True");
        let start = if resumes {
            self.now
        } else {
            self.status.start_time.as_ref()?.0
        };
        let end = reconcile::time::add(start, SignedDuration::from_secs(seconds));
        let left = self.now.duration_until(end);
        Some(Duration::try_from(left).unwrap_or_default())
    }
}
