//! Table columns of Job and CronJob.

use serde_json::Value;

use super::column::Cell::{Each, GivenOr, InContext, Len, Selector, SinceOr, Text, With};
use super::column::{AGE, CONTAINERS, IMAGES, NAME, SELECTOR, Spec, boolean, integer, text};
use super::get::{Get as _, holds};
use super::{RowContext, age};

#[rustfmt::skip]
pub(super) const JOB: &[Spec] = &[
    NAME,
    text("Status", With(|it| state(it).into()), "The status of the job."),
    text("Completions", With(completions), "Succeeded pods out of the desired completions."),
    text("Duration", InContext(duration), "How long the job has been running, or was."),
    AGE,
    CONTAINERS,
    IMAGES,
    SELECTOR,
];

#[rustfmt::skip]
pub(super) const CRON_JOB: &[Spec] = &[
    NAME,
    text("Schedule", Text("spec.schedule"), "The schedule, as a cron expression."),
    text("Timezone", GivenOr("spec.timeZone", "<none>"), "The time zone of the schedule."),
    boolean("Suspend", With(suspended), "Whether scheduling is suspended."),
    integer("Active", Len("status.active"), "How many of the jobs are running."),
    text("Last Schedule", SinceOr("status.lastScheduleTime", "<none>"), "The time since a job was last scheduled."),
    AGE,
    CONTAINERS.showing(Each("spec.jobTemplate.spec.template.spec.containers", "name")),
    IMAGES.showing(Each("spec.jobTemplate.spec.template.spec.containers", "image")),
    SELECTOR.showing(Selector("spec.jobTemplate.spec.selector")),
];

fn state(job: &Value) -> &'static str {
    let conditions = job.list("status.conditions");
    if holds(conditions, "Complete") {
        "Complete"
    } else if holds(conditions, "Failed") {
        "Failed"
    } else if job.has("metadata.deletionTimestamp") {
        "Terminating"
    } else if holds(conditions, "Suspended") {
        "Suspended"
    } else if holds(conditions, "FailureTarget") {
        "FailureTarget"
    } else if holds(conditions, "SuccessCriteriaMet") {
        "SuccessCriteriaMet"
    } else {
        "Running"
    }
}

fn completions(job: &Value) -> String {
    let done = job.int("status.succeeded");
    match job.at("spec.completions").as_i64() {
        Some(desired) => format!("{done}/{desired}"),
        None => match job.int_or("spec.parallelism", 1) {
            at_once @ 2.. => format!("{done}/1 of {at_once}"),
            _ => format!("{done}/1"),
        },
    }
}

fn duration(job: &Value, context: &RowContext<'_>) -> String {
    let start = age::moment(job.text("status.startTime"));
    let end = age::moment(job.text("status.completionTime")).unwrap_or(context.now);
    start.map_or_else(String::new, |start| {
        age::human_duration(end.as_nanosecond() - start.as_nanosecond())
    })
}

fn suspended(cron_job: &Value) -> String {
    match cron_job.at("spec.suspend").as_bool() {
        Some(true) => "True".into(),
        Some(false) => "False".into(),
        None => "<unset>".into(),
    }
}
