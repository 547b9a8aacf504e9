use std::sync::atomic::{AtomicUsize, Ordering};

use k8s_openapi::api::core::v1::PodStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::*;

fn ready(since: i64) -> Pod {
    let condition = PodCondition {
        type_: "Ready".to_owned(),
        status: "True".to_owned(),
        last_transition_time: Some(Time(Timestamp::from_second(since).unwrap())),
        ..PodCondition::default()
    };
    Pod {
        status: Some(PodStatus {
            conditions: Some(vec![condition]),
            ..PodStatus::default()
        }),
        ..Pod::default()
    }
}

#[test]
fn a_pod_is_available_once_it_was_ready_for_long_enough() {
    let now = Timestamp::from_second(100).unwrap();
    for (since, seconds, expected, left) in [
        (100, 0, true, None),
        (100, 10, false, Some(10)),
        (91, 10, false, Some(1)),
        (90, 10, true, Some(0)),
    ] {
        let pod = ready(since);
        assert_eq!(
            is_available(&pod, seconds, now),
            expected,
            "{since} {seconds}"
        );
        let left = left.map(Duration::from_secs);
        assert_eq!(available_in(&pod, seconds, now), left);
    }
    assert!(!is_available(&Pod::default(), 0, now));
}

#[tokio::test]
async fn what_fails_for_all_is_tried_once() {
    let tried = AtomicUsize::new(0);
    let failing = slow_start(100, async |_| {
        tried.fetch_add(1, Ordering::Relaxed);
        Err(Error::Malformed("no".to_owned()))
    });
    assert!(failing.await.is_err());
    assert_eq!(tried.load(Ordering::Relaxed), 1);
    let all = AtomicUsize::new(0);
    slow_start(100, async |_| {
        all.fetch_add(1, Ordering::Relaxed);
        Ok(())
    })
    .await
    .unwrap();
    assert_eq!(all.load(Ordering::Relaxed), 100);
}

#[test]
fn trimming_keeps_what_controllers_read() {
    let status = |name, restarts| json!({"name": name, "restartCount": restarts, "image": "i", "imageID": "", "ready": true});
    let trimmed = |phase| {
        let mut pod: Pod = serde_json::from_value(json!({
            "spec": {"containers": [
                {"name": "a", "ports": [{"containerPort": 1}]},
                {"name": "b", "ports": [{"containerPort": 2, "name": "web"}], "args": ["x"]},
            ]},
            "status": {
                "phase": phase,
                "conditions": [{"type": "Custom", "status": "True"}, {"type": "Ready", "status": "True"}],
                "containerStatuses": [status("a", 3), status("b", 0)],
            },
        }))
        .unwrap();
        trim(&mut pod);
        serde_json::to_value(pod).unwrap()
    };
    let running = trimmed("Running");
    assert_eq!(
        running["spec"]["containers"],
        json!([{"name": "b", "ports": [{"containerPort": 2, "name": "web"}]}])
    );
    assert_eq!(
        running["status"],
        json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [status("a", 3)]})
    );
    let failed = trimmed("Failed");
    assert_eq!(failed["status"]["conditions"][0]["type"], "Custom");
    assert_eq!(failed["status"]["containerStatuses"][1], status("b", 0));
}
