use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::{Value, json};

use super::{addresses, call};
use crate::network::Pod;

/// Installs a shell script as a plugin.
fn plugin(directory: &Path, script: &str) {
    let path = directory.join("test");
    std::fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
}

async fn run(script: &str) -> Result<Option<Value>, String> {
    let directory = tempfile::tempdir().unwrap();
    plugin(directory.path(), script);
    let pod = Pod {
        id: "abc".to_owned(),
        name: "web".to_owned(),
        namespace: "default".to_owned(),
        netns: "/run/netns/x".into(),
        ..Pod::default()
    };
    let config = json!({"name": "x".repeat(200_000)});
    let directories = [directory.path().to_owned()];
    let reply = call(&directories, "test", "ADD", Some(&pod), &config).await;
    reply.map_err(|error| error.to_string())
}

#[tokio::test]
async fn a_plugin_receives_the_pod_and_returns_a_result() {
    let reply = run(r#"
        size=$(wc -c)
        echo "{\"said\": \"$CNI_COMMAND $CNI_CONTAINERID $CNI_NETNS $CNI_IFNAME $size $CNI_ARGS\"}""#);
    let reply = reply.await.unwrap().unwrap();
    let reply = reply["said"].as_str().unwrap();
    assert!(
        reply.starts_with("ADD abc /run/netns/x eth0 200011 "),
        "{reply}"
    );
    assert!(
        reply.contains(";K8S_POD_NAMESPACE=default;K8S_POD_NAME=web;"),
        "{reply}"
    );
}

#[tokio::test]
async fn plugin_errors_are_reported() {
    for (script, expected) in [
        (
            r#"echo '{"code": 7, "msg": "no", "details": "why"}'; exit 1"#,
            "no: why",
        ),
        ("cat >/dev/null; echo oops >&2; exit 1", "oops"),
        ("exit 3", "no error message: exit status: 3"),
    ] {
        let error = run(script).await.unwrap_err();
        assert!(error.ends_with(expected), "{error}");
        assert!(
            error.starts_with("plugin type=\"test\" failed (add): "),
            "{error}"
        );
    }
    let error = call(&["/nowhere".into()], "test", "ADD", None, &Value::Null)
        .await
        .unwrap_err();
    assert!(
        error
            .to_string()
            .contains("failed to find plugin \"test\" in path [/nowhere]")
    );
}

#[test]
fn addresses_of_the_node_are_not_the_pods() {
    let result = json!({
        "interfaces": [{"name": "cni0"}, {"name": "eth0", "sandbox": "/run/netns/x"}],
        "ips": [
            {"address": "fd00::5/64", "interface": 1},
            {"address": "10.0.0.1/24", "interface": 0},
            {"address": "10.0.0.5/24", "interface": 1},
            {"address": "10.0.0.6/24"},
        ],
    });
    let found: Vec<String> = addresses(&result).iter().map(ToString::to_string).collect();
    assert_eq!(found, ["10.0.0.5", "10.0.0.6", "fd00::5"]);
    let old = json!({"ip4": {"ip": "10.0.0.7/24"}});
    assert_eq!(addresses(&old).len(), 1);
}
