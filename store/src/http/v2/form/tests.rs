use super::*;

fn read(method: Method, query: &str, body: &str) -> Result<Form, Error> {
    let uri = format!("/v2/keys/a?{query}").parse().unwrap();
    let kind = "application/x-www-form-urlencoded";
    Form::read(&method, &uri, kind, body.as_bytes())
}

#[test]
fn the_body_takes_precedence_over_the_query() {
    let form = read(Method::PUT, "value=query&dir=T", "value=a+b%26&ttl=").unwrap();
    assert_eq!(form.get("value"), Some("a b&"));
    assert_eq!(form.get("ttl"), Some(""));
    assert_eq!((form.flag("dir"), form.flag("wait")), (Ok(true), Ok(false)));
    assert_eq!(
        read(Method::DELETE, "", "value=a").unwrap().get("value"),
        None
    );
}

#[test]
fn errors_have_gos_messages() {
    let error = |query| read(Method::GET, query, "").unwrap_err().to_string();
    assert_eq!(error("a=%zz"), "invalid URL escape \"%zz\"");
    assert_eq!(error("a=1;b=2"), "invalid semicolon separator in query");
    let form = read(Method::GET, "a=%2B5&b=yes&c=99999999999999999999", "").unwrap();
    assert_eq!((form.number("a"), form.number("c")), (Err(()), Err(())));
    assert_eq!(form.flag("b"), Err(()));
}

#[test]
fn the_fields_are_limited() {
    read(Method::PUT, "", &"a&".repeat(FIELDS_MAX)).unwrap();
    read(Method::PUT, "b", &"a&".repeat(FIELDS_MAX)).unwrap_err();
}
