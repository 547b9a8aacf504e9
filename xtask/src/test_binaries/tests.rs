use std::os::unix::fs::PermissionsExt as _;

use serde_json::json;

use super::*;

fn artifact(id: &str, kind: &str, is_test: bool) -> Option<String> {
    let message = json!({
        "package_id": id, "manifest_path": "/w/store/Cargo.toml", "executable": "/w/target/t",
        "target": {"kind": [kind], "name": "kube"}, "profile": {"test": is_test},
    });
    parse_artifact(&message.to_string()).map(|binary| binary.name)
}

#[test]
fn test_binaries_are_named_by_package_and_target() {
    let (root, store) = ("path+file:///w#pintle@0.1.0", "path+file:///w/store#0.1.0");
    assert_eq!(artifact(root, "test", true).unwrap(), "pintle kube");
    assert_eq!(artifact(store, "lib", true).unwrap(), "store lib");
    assert_eq!(artifact(store, "bin", false), None);
    assert_eq!(parse_artifact(r#"{"reason":"build-finished"}"#), None);
}

#[test]
fn every_binary_runs_and_every_failure_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let cases = [
        (
            "pintle node",
            "echo '---- a stdout ----'; echo why; exit 101",
        ),
        ("pintle e2e", "true"),
        ("store lib", "kill -9 $$"),
        ("api lib", "true"),
    ];
    let binaries = cases.map(|(name, script)| {
        let executable = directory.join(name);
        let text = format!("#!/bin/sh\necho '{name}' >> ran\n{script}\n");
        // Written by a child: a file that this process has open for writing can leak into another test's fork.
        let mut write = Command::new("sh");
        write.args(["-c", "printf %s \"$1\" > \"$2\"", "sh", &text]);
        assert!(write.arg(&executable).status().unwrap().success());
        std::fs::set_permissions(&executable, std::fs::Permissions::from_mode(0o755)).unwrap();
        Binary {
            name: name.to_owned(),
            executable,
            directory: directory.to_owned(),
        }
    });
    let report = run(directory, binaries.into()).unwrap_err().to_string();
    assert!(report.contains("pintle node: exit status: 101\n---- a stdout ----\nwhy"));
    assert!(report.contains("store lib: signal: 9"), "{report}");
    assert!(!report.contains("e2e") && !report.contains("api lib"));
    let ran = std::fs::read_to_string(directory.join("ran")).unwrap();
    assert_eq!(ran.lines().count(), cases.len());
}
