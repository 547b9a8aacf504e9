use super::*;

#[test]
fn durations_are_read_and_printed_as_go_does() {
    for (text, expected) in [
        ("1h15m30.918273645s", "1h15m30.918273645s"),
        ("0", "0s"),
        ("-1.5h", "-1h30m0s"),
        ("1us", "1µs"),
        ("100µs", "100µs"),
        (".5s", "500ms"),
        ("9223372036854775807ns", "2562047h47m16.854775807s"),
        ("-9223372036854775808ns", "-2562047h47m16.854775808s"),
        ("1.0000000000001s", "1s"),
        ("+5m", "5m0s"),
        ("1500ms", "1.5s"),
        ("-.3ns", "0s"),
    ] {
        assert_eq!(parse(text).map(format).as_deref(), Ok(expected));
    }
    for (text, expected) in [
        ("", r#"time: invalid duration """#),
        ("1", r#"time: missing unit in duration "1""#),
        ("3x", r#"time: unknown unit "x" in duration "3x""#),
        (".s", r#"time: invalid duration ".s""#),
        (
            "9223372036854775808ns",
            r#"time: invalid duration "9223372036854775808ns""#,
        ),
        ("3000000h", r#"time: invalid duration "3000000h""#),
    ] {
        assert_eq!(parse(text).unwrap_err().to_string(), expected);
    }
}

#[test]
fn durations_are_read_and_written_as_go_does() {
    let cases = [
        ("0", 0, "0s"),
        ("5s", 5_000_000_000, "5s"),
        ("2h", 7_200_000_000_000, "2h0m0s"),
        ("1h30m", 5_400_000_000_000, "1h30m0s"),
        ("1.5ms", 1_500_000, "1.5ms"),
        ("-1.25s", -1_250_000_000, "-1.25s"),
        ("100ns", 100, "100ns"),
        ("1m0.001s", 60_001_000_000, "1m0.001s"),
        ("3us", 3_000, "3µs"),
        (".5s", 500_000_000, "500ms"),
    ];
    for (text, nanos, written) in cases {
        assert_eq!(parse(text), Ok(nanos), "{text}");
        assert_eq!(format(nanos), written);
    }
    let refused = ["", "5", "s", "1x", "-", "9999999999h", "1.s.", "1s-1s"];
    for text in refused {
        assert!(parse(text).is_err(), "{text}");
    }
}

#[test]
fn durations_print_as_in_go() {
    for (nanos, text) in [
        (0, "0s"),
        (1, "1ns"),
        (1_100, "1.1µs"),
        (1_856_347, "1.856347ms"),
        (1_000_000_000, "1s"),
        (5_001_085_928, "5.001085928s"),
        (60_000_000_000, "1m0s"),
        (3_723_500_000_000, "1h2m3.5s"),
        (-1_500_000, "-1.5ms"),
    ] {
        assert_eq!(format(nanos), text);
        assert_eq!(parse(text), Ok(nanos));
    }
}

#[test]
fn durations_parse_as_in_go() {
    assert_eq!(parse("1.5h"), Ok(5_400_000_000_000));
    assert_eq!(parse("+.5s"), Ok(500_000_000));
    assert_eq!(parse("0"), Ok(0));
    for (text, error) in [
        ("", "time: invalid duration \"\""),
        ("x", "time: invalid duration \"x\""),
        (".s", "time: invalid duration \".s\""),
        ("3", "time: missing unit in duration \"3\""),
        ("3x", "time: unknown unit \"x\" in duration \"3x\""),
        ("9999999999h", "time: invalid duration \"9999999999h\""),
    ] {
        assert_eq!(parse(text).unwrap_err().to_string(), error);
    }
}

#[test]
fn non_negative_durations() {
    for (text, millis) in [
        ("5m0s", 300_000),
        ("1h30m", 5_400_000),
        ("100ms", 100),
        ("0", 0),
        ("1.5s", 1500),
    ] {
        assert_eq!(
            parse_non_negative(text),
            Ok(Duration::from_millis(millis)),
            "{text}"
        );
    }
    for text in ["", "5", "x", "5y", "-5s", "."] {
        assert!(parse_non_negative(text).is_err(), "{text}");
    }
}

#[test]
fn errors_escape_non_ascii_bytes() {
    let expected = r#"time: unknown unit "\xc2\xb5" in duration "1\xc2\xb5""#;
    assert_eq!(parse("1µ").unwrap_err().to_string(), expected);
}
