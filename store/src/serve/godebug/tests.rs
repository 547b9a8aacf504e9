use super::*;

#[test]
fn a_field_has_gos_format() {
    assert_eq!(
        line(":authority", b"localhost:20000"),
        "http2: decoded hpack field header field \":authority\" = \"localhost:20000\"\n"
    );
    assert_eq!(
        line("a", b"\"\xff"),
        "http2: decoded hpack field header field \"a\" = \"\\\"\\xff\"\n"
    );
}
