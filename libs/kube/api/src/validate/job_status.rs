//! Validation of a Job's status, which controllers other than the built-in one may write too.
//!
//! An invariant is checked only when one of the fields in it changes, because a change of the spec can break it until
//! the controller's next sync.

use std::collections::HashSet;

use serde_json::Value;

use super::condition;
use super::field::{Field, IMMUTABLE};
use super::job_policy::{count_indexes, interval};
use crate::unstructured::{int, is_set, is_true, items, text};

/// The conditions of a Job that are true.
#[derive(Clone, Copy)]
struct Outcome {
    complete: bool,
    failed: bool,
    failure_target: bool,
    criteria_met: bool,
}

impl Outcome {
    fn of(conditions: &Value) -> Self {
        let has = |kind| condition::has(conditions, kind, "True");
        Self {
            complete: has("Complete"),
            failed: has("Failed"),
            failure_target: has("FailureTarget"),
            criteria_met: has("SuccessCriteriaMet"),
        }
    }

    fn is_finished(self) -> bool {
        self.complete || self.failed
    }
}

/// An update of a Job's status.
struct Update<'a> {
    spec: &'a Value,
    status: Field<'a>,
    new: Outcome,
    old: Outcome,
}

pub(super) fn check(job: &Field<'_>) {
    let status = job.get("status");
    for name in ["active", "succeeded", "failed", "ready", "terminating"] {
        status.get(name).not_negative();
    }
    uncounted(&status.get("uncountedTerminatedPods"));
    let update = Update {
        spec: &job.value["spec"],
        status,
        new: Outcome::of(&status.value["conditions"]),
        old: Outcome::of(&status.old["conditions"]),
    };
    update.completion();
    update.finish();
    update.indexes();
    update.pods();
    update.success();
    update.progress();
}

fn uncounted(pods: &Field<'_>) {
    let mut seen = HashSet::new();
    for list in ["succeeded", "failed"] {
        pods.get(list).each(|uid| {
            if uid.is_empty() {
                uid.invalid("must not be empty");
            } else if !seen.insert(uid.text().to_owned()) {
                uid.duplicate(uid.text());
            }
        });
    }
}

