use super::*;

#[test]
fn only_a_reference_has_a_fragment_or_is_relative() {
    let parts = Parts {
        scheme: "HTTP",
        user: Some("a:b@c"),
        host: "[::1]:2",
        path: "/d%20",
        is_opaque: false,
        query: Some("e"),
    };
    let text = "HTTP://a:b@c@[::1]:2/d%20?e#f";
    assert_eq!(split(text, Form::Reference), Ok(parts));
    assert_eq!(split(text, Form::Request).unwrap().query, Some("e#f"));
    assert_eq!(split("//a/b", Form::Reference).unwrap().host, "a");
    assert_eq!(split("//a/b", Form::Request).unwrap().path, "//a/b");
    assert!(split("localhost:1", Form::Request).unwrap().is_opaque);
    assert_eq!(split("a", Form::Request), Err(Problem::Relative));
    let problem = split("10.0.0.1:1", Form::Reference).unwrap_err();
    assert_eq!(problem, Problem::ColonInFirstSegment);
}

#[test]
fn hosts_that_members_may_have_stored_pass() {
    for host in ["[10.0.0.1]:1", "[fe80::1%eth0]:1", "a:b:1", ""] {
        assert_eq!(check_host(host), Ok(()), "{host}");
    }
    let error = check_host("a:b").unwrap_err().of("//a:b").to_string();
    assert_eq!(error, r#"parse "//a:b": invalid port ":b" after host"#);
    assert_eq!(check_host("a b"), Err(Problem::HostCharacter(*b" ")));
}

#[test]
fn every_byte_survives_escaping() {
    let bytes = Vec::from_iter(0..=u8::MAX);
    assert_eq!(unescape(escape_path(&bytes).as_bytes()).unwrap(), bytes);
    let escaped = escape_query(&bytes);
    assert_eq!(unescape_query(escaped.as_bytes()).unwrap(), bytes);
    assert_eq!(
        unescape_query(b"%+1"),
        Err(Problem::Escape(b"%+1".to_vec()))
    );
}
