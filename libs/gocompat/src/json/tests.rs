use super::{Document, Error, Value};

/// Reads `struct { C struct { User string; Env []string; Labels map[string]string } }`.
fn read(bytes: &[u8]) -> Result<String, Error> {
    let document = Document::parse(bytes)?;
    let config = document.root().object()?.field("C").object()?;
    let user = config.field("User").string()?;
    let env = config.field("Env").list(Value::string)?;
    let labels = config.field("Labels").string_map()?;
    Ok(format!("{user} {env:?} {labels:?}"))
}

#[test]
fn documents_are_read_as_go_reads_them() {
    for (text, expected) in [
        (r#" null "#, " [] {}"),
        (r#"{"c": {"User": "a", "uSER": "b"}}"#, "b [] {}"),
        (r#"{"c": {"user": "a", "User": "b"}}"#, "b [] {}"),
        (r#"{"c": {"u\u017fer": "a", "User": null }}"#, "a [] {}"),
        (r#"{"c": {"user": "a"}, "c": null, "C": {}}"#, "a [] {}"),
        (r#"{"c": {"env": ["a"], "env": null}}"#, " [] {}"),
        (r#"{"c": {"env": [null, "a"]}}"#, r#" ["", "a"] {}"#),
        (
            r#"{"c": {"labels": {"a": "1", "A": "2"}, "labels": {"a": null}}}"#,
            r#" [] {"A": "2", "a": ""}"#,
        ),
        (
            r#"{"\ud800": 1e999, "c": {"user": "a\ud800b"}}"#,
            "a\u{fffd}b [] {}",
        ),
    ] {
        assert_eq!(read(text.as_bytes()).unwrap(), expected, "{text}");
    }
    let cut_off = read(b"{\"c\": {\"user\": \"\xe2\x82\"}}");
    assert_eq!(cut_off.unwrap(), "\u{fffd}\u{fffd} [] {}");
}

#[test]
fn errors_name_the_field_but_not_its_value() {
    for (text, expected) in [
        (r#""secret""#, "the document must be an object"),
        (
            r#"{"c": {"user": 7, "User": ""}}"#,
            "C.User must be a string",
        ),
        (r#"{"c": {"env": "secret"}}"#, "C.Env must be an array"),
        (r#"{"c": {"env": ["", [97]]}}"#, "C.Env[1] must be a string"),
        (
            r#"{"c": {"labels": {"a": 1}}}"#,
            r#"C.Labels["a"] must be a string"#,
        ),
        (
            "{} secret",
            "invalid JSON: trailing characters at line 1 column 4",
        ),
    ] {
        assert_eq!(read(text.as_bytes()).unwrap_err().to_string(), expected);
    }
    assert!(Document::parse_first(b"{} more").is_ok());
}

/// Compares all but booleans and fractions, which cannot be read.
fn assert_same(value: &Value<'_>, expected: &serde_json::Value) {
    assert_eq!(value.is_null(), expected.is_null());
    match expected {
        serde_json::Value::Null => {}
        serde_json::Value::String(text) => assert_eq!(&value.string().unwrap(), text),
        serde_json::Value::Array(expected) => {
            let items = value.list(|it| Ok(it.occurrences[0])).unwrap();
            assert_eq!(items.len(), expected.len());
            for (raw, expected) in items.into_iter().zip(expected) {
                assert_same(&Value::single(String::new(), raw), expected);
            }
        }
        serde_json::Value::Object(expected) => {
            assert_eq!(value.entries().unwrap().count(), expected.len());
            for (key, member) in value.entries().unwrap() {
                assert_same(&member, &expected[&key]);
            }
        }
        other => assert_eq!(value.integer().ok(), other.as_i64()),
    }
}

#[test]
fn mutated_documents_are_read_as_serde_json_reads_them() {
    let seeds = [
        r#"{"c": {"User": "web", "Env": ["A=\"b\"\n", null], "Labels": {"a": "1", "a": "2"}}}"#,
        r#" [{"size": 1024, "ratio": -1.5e3, "empty": true}, "é\u00e9\ud83d\ude00", []] "#,
    ];
    assert!(
        seeds
            .iter()
            .all(|it| Document::parse(it.as_bytes()).is_ok())
    );
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        // Broken Unicode, which serde_json rejects, reaches only this call.
        let _ = read(bytes);
        if let Ok(expected) = serde_json::from_slice::<serde_json::Value>(bytes) {
            assert_same(&Document::parse(bytes).unwrap().root(), &expected);
        }
    });
}
