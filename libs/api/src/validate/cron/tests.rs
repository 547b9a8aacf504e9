use super::*;

#[test]
fn schedules() {
    for text in [
        "* * * * *",
        "*/5 0-12/2 1,15 jan-MAR ?",
        "@daily",
        "@every 1h30m",
        "TZ=UTC 0 0 * * *",
    ] {
        assert_eq!(schedule(text), Ok(()), "{text}");
    }
    for (text, why) in [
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
        assert_eq!(schedule(text), Err(why.to_owned()), "{text}");
    }
}

#[test]
fn zones() {
    assert_eq!(zone_of("Europe/Berlin"), Ok(()));
    assert_eq!(
        zone_of("europe/berlin"),
        Err("unknown time zone europe/berlin".to_owned())
    );
}
