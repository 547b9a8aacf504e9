//! The audit log.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use harness::{DEADLINE, wait_until};
use serde_json::{Value, json};

use crate::stores::{Kind, Store};

#[test]
fn writes_and_administrative_calls_are_logged_without_their_secrets() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.log");
    let flags = format!("--enable-v2 --audit-log-path={}", path.display());
    let mut store = Store::new(Kind::Pintle, 1, &flags);
    store.launch();
    let url = store.urls.clone();
    let curl = |path: &str, arguments: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--noproxy", "*"]).args(arguments);
        harness::succeed(curl.arg(format!("{url}{path}")), DEADLINE);
    };
    // As logrotate does it.
    fs::rename(&path, dir.path().join("earlier")).unwrap();
    store.ok("put a hush-1");
    store.ok("get a");
    store.ok("alarm list");
    store.grant(0xbeef, 600);
    // A quote and a line break; a byte that is not UTF-8; and a transaction that only reads.
    curl("/v3/kv/put", &["--data", r#"{"key":"Igp9","lease":48879}"#]);
    let txn = r#"{"compare":[{"key":"YQ==","target":"VALUE","value":"aHVzaC0x"}],
        "success":[{"request_delete_range":{"key":"/w=="}}]}"#;
    curl("/v3/kv/txn", &["--data", txn]);
    curl(
        "/v3/kv/txn",
        &[
            "--data",
            r#"{"success":[{"request_range":{"key":"YQ=="}}]}"#,
        ],
    );
    store.ok("user add root:hush-2");
    store.ok("user add guest:hush-3");
    store.ok("auth enable");
    store.refuses("--user=guest:hush-3 del a", "permission denied");
    curl("/v2/keys/b%20c?prevValue=", &["-XPUT", "-uroot:hush-4"]);
    curl("/v2/nothing", &["-XPUT", "-uroot:hush-4"]);
    curl("/v2/keys/b%20c?value=hush-5", &["-XPUT", "-uroot:hush-2"]);
    curl("/v2/keys/q?value=hush-5", &["-XPOST", "-uroot:hush-2"]);
    curl("/v2/keys/q?recursive=true", &["-XDELETE", "-uroot:hush-2"]);
    store.ok(&format!(
        "--user=root:hush-2 snapshot save {}/db",
        dir.path().display()
    ));
    wait_until(|| fs::read_to_string(&path).unwrap().contains("Snapshot"));
    store.ok("--user=root:hush-2 del a --prefix");
    store.cluster.stop(0).unwrap();

    let text = fs::read_to_string(&path).unwrap();
    assert!(!text.contains("hush") && !text.contains("aHVzaC"), "{text}");
    assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let lines = Vec::from_iter(text.lines().map(|line| {
        let mut line: serde_json::Map<_, _> = serde_json::from_str(line).unwrap();
        let mut take = |name| line.remove(name).unwrap().as_str().unwrap().to_owned();
        take("time").parse::<jiff::Timestamp>().unwrap();
        assert!(take("client").starts_with("127.0.0.1:"));
        Value::Object(line)
    }));
    let is_named = |line: &&Value| line["method"] == "PUT" && line["user"] == "root";
    assert_eq!(lines.iter().filter(is_named).count(), 1, "{text}");
    for wanted in [
        json!({"method": "LeaseGrant", "request": {"TTL": 600, "ID": "beef"}, "lease": "beef", "revision": 2, "result": "OK"}),
        json!({"method": "Put", "request": {"key": "a"}, "revision": 2, "result": "OK"}),
        json!({"method": "Put", "request": {"key": "\"\n}", "lease": "beef"}, "revision": 3, "result": "OK"}),
        json!({"method": "Txn", "revision": 3, "succeeded": true, "result": "OK", "request": {
            "compare": [{"key": "a", "target": "VALUE"}], "success": [{"request_delete_range": {"key_base64": "/w=="}}]}}),
        json!({"method": "Authenticate", "request": {"name": "guest"}, "revision": 3, "result": "OK"}),
        json!({"method": "DeleteRange", "user": "guest", "request": {"key": "a"},
            "result": "PermissionDenied", "error": "etcdserver: permission denied"}),
        json!({"method": "PUT", "path": "/v2/keys/b c", "index": 0, "result": "Unauthorized"}),
        json!({"method": "PUT", "path": "/v2/keys/b c", "user": "root", "index": 4, "result": "OK"}),
        json!({"method": "POST", "path": "/v2/keys/q", "user": "root", "created": "/q/00000000000000000005", "index": 5, "result": "OK"}),
        json!({"method": "DELETE", "path": "/v2/keys/q", "user": "root", "recursive": true, "index": 6, "result": "OK"}),
        json!({"method": "Snapshot", "user": "root", "request": {}, "result": "OK"}),
        json!({"method": "DeleteRange", "user": "root", "request": {"key": "a", "range_end": "b"}, "revision": 4, "result": "OK"}),
    ] {
        assert!(lines.contains(&wanted), "{wanted} is not in\n{text}");
    }
    let count = |method| lines.iter().filter(|it| it["method"] == method).count();
    assert_eq!(
        ["Range", "Alarm", "Txn", "UserAdd"].map(count),
        [0, 0, 1, 2]
    );
}

#[test]
fn a_log_that_cannot_be_written_fails_no_call_and_is_reported() {
    let mut store = Store::new(Kind::Pintle, 1, "--audit-log-path=/dev/full");
    store.launch();
    store.ok("put a 1");
    wait_until(|| {
        let (_, page) = harness::get(&store.cluster.endpoint(0), "/metrics").unwrap();
        page.contains("pintle_audit_lost_lines_total 1\n")
    });
    wait_until(|| {
        store
            .cluster
            .log(0)
            .contains("failed to write the audit log")
    });
}
