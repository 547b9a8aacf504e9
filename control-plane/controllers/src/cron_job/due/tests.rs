use serde_json::json;

use super::*;

#[test]
fn the_latest_time_since_the_last_job_counts() {
    let schedule = Schedule::parse("0 * * * *", None).unwrap();
    let now: Timestamp = "2026-01-01T10:30:00Z".parse().unwrap();
    for (last, deadline, expected, is_many) in [
        ("2026-01-01T10:00:00Z", None, None, false),
        (
            "2026-01-01T09:00:00Z",
            None,
            Some("2026-01-01T10:00:00Z"),
            false,
        ),
        (
            "2026-01-01T03:00:00Z",
            None,
            Some("2026-01-01T10:00:00Z"),
            false,
        ),
        (
            "2025-01-01T03:00:00Z",
            None,
            Some("2026-01-01T10:00:00Z"),
            true,
        ),
        ("2026-01-01T09:00:00Z", Some(60), None, false),
        (
            "2026-01-01T09:00:00Z",
            Some(3600),
            Some("2026-01-01T10:00:00Z"),
            false,
        ),
    ] {
        let cron = json!({"metadata": {}, "status": {"lastScheduleTime": last}, "spec": {
            "schedule": "", "jobTemplate": {}, "startingDeadlineSeconds": deadline}});
        let cron: CronJob = serde_json::from_value(cron).unwrap();
        let time = expected.map(|time| time.parse().unwrap());
        assert_eq!(
            latest(&cron, &schedule, now),
            Due { time, is_many },
            "{last} {deadline:?}"
        );
    }
}
