//! Tests of CNI with shell scripts as plugins, which log their calls.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::{Value, json};

use crate::network::{Network, Pod, Settings};

/// Logs its command, name and input to `log`, and responds with the contents of `<name>.json`.
const PLUGIN: &str = r#"#!/bin/sh
here=$(dirname "$0"); name=$(basename "$0")
echo "$CNI_COMMAND $name $(cat)" >> "$here/log"
[ ! -e "$here/$name.fails" ] || exit 1
[ "$CNI_COMMAND" != ADD ] || cat "$here/$name.json"
"#;

fn prepare(root: &Path) -> Settings {
    let (conf, bin) = (root.join("net.d"), root.join("bin"));
    fs::create_dir_all(&conf).unwrap();
    fs::create_dir_all(&bin).unwrap();
    for (name, address) in [("first", "10.1.1.5/24"), ("second", "10.1.1.6/24")] {
        fs::write(bin.join(name), PLUGIN).unwrap();
        fs::set_permissions(bin.join(name), fs::Permissions::from_mode(0o755)).unwrap();
        let result = json!({"cniVersion": "1.1.0", "ips": [{"address": address}]});
        fs::write(bin.join(format!("{name}.json")), result.to_string()).unwrap();
    }
    let list = json!({
        "cniVersion": "1.1.0", "name": "net",
        "plugins": [{"type": "first", "a": 1}, {"type": "second"}],
    });
    fs::write(conf.join("10-net.conflist"), list.to_string()).unwrap();
    Settings {
        cni_conf_dir: conf,
        cni_bin_dirs: vec![bin],
        ..Settings::new(root.join("state"))
    }
}

/// Takes the logged plugin calls, except `STATUS`.
fn take_calls(root: &Path) -> Vec<(String, Value)> {
    let log = root.join("bin/log");
    let text = fs::read_to_string(&log).unwrap_or_default();
    let _ = fs::remove_file(log);
    text.lines()
        .filter(|line| !line.starts_with("STATUS"))
        .map(|line| {
            let (command, logged) = line.split_at(line.find('{').unwrap());
            (
                command.trim().to_owned(),
                serde_json::from_str(logged).unwrap(),
            )
        })
        .collect()
}

fn names(logged: &[(String, Value)]) -> Vec<&str> {
    logged.iter().map(|(command, _)| command.as_str()).collect()
}

#[tokio::test]
async fn plugins_are_added_in_order_and_deleted_in_reverse() {
    let root = tempfile::tempdir().unwrap();
    let settings = prepare(root.path());
    let network = Network::open(settings.clone()).await.unwrap();
    network.ready().unwrap();
    let pod = Pod {
        id: "abc".to_owned(),
        netns: "/proc/self/ns/net".into(),
        ..Pod::default()
    };
    let addresses = network.attach(&pod).await.unwrap();
    assert_eq!(addresses[0].to_string(), "10.1.1.6");
    let added: Vec<_> = take_calls(root.path())
        .into_iter()
        .filter(|(command, _)| command.starts_with("ADD"))
        .collect();
    assert_eq!(names(&added), ["ADD first", "ADD second"]);
    assert_eq!(
        added[0].1,
        json!({"type": "first", "a": 1, "name": "net", "cniVersion": "1.1.0"})
    );
    assert_eq!(added[1].1["prevResult"]["ips"][0]["address"], "10.1.1.5/24");

    // Teardown uses the config of the setup, even if another is active now.
    fs::write(
        settings.cni_conf_dir.join("00-new.conf"),
        r#"{"name":"new","type":"first"}"#,
    )
    .unwrap();
    let network = Network::open(settings).await.unwrap();
    for _ in 0..2 {
        network.detach(&pod).await.unwrap();
    }
    let deleted = take_calls(root.path());
    assert_eq!(names(&deleted), ["DEL second", "DEL first"]);
    assert_eq!(
        deleted[1].1["prevResult"]["ips"][0]["address"],
        "10.1.1.6/24"
    );
}

#[tokio::test]
async fn a_partial_setup_is_torn_down() {
    let root = tempfile::tempdir().unwrap();
    let network = Network::open(prepare(root.path())).await.unwrap();
    let fails = root.path().join("bin/second.fails");
    fs::write(&fails, "").unwrap();
    let pod = Pod {
        id: "abc".to_owned(),
        netns: "/proc/self/ns/net".into(),
        ..Pod::default()
    };
    assert!(network.attach(&pod).await.is_err());
    assert!(network.detach(&pod).await.is_err());
    fs::remove_file(fails).unwrap();
    take_calls(root.path());
    // Its sandbox no longer exists, so only garbage collection can release it.
    network.collect(&["other".to_owned()]).await.unwrap();
    let logged = take_calls(root.path());
    assert_eq!(
        names(&logged),
        ["DEL second", "DEL first", "GC first", "GC second"]
    );
    assert_eq!(
        logged[2].1["cni.dev/valid-attachments"][0]["containerID"],
        "other"
    );
}

#[tokio::test]
async fn a_missing_plugin_is_reported() {
    let root = tempfile::tempdir().unwrap();
    let settings = prepare(root.path());
    fs::remove_file(root.path().join("bin/second")).unwrap();
    let network = Network::open(settings).await.unwrap();
    assert_eq!(
        network.ready().unwrap_err().to_string(),
        "cni plugin \"second\" is not installed"
    );
}
