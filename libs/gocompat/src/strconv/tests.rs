use super::*;

#[test]
fn numbers_parse_as_in_go() {
    for (text, value) in [
        ("0", 0),
        ("-0x10", -16),
        ("0b11", 3),
        ("0o17", 15),
        ("017", 15),
        ("1_000", 1000),
        ("-9223372036854775808", i64::MIN),
        ("+5", 5),
    ] {
        assert_eq!(parse_int(text.as_bytes(), 0), Ok(value), "{text}");
    }
    for text in ["", "-", "1_", "_1", "1__0", "0x", "08", " 1", "1e3"] {
        assert!(parse_int(text.as_bytes(), 0).is_err(), "{text}");
    }
    assert_eq!(parse_int(b"7f", 16), Ok(0x7f));
    assert!(parse_int(b"0x7f", 16).is_err());
    assert!(parse_int(b"1_0", 10).is_err());
    assert!(parse_int(b"-9223372036854775809", 10).is_err());
}

#[test]
fn errors_have_gos_messages() {
    assert_eq!(
        parse_bool(b"yes").unwrap_err().to_string(),
        r#"strconv.ParseBool: parsing "yes": invalid syntax"#
    );
    assert_eq!(
        parse_int(b"\xff", 0).unwrap_err().to_string(),
        r#"strconv.ParseInt: parsing "\xff": invalid syntax"#
    );
    assert_eq!(
        parse_uint::<u32>(b"4294967296", 0).unwrap_err().to_string(),
        r#"strconv.ParseUint: parsing "4294967296": value out of range"#
    );
}

#[test]
fn unsigned_numbers_take_prefixes_but_no_sign() {
    for (text, value) in [
        ("0X_fF", 255),
        ("0_7", 7),
        ("00", 0),
        ("18446744073709551615", u64::MAX),
    ] {
        assert_eq!(parse_uint(text.as_bytes(), 0), Ok(value), "{text}");
    }
    for text in ["+1", "-0", "0_", "0x_", "0_x1"] {
        let error = parse_uint::<u64>(text.as_bytes(), 0).unwrap_err();
        assert_eq!(error.kind, ErrorKind::Syntax, "{text}");
    }
}
