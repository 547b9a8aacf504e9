//! Go's text forms against values printed by Go itself.

use super::{bytes::human, number};

#[test]
fn sizes_have_at_most_two_digits_and_a_half() {
    for (size, text) in [
        (0, "0 B"),
        (9, "9 B"),
        (10, "10 B"),
        (999, "999 B"),
        (1000, "1.0 kB"),
        (20_480, "20 kB"),
        (9_999, "10 kB"),
        (2_147_483_648, "2.1 GB"),
        (82_854_982, "83 MB"),
        (u64::MAX, "18 EB"),
    ] {
        assert_eq!(human(size), text);
    }
}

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
        assert_eq!(number::parse_int(text.as_bytes(), 0), Ok(value), "{text}");
    }
    for text in ["", "-", "1_", "_1", "1__0", "0x", "08", " 1", "1e3"] {
        assert!(number::parse_int(text.as_bytes(), 0).is_err(), "{text}");
    }
    assert_eq!(number::parse_int(b"7f", 16), Ok(0x7f));
    assert!(number::parse_int(b"0x7f", 16).is_err());
    assert!(number::parse_int(b"1_0", 10).is_err());
    assert!(number::parse_int(b"-9223372036854775809", 10).is_err());
}
