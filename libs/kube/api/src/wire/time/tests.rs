use super::*;

#[test]
fn timestamps_are_read_and_printed_as_go_does() {
    for (text, expected) in [
        ("2020-01-02T03:04:05Z", "2020-01-02T03:04:05Z"),
        ("2020-01-02T3:04:05Z", "2020-01-02T03:04:05Z"),
        (
            "2020-01-02T03:04:05.999999999+01:30",
            "2020-01-02T01:34:05Z",
        ),
        ("2020-01-02T03:04:05,5Z", "2020-01-02T03:04:05Z"),
        ("2024-02-29T23:59:59-00:01", "2024-03-01T00:00:59Z"),
        ("1969-12-31T23:59:59Z", "1969-12-31T23:59:59Z"),
        ("9999-12-31T23:59:59-23:59", "10000-01-01T23:58:59Z"),
        ("0000-01-01T00:00:00+01:00", "-0001-12-31T23:00:00Z"),
    ] {
        assert_eq!(parse(text).map(UnixTime::print).as_deref(), Ok(expected));
    }
    assert!(parse("0001-01-01T00:00:00Z").unwrap().is_zero());
}

#[test]
fn timestamp_errors_match_go() {
    for (text, expected) in [
        (
            "2020-02-30T03:04:05Z",
            r#""2020-02-30T03:04:05Z": day out of range"#,
        ),
        (
            "2020-13-01T00:00:00Z",
            r#""2020-13-01T00:00:00Z": month out of range"#,
        ),
        (
            "2020-01-02T24:00:00Z",
            r#""2020-01-02T24:00:00Z": hour out of range"#,
        ),
        (
            "2020-01-02T03:04:05Zx",
            r#""2020-01-02T03:04:05Zx": extra text: "x""#,
        ),
        (
            "2020-01-02T03:04:05+25:00",
            r#""2020-01-02T03:04:05+25:00": time zone offset hour out of range"#,
        ),
        (
            "",
            r#""" as "2006-01-02T15:04:05Z07:00": cannot parse "" as "2006""#,
        ),
        (
            "é\"",
            r#""\xc3\xa9\"" as "2006-01-02T15:04:05Z07:00": cannot parse "\xc3\xa9\"" as "2006""#,
        ),
        (
            "2020-01-02 03:04:05Z",
            r#""2020-01-02 03:04:05Z" as "2006-01-02T15:04:05Z07:00": cannot parse " 03:04:05Z" as "T""#,
        ),
        (
            "2020-01-02T03:04:05",
            r#""2020-01-02T03:04:05" as "2006-01-02T15:04:05Z07:00": cannot parse "" as "Z07:00""#,
        ),
    ] {
        assert_eq!(
            parse(text).unwrap_err().to_string(),
            format!("parsing time {expected}")
        );
    }
}

#[test]
fn timestamps_to_the_microsecond_have_six_digits() {
    let text = "2020-01-02T03:04:05.123456Z";
    assert_eq!(parse_micro(text).unwrap().print_micro(), text);
    for (text, expected) in [
        ("2020-01-02T03:04:05Z", r#""Z" as ".000000""#),
        ("2020-01-02T03:04:05.12345Z", r#"".12345Z" as ".000000""#),
        ("2020-01-02T03:04:05.1234567Z", r#""7Z" as "Z07:00""#),
    ] {
        let error = parse_micro(text).unwrap_err().to_string();
        assert!(
            error.ends_with(&format!("cannot parse {expected}")),
            "{error}"
        );
    }
}

#[test]
fn days_and_dates_are_each_others_inverse() {
    for day in (-800_000..800_000).step_by(97) {
        let (year, month, date) = civil(day);
        assert_eq!(days(year, month, date), day);
    }
}
