use serde_json::json;

use super::*;

#[test]
fn the_most_recent_missed_time_is_due() {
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

#[test]
fn an_uneven_schedule_catches_up_with_its_last_time_only() {
    let cron = json!({"metadata": {}, "status": {"lastScheduleTime": "2020-01-01T00:00:00Z"},
        "spec": {"schedule": "", "jobTemplate": {}}});
    let cron: CronJob = serde_json::from_value(cron).unwrap();
    let now = "2026-01-04T10:30:20Z".parse().unwrap();
    for (schedule, expected) in [
        ("* 4 * * *", "2026-01-04T04:59:00Z"),
        ("*/5 9-17 * * 1-5", "2026-01-02T17:55:00Z"),
        ("* * 29 2 *", "2024-02-29T23:59:00Z"),
        ("* * * * *", "2026-01-04T10:30:00Z"),
    ] {
        let due = latest(&cron, &Schedule::parse(schedule, Some("UTC")).unwrap(), now);
        assert_eq!(
            (due.time, due.is_many),
            (expected.parse().ok(), true),
            "{schedule}"
        );
    }
}
