//! Strategies of Job and CronJob. A new Job gets a selector and pod labels that no other Job has.

#[cfg(test)]
mod tests;

use serde_json::{Value, json};

use super::deletion::{Deletion, Propagation};
use super::strategy::Strategy;

pub(super) const JOB: Strategy = Strategy {
    pod_template: Some("/spec/template"),
    disabled: &[&["/spec/scheduling"]],
    prepare_create: |_, new| select(new),
    deletion: Deletion {
        default_propagation: Some(Propagation::Orphan),
        default_propagation_warning: Some(
            "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove \
             them or set propagationPolicy=Orphan to suppress this warning",
        ),
        ..Deletion::DEFAULT
    },
    ..Strategy::SPEC_AND_STATUS
};

pub(super) const CRON_JOB: Strategy = Strategy {
    pod_template: Some("/spec/jobTemplate/spec/template"),
    disabled: &[&["/spec/jobTemplate/spec/scheduling"]],
    ..Strategy::SPEC_AND_STATUS
};

/// Labels of a job's pods that name the job; the first is the older form.
const NAMES: [&str; 2] = ["job-name", "batch.kubernetes.io/job-name"];
/// The labels that hold a Job's UID on its pods. The Job selects by the second.
const UIDS: [&str; 2] = ["controller-uid", "batch.kubernetes.io/controller-uid"];

/// Generates a new Job's selector and template labels, unless it has `manualSelector`. Values that the client set are
/// kept, so that validation can reject them.
pub(crate) fn select(job: &mut Value) {
    let spec = &job["spec"];
    if !spec.is_object() || spec["manualSelector"] == true {
        return;
    }
    let text = |field: &str| Value::from(crate::object::metadata_str(job, field));
    let (name, uid) = (text("name"), text("uid"));
    let template = &mut job["spec"]["template"];
    if template.is_null() {
        *template = json!({});
    }
    let labels = &mut template["metadata"]["labels"];
    for key in NAMES {
        add(labels, key, &name);
    }
    for key in UIDS {
        add(labels, key, &uid);
    }
    add(&mut job["spec"]["selector"]["matchLabels"], UIDS[1], &uid);
}

/// Inserts a key unless it exists.
fn add(map: &mut Value, key: &str, value: &Value) {
    if map.is_null() {
        *map = json!({});
    }
    if let Some(map) = map.as_object_mut() {
        map.entry(key).or_insert_with(|| value.clone());
    }
}
