use serde_json::json;

use super::*;

#[test]
fn an_event_is_one_object_with_kubernetes_keys() {
    Format::Json.choose();
    let file = tempfile::NamedTempFile::new().unwrap();
    let subscriber = tracing_subscriber::fmt().with_writer(file.reopen().unwrap());
    tracing::subscriber::with_default(subscriber.event_format(Formatter).finish(), || {
        let _outer = tracing::error_span!(target: "subject", "request", "GET /").entered();
        let _inner = tracing::error_span!(target: "subject", "request", "inner").entered();
        let _own = tracing::error_span!(target: "subject", "count", "3").entered();
        let _foreign = tracing::error_span!("library", token = "secret").entered();
        tracing::warn!(target: "a", error = %"x\n\"y\"", count = 2, level = "z", "failed to run");
    });
    let text = std::fs::read_to_string(file).unwrap();
    assert_eq!(text.lines().count(), 1);
    let mut line: Value = serde_json::from_str(&text).unwrap();
    assert!(line["ts"].take().as_f64().unwrap() > 1e12);
    let expected = json!({
        "ts": null, "level": "warn", "caller": "a", "msg": "failed to run", "v": 0,
        "err": "x\n\"y\"", "count": 2, "level_": "z", "request": "GET /",
    });
    assert_eq!(line, expected);
}

#[test]
fn relayed_text_and_truncated_json_become_messages() {
    for (text, level) in [
        ("2026-01-01T00:00:00Z  WARN dns: x", "warn"),
        (r#"{"msg":"cut"#, "info"),
    ] {
        let line: Value =
            serde_json::from_str(&Format::Json.relayed("daemon", text.into())).unwrap();
        assert_eq!([&line["msg"], &line["level"]], [text, level]);
        assert_eq!(Format::Text.relayed("daemon", text.into()), text);
    }
    assert_eq!(Format::Json.relayed("daemon", "{}".into()), "{}");
}
