use super::*;

#[test]
fn the_next_time_is_found() {
    for (schedule, zone, from, expected) in [
        (
            "* * * * *",
            "UTC",
            "2026-01-01T00:00:30Z",
            "2026-01-01T00:01:00Z",
        ),
        (
            "*/15 * * * *",
            "UTC",
            "2026-01-01T00:45:00Z",
            "2026-01-01T01:00:00Z",
        ),
        (
            "30 4 1,15 * *",
            "UTC",
            "2026-01-01T05:00:00Z",
            "2026-01-15T04:30:00Z",
        ),
        // Either kind of day is enough: the 13th, or a Friday.
        (
            "0 0 13 * fri",
            "UTC",
            "2026-01-10T00:00:00Z",
            "2026-01-13T00:00:00Z",
        ),
        (
            "0 0 13 * fri",
            "UTC",
            "2026-01-13T00:00:00Z",
            "2026-01-16T00:00:00Z",
        ),
        // A stepped wildcard is a restriction, too: an odd day, or a Friday.
        (
            "0 0 */2 * fri",
            "UTC",
            "2026-01-13T00:00:00Z",
            "2026-01-15T00:00:00Z",
        ),
        (
            "0 0 * * fri",
            "UTC",
            "2026-01-13T00:00:00Z",
            "2026-01-16T00:00:00Z",
        ),
        (
            "0 0 29 2 *",
            "UTC",
            "2026-01-01T00:00:00Z",
            "2028-02-29T00:00:00Z",
        ),
        (
            "@yearly",
            "UTC",
            "2026-01-01T00:00:00Z",
            "2027-01-01T00:00:00Z",
        ),
        (
            "@every 1h30m",
            "UTC",
            "2026-01-01T00:00:00Z",
            "2026-01-01T01:30:00Z",
        ),
        (
            "0 9 * * *",
            "Europe/Berlin",
            "2026-07-01T00:00:00Z",
            "2026-07-01T07:00:00Z",
        ),
        // Daylight saving time skips 02:30 on this day.
        (
            "30 2 * * *",
            "Europe/Berlin",
            "2026-03-28T12:00:00Z",
            "2026-03-30T00:30:00Z",
        ),
        (
            "TZ=Asia/Tokyo 0 9 * * *",
            "UTC",
            "2026-01-01T12:00:00Z",
            "2026-01-02T00:00:00Z",
        ),
    ] {
        let parsed = Schedule::parse(schedule, Some(zone)).unwrap();
        let found = parsed.after(from.parse().unwrap());
        assert_eq!(
            found,
            Some(expected.parse().unwrap()),
            "{schedule} {zone} {from}"
        );
    }
    let never = Schedule::parse("0 0 30 2 *", Some("UTC")).unwrap();
    assert_eq!(never.after(Timestamp::UNIX_EPOCH), None);
}

#[test]
fn times_are_shown_in_their_zone() {
    let time: Timestamp = "2026-07-01T07:00:00Z".parse().unwrap();
    let show = |zone| Schedule::parse("@daily", Some(zone)).unwrap().show(time);
    assert_eq!(show("UTC"), "2026-07-01T07:00:00Z");
    assert_eq!(show("Europe/Berlin"), "2026-07-01T09:00:00+02:00");
}

#[test]
fn invalid_schedules_are_rejected() {
    for text in [
        "",
        "* * * *",
        "60 * * * *",
        "5-1 * * * *",
        "*/0 * * * *",
        "@often",
        "@every x",
        "a * * * *",
    ] {
        assert!(Schedule::parse(text, None).is_err(), "{text}");
    }
    assert!(Schedule::parse("@daily", Some("Nowhere")).is_err());
}

#[test]
fn validation_errors_match_kubernetes() {
    for text in [
        "* * * * *",
        "*/5 0-12/2 1,15 jan-MAR ?",
        "@daily",
        "@every 1h30m",
        "TZ=UTC 0 0 * * *",
    ] {
        assert_eq!(validate(text), Ok(()), "{text}");
    }
    for (text, reason) in [
        ("", "empty spec string"),
        ("* * *", "expected exactly 5 fields, found 3: [* * *]"),
        ("60 * * * *", "end of range (60) above maximum (59): 60"),
        ("* * 0 * *", "beginning of range (0) below minimum (1): 0"),
        (
            "5-1 * * * *",
            "beginning of range (5) beyond end of range (1): 5-1",
        ),
        (
            "*/0 * * * *",
            "step of range should be a positive number: */0",
        ),
        ("1-2-3 * * * *", "too many hyphens: 1-2-3"),
        ("1/2/3 * * * *", "too many slashes: 1/2/3"),
        (
            "a * * * *",
            "failed to parse int from a: strconv.Atoi: parsing \"a\": invalid syntax",
        ),
        ("@often", "unrecognized descriptor: @often"),
        (
            "TZ=Nowhere * * * * *",
            "provided bad location Nowhere: unknown time zone Nowhere",
        ),
    ] {
        assert_eq!(validate(text).unwrap_err().to_string(), reason, "{text}");
    }
}

#[test]
fn time_zones_are_case_sensitive() {
    assert_eq!(time_zone("Europe/Berlin").map(drop), Ok(()));
    assert_eq!(
        time_zone("europe/berlin").unwrap_err().to_string(),
        "unknown time zone europe/berlin"
    );
}

#[test]
fn every_schedule_that_validates_can_run() {
    for text in [
        "*-5 * * * *",
        "TZ=Local @daily",
        "TZ= @daily",
        "0/9223372036854775807 * * * *",
    ] {
        assert_eq!(validate(text), Ok(()), "{text}");
        let schedule = Schedule::parse(text, None).unwrap();
        assert!(schedule.after(Timestamp::UNIX_EPOCH).is_some(), "{text}");
    }
}

#[test]
fn mutated_schedules_only_move_forward() {
    let seeds = [
        "*/10 8-18 * * mon-fri",
        "5,35 0 1-7/2 jan-OCT ?",
        "CRON_TZ=Europe/Berlin 30 2 * * *",
        "@every 1h2m3.5s",
        "@weekly",
    ];
    let parse = |text: &str| Schedule::parse(text, Some("UTC"));
    assert!(seeds.iter().all(|it| parse(it).is_ok()));
    // Half a second before daylight saving time ends in Berlin, which repeats an hour.
    let start: Timestamp = "2026-10-25T00:59:59.5Z".parse().unwrap();
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        if let Ok(schedule) = parse(&String::from_utf8_lossy(bytes))
            && let Some(next) = schedule.after(start)
        {
            assert!(next > start, "{next}");
            assert!(schedule.after(next).is_none_or(|it| it > next), "{next}");
        }
    });
}
