use serde_json::json;

use super::*;

fn texts(errors: Vec<Error>) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

fn job() -> Value {
    let labels = json!({"controller-uid": "1", "job-name": "a", "batch.kubernetes.io/controller-uid": "1",
        "batch.kubernetes.io/job-name": "a"});
    json!({"metadata": {"name": "a", "uid": "1"}, "spec": {
        "manualSelector": false, "suspend": false, "completions": 1, "parallelism": 1, "completionMode": "NonIndexed",
        "podReplacementPolicy": "TerminatingOrFailed",
        "selector": {"matchLabels": {"batch.kubernetes.io/controller-uid": "1"}},
        "template": {"metadata": {"labels": labels}, "spec": {"dnsPolicy": "ClusterFirst", "terminationGracePeriodSeconds": 30, "restartPolicy": "Never",
            "containers": [{"name": "a", "image": "b", "imagePullPolicy": "Always", "terminationMessagePolicy": "File"}]}}}})
}

#[test]
fn new_jobs() {
    assert_eq!(check(&job()), []);
    let mut invalid = job();
    invalid["spec"]["parallelism"] = json!(-1);
    invalid["spec"]["template"]["spec"]["restartPolicy"] = json!("Always");
    invalid["spec"]["template"]["metadata"]["labels"]["job-name"] = json!("b");
    let found = texts(check(&invalid));
    assert!(found[0].starts_with("spec.template.metadata.labels[job-name]: Invalid value: {"));
    assert!(found[0].ends_with(": must be 'a'"));
    assert_eq!(
        found[1..],
        [
            "spec.parallelism: Invalid value: -1: must be greater than or equal to 0",
            "spec.template.spec.restartPolicy: Required value: valid values: \"OnFailure\", \"Never\"",
        ]
    );
}

#[test]
fn indexes() {
    let mut invalid = job();
    invalid["spec"]["completionMode"] = json!("Indexed");
    invalid["spec"]["maxFailedIndexes"] = json!(2);
    invalid["metadata"]["name"] = json!("a".repeat(62));
    invalid["spec"]["manualSelector"] = json!(true);
    assert_eq!(
        texts(check(&invalid)),
        [
            "spec.backoffLimitPerIndex: Required value: when maxFailedIndexes is specified"
                .to_owned(),
            "spec.maxFailedIndexes: Invalid value: 2: must be less than or equal to completions"
                .to_owned(),
            format!(
                "metadata.name: Invalid value: \"{0}\": will not able to create pod with invalid DNS label: {0}-0",
                "a".repeat(62)
            ),
        ]
    );
}

#[test]
fn templates_are_immutable() {
    let old = job();
    let mut new = job();
    new["spec"]["template"]["spec"]["containers"][0]["image"] = json!("c");
    new["spec"]["completions"] = json!(2);
    let found = texts(update(&new, &old));
    assert_eq!(
        found[0],
        "spec.completions: Invalid value: 2: field is immutable"
    );
    assert!(found[1].starts_with("spec.template: Invalid value: {"));
    assert_eq!(found.len(), 2);
}

#[test]
fn a_suspended_job_may_change_its_scheduling() {
    let mut old = job();
    old["spec"]["suspend"] = json!(true);
    let mut new = old.clone();
    let spec = &mut new["spec"]["template"]["spec"];
    spec["nodeSelector"] = json!({"a": "b"});
    spec["affinity"] = json!({"nodeAffinity": {}});
    spec["containers"][0]["resources"] = json!({"limits": {"cpu": "1"}});
    assert_eq!(update(&new, &old), []);
    let mut invalid = new.clone();
    invalid["spec"]["template"]["spec"]["containers"][0]["image"] = json!("c");
    let found = texts(update(&invalid, &old));
    assert!(found[0].starts_with("spec.template.spec: Invalid value: {"));
    old["status"]["active"] = json!(1);
    assert_eq!(update(&new, &old).len(), 1);
}

#[test]
fn managers() {
    let mut errors = Vec::new();
    domain_path("a", &Path::new("m"), &mut errors);
    domain_path("a.b/c d", &Path::new("m"), &mut errors);
    domain_path("a.b/c", &Path::new("m"), &mut errors);
    assert_eq!(
        texts(errors),
        [
            "m: Invalid value: \"a\": must be a domain-prefixed path (such as \"acme.io/foo\")",
            "m: Invalid value: \"c d\": Invalid path (regex used for validation is '[A-Za-z0-9/\\-._~%!$&'()*+,;=:]+')",
        ]
    );
}
