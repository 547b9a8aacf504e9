use super::{quoted, quoted_list};

#[test]
fn quotes_strings_like_go() {
    assert_eq!(quoted("a\"b\\c\n\t"), r#""a\"b\\c\n\t""#);
    assert_eq!(quoted("\u{1}\u{7f}\u{85}"), r#""\x01\x7f\u0085""#);
    assert_eq!(quoted("ü世e\u{301}"), "\"ü世e\u{301}\"");
    assert_eq!(quoted("\u{a0}\u{e0001}"), r#""\u00a0\U000e0001""#);
    assert_eq!(quoted_list(&["a", "b c"]), r#"["a" "b c"]"#);
    assert_eq!(quoted_list::<&str>(&[]), "[]");
}