impl Update<'_> {
    fn changes(&self, name: &str) -> bool {
        self.status.value[name] != self.status.old[name]
    }

    fn reject_conditions(&self, is_rejected: bool, detail: &str) {
        if is_rejected {
            self.status.get("conditions").invalid_hidden(detail);
        }
    }

    /// Returns whether a finished Job's field has to be checked.
    fn is_final(&self, name: &str) -> bool {
        self.new.is_finished() && (!self.old.is_finished() || self.changes(name))
    }

    fn completion(&self) {
        let (new, old) = (self.new, self.old);
        self.reject_conditions(
            new.complete && new.failed && !(old.complete && old.failed),
            "cannot set Complete=True and Failed=true conditions",
        );
        self.reject_conditions(
            new.complete && new.failure_target && !(old.complete && old.failure_target),
            "cannot set Complete=True and FailureTarget=true conditions",
        );
        let (start, end) = (
            self.status.get("startTime"),
            self.status.get("completionTime"),
        );
        if new.complete != old.complete || end.is_changed() {
            if new.complete {
                end.require("completionTime is required for Complete jobs");
            } else if end.is_set() {
                end.invalid("cannot set completionTime when there is no Complete=True condition");
            }
        }
        // Canonical times are in UTC, so they sort as strings.
        if (start.is_changed() || end.is_changed()) && end.is_set() && end.text() < start.text() {
            end.invalid("must be equal to or after `startTime`");
        }
        self.reject_conditions(
            new.failed && !new.failure_target && (!old.failed || self.changes("failedIndexes")),
            "cannot set Failed=True condition without the FailureTarget=true condition",
        );
        self.reject_conditions(
            new.complete && !new.criteria_met && (!old.complete || old.criteria_met),
            "cannot set Complete=True condition without the SuccessCriteriaMet=true condition",
        );
    }

    fn finish(&self) {
        let active = self.status.get("active");
        if self.is_final("active") && active.int() > 0 {
            active.invalid("active>0 is invalid for finished job");
        }
        let never_starts = is_true(&self.spec["suspend"]) && self.spec["completions"] == 0;
        if self.is_final("startTime") && !never_starts {
            self.status
                .get("startTime")
                .require("startTime is required for finished job");
        }
        let pods = self.status.get("uncountedTerminatedPods");
        let has_pods = ["succeeded", "failed"]
            .iter()
            .any(|list| !items(&pods.value[*list]).is_empty());
        if has_pods && self.is_final("uncountedTerminatedPods") {
            pods.invalid_struct("UncountedTerminatedPods", "must be empty for finished job");
        }
    }

    fn indexes(&self) {
        let (completed, failed) = (
            self.status.get("completedIndexes"),
            self.status.get("failedIndexes"),
        );
        let completions = self.spec["completions"].as_i64();
        let is_per_index = is_set(&self.spec["backoffLimitPerIndex"]);
        for (name, applies) in [("completedIndexes", true), ("failedIndexes", is_per_index)] {
            let indexes = self.status.get(name);
            if let Some(completions) = completions.filter(|_| applies && self.changes(name))
                && let Err(reason) = count_indexes(indexes.text(), completions)
            {
                indexes.invalid(format!("error parsing {name}: {reason}"));
            }
        }
        if completed.is_changed() && !completed.is_empty() && !self.is_indexed() {
            completed
                .invalid("cannot set non-empty completedIndexes when non-indexed completion mode");
        }
        if self.changes("failedIndexes") && failed.is_set() && !is_per_index {
            failed.invalid("cannot set non-null failedIndexes when backoffLimitPerIndex is null");
        }
        if let Some(completions) =
            completions.filter(|_| completed.is_changed() || failed.is_changed())
            && let Some(index) = overlap(completed.text(), failed.text(), completions)
        {
            failed.invalid(format!(
                "failedIndexes and completedIndexes overlap at index: {index}"
            ));
        }
    }

    fn pods(&self) {
        let terminating = self.status.get("terminating");
        if self.is_final("terminating") && terminating.int() > 0 {
            terminating.invalid("terminating>0 is invalid for finished job");
        }
        let (ready, active) = (self.status.get("ready"), self.status.get("active"));
        if (ready.is_changed() || active.is_changed())
            && ready.is_set()
            && ready.int() > active.int()
        {
            ready.invalid("cannot set more ready pods than active");
        }
    }

    fn success(&self) {
        let new = self.new;
        self.reject_conditions(
            new.criteria_met && new.failed,
            "cannot set SuccessCriteriaMet=True and Failed=true conditions",
        );
        self.reject_conditions(
            new.criteria_met && new.failure_target,
            "cannot set SuccessCriteriaMet=True and FailureTarget=true conditions",
        );
        self.reject_conditions(
            new.complete && !new.criteria_met && is_set(&self.spec["successPolicy"]),
            "cannot set Complete=True for Job with SuccessPolicy unless SuccessCriteriaMet=True",
        );
    }

    /// A Job's status never goes back.
    fn progress(&self) {
        let (new, old) = (self.new, self.old);
        for (kind, was, is) in [
            ("Failed", old.failed, new.failed),
            ("Complete", old.complete, new.complete),
            ("FailureTarget", old.failure_target, new.failure_target),
        ] {
            if was && !is {
                self.reject_conditions(
                    true,
                    &format!("cannot disable the terminal {kind}=True condition"),
                );
            }
        }
        let is_elastic = self.is_indexed() && self.spec["completions"] == self.spec["parallelism"];
        for (name, may_decrease) in [("failed", false), ("succeeded", is_elastic)] {
            let counter = self.status.get(name);
            if counter.int() < int(counter.old) && !may_decrease {
                counter.invalid_int(format!("cannot decrease the {name} counter"));
            }
        }
        let (start, end) = (
            self.status.get("startTime"),
            self.status.get("completionTime"),
        );
        if end.is_set() && is_set(end.old) && end.is_changed() {
            end.invalid(IMMUTABLE);
        }
        let conditions = self.status.get("conditions");
        let resumes = condition::has(conditions.old, "Suspended", "True")
            && condition::has(conditions.value, "Suspended", "False");
        if is_set(start.old) && start.is_changed() && !resumes && !is_true(&self.spec["suspend"]) {
            start.invalid("field is immutable for unsuspended job once set");
        }
        self.reject_conditions(
            old.criteria_met && !new.criteria_met,
            "cannot disable the SuccessCriteriaMet=True condition",
        );
        self.reject_conditions(
            old.complete && !old.criteria_met && new.criteria_met,
            "cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions",
        );
    }

    fn is_indexed(&self) -> bool {
        text(&self.spec["completionMode"]) == "Indexed"
    }
}

/// Returns the first index that two ascending lists of intervals share. Malformed intervals are skipped.
fn overlap(a: &str, b: &str, completions: i64) -> Option<i64> {
    let [mut a, mut b] = [a, b].map(|list| {
        let intervals = list
            .split(',')
            .filter_map(move |part| interval(part, completions).ok());
        intervals.peekable()
    });
    loop {
        let (&(a_start, a_end), &(b_start, b_end)) = (a.peek()?, b.peek()?);
        if a_end < b_start {
            a.next();
        } else if b_end < a_start {
            b.next();
        } else {
            return Some(a_start.max(b_start));
        }
    }
}
