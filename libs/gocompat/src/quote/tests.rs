use super::*;

#[test]
fn text_is_quoted_as_in_go() {
    let quoted = [
        ("a\"b\\", r#""a\"b\\""#),
        ("\n\r\t\x07\x08\x0b\x0c", r#""\n\r\t\a\b\v\f""#),
        ("\0\x1f\x7f", r#""\x00\x1f\x7f""#),
        ("ä日😀", "\"ä日😀\""),
        // A combining mark is printable, a no-break space and a byte order mark are not.
        (
            "e\u{301}\u{a0}\u{feff}\u{e0001}",
            "\"e\u{301}\\u00a0\\ufeff\\U000e0001\"",
        ),
    ];
    for (text, expected) in quoted {
        assert_eq!(quote(text), expected);
    }
}

#[test]
fn quoting_keeps_every_byte() {
    for (bytes, text) in [
        (&b"foo"[..], r#""foo""#),
        (b"\"\\\n\t\x07\x0b\x00\x7f", r#""\"\\\n\t\a\v\x00\x7f""#),
        (b"\xff\xc3", r#""\xff\xc3""#),
        ("é✓😀\u{a0}\u{200b}".as_bytes(), r#""é✓😀\u00a0\u200b""#),
    ] {
        assert_eq!(quote(bytes), text);
        let back = unquote(text.as_bytes());
        assert_eq!(back.as_deref(), Some(bytes));
    }
}

#[test]
fn only_literals_are_unquoted() {
    assert_eq!(unquote(b"`a\\n`").as_deref(), Some(&b"a\\n"[..]));
    assert_eq!(
        unquote(b"\"\\101\\u00e9\"").as_deref(),
        Some("Aé".as_bytes())
    );
    for text in [
        "",
        "\"",
        "a",
        "'a'",
        "\"a",
        "\"\\q\"",
        "\"\\x1\"",
        "\"\\400\"",
        "\"\\ud800\"",
        "\"a\"b\"",
    ] {
        assert_eq!(unquote(text.as_bytes()), None, "{text}");
    }
}

#[test]
fn combining_marks_of_every_script_are_printable() {
    assert_eq!(quote("\u{941}\u{5b4}"), "\"\u{941}\u{5b4}\"");
    assert_eq!(quote("\u{85}\u{2028}"), r#""\u0085\u2028""#);
}

#[test]
fn quotes_and_backslashes_are_printable() {
    assert!(['"', '\'', '\\', ' '].into_iter().all(is_printable));
    assert!(!['\n', '\x7f', '\u{a0}'].into_iter().any(is_printable));
}
