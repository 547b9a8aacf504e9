use serde_json::json;

use super::select;

#[test]
fn generates_selector_and_labels() {
    let mut job = json!({"metadata": {"name": "a", "uid": "1"}, "spec": {"template": {
            "metadata": {"labels": {"job-name": "b"}}, "spec": {}}}});
    select(&mut job);
    let labels = json!({"job-name": "b", "batch.kubernetes.io/job-name": "a", "controller-uid": "1",
            "batch.kubernetes.io/controller-uid": "1"});
    assert_eq!(job["spec"]["template"]["metadata"]["labels"], labels);
    assert_eq!(
        job["spec"]["selector"],
        json!({"matchLabels": {"batch.kubernetes.io/controller-uid": "1"}})
    );
}

#[test]
fn keeps_a_manual_selector() {
    let mut job = json!({"spec": {"manualSelector": true}});
    let before = job.clone();
    select(&mut job);
    assert_eq!(job, before);
}
