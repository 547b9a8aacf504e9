use super::*;

#[test]
fn bytes_are_read_as_go_does() {
    for (text, bytes) in [
        ("", &b""[..]),
        ("aGk=", b"hi"),
        ("aG\nk\r=\n", b"hi"),
        ("aGl=", b"hi"),
        ("/+8=", b"\xff\xef"),
    ] {
        assert_eq!(from_base64(text).unwrap(), bytes, "{text:?}");
    }
    assert_eq!(to_base64(b"hi"), "aGk=");
}

#[test]
fn invalid_base64_is_reported_at_the_same_offset_as_in_go() {
    for (text, at) in [
        ("*", 0),
        ("ab", 0),
        ("abc", 0),
        ("abcde", 4),
        ("abcdefg", 4),
        ("ab=", 3),
        ("ab=c", 2),
        ("=", 0),
        ("a===", 1),
        ("ab==c", 4),
        ("abc=d", 4),
        ("ab\n*", 3),
        ("ab\nc", 1),
        ("abcd====", 4),
        ("ab-_", 2),
    ] {
        let error = from_base64(text).unwrap_err().to_string();
        assert_eq!(
            error,
            format!("illegal base64 data at input byte {at}"),
            "{text:?}"
        );
    }
}
