use serde_json::json;

use super::*;

fn texts(errors: Vec<Error>) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

fn of(schedule: &str, zone: Value) -> Value {
    json!({"metadata": {"name": "a"}, "spec": {"schedule": schedule, "timeZone": zone,
            "concurrencyPolicy": "Allow", "jobTemplate": {"spec": {"template": {"spec": {"dnsPolicy": "ClusterFirst", "terminationGracePeriodSeconds": 30, "restartPolicy": "Never",
            "containers": [{"name": "a", "image": "b", "imagePullPolicy": "Always", "terminationMessagePolicy": "File"}]}}}}}})
}

#[test]
fn schedules() {
    assert_eq!(check(&of("*/5 * * * *", json!("Europe/Berlin"))), []);
    assert_eq!(
        texts(check(&of("x", json!("Mars/One")))),
        [
            "spec.schedule: Invalid value: \"x\": expected exactly 5 fields, found 1: [x]",
            "spec.timeZone: Invalid value: \"Mars/One\": unknown time zone Mars/One",
        ]
    );
    let zoned = of("TZ=UTC 0 0 * * *", Value::Null);
    assert_eq!(
        texts(check(&zoned)),
        [
            "spec.schedule: Invalid value: \"TZ=UTC 0 0 * * *\": cannot use TZ or CRON_TZ in schedule, use timeZone field instead"
        ]
    );
    assert_eq!(update(&zoned, &zoned), []);
}

#[test]
fn name_length_allows_for_the_job_suffix() {
    let mut long = of("@daily", Value::Null);
    long["metadata"]["name"] = "a".repeat(53).into();
    assert!(texts(check(&long))[0].ends_with(": must be no more than 52 characters"));
}
