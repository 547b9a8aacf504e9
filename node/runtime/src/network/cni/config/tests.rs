use serde_json::{Value, json};

use super::{find, parse};
use crate::network::{Capabilities, Mode, Pod, Port, Protocol};

fn text(value: &Value) -> Vec<u8> {
    value.to_string().into_bytes()
}

#[test]
fn the_first_valid_file_is_used() {
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(find(directory.path(), Mode::Auto).unwrap(), None);
    let write = |name: &str, content: &str| {
        std::fs::write(directory.path().join(name), content).unwrap();
    };
    write("00-readme.txt", "hello");
    write("05-broken.conf", "{");
    assert!(
        find(directory.path(), Mode::Auto)
            .unwrap_err()
            .to_string()
            .contains("05-broken.conf")
    );
    write(
        "20-b.conflist",
        r#"{"cniVersion":"1.0.0","name":"b","plugins":[{"type":"bridge"}]}"#,
    );
    write(
        "10-a.conf",
        r#"{"cniVersion":"0.4.0","name":"a","type":"ptp"}"#,
    );
    let list = find(directory.path(), Mode::Auto).unwrap().unwrap();
    assert_eq!(
        (list.name.as_str(), list.cni_version.as_str()),
        ("a", "0.4.0")
    );
    assert_eq!(list.plugins[0]["type"], "ptp");
}

#[test]
fn the_newest_supported_version_is_chosen() {
    let list = json!({
        "cniVersion": "0.3.1", "cniVersions": ["1.0.0", "9.0.0", "1.1.0", "0.4.0"],
        "name": "x", "plugins": [{"type": "a"}],
    });
    let list = parse(&text(&list)).unwrap();
    assert_eq!(list.cni_version, "1.1.0");
    assert!(
        list.supports_version("1.1.0")
            && list.supports_version("0.4.0")
            && !list.supports_version("1.2.0")
    );
}

#[test]
fn invalid_configs_are_rejected() {
    for invalid in [
        json!({"name": "x", "plugins": []}),
        json!({"name": "x", "plugins": [{"type": "../../bin/sh"}]}),
        json!({"name": "x"}),
        json!({"plugins": [{"type": "a"}]}),
    ] {
        assert!(parse(&text(&invalid)).is_err(), "{invalid}");
    }
}

#[test]
fn plugins_with_the_capability_get_port_mappings() {
    let list = json!({
        "cniVersion": "1.0.0", "name": "x",
        "plugins": [{"type": "bridge"}, {"type": "portmap", "capabilities": {"portMappings": true}}],
    });
    let list = parse(&text(&list)).unwrap();
    let port = |host_port| Port {
        protocol: Protocol::Udp,
        container_port: 53,
        host_port,
        host_ip: None,
    };
    let pod = Pod {
        ports: vec![port(0), port(5353)],
        ..Pod::default()
    };
    let inputs: Vec<_> = list
        .plugins
        .iter()
        .map(|plugin| list.plugin_input(plugin, Some(&pod), Some(&json!({"ips": []})), None))
        .collect();
    assert_eq!(
        inputs[0],
        json!({"type": "bridge", "name": "x", "cniVersion": "1.0.0", "prevResult": {"ips": []}})
    );
    assert_eq!(
        inputs[1]["runtimeConfig"],
        json!({"portMappings": [{"hostPort": 5353, "containerPort": 53, "protocol": "udp", "hostIP": ""}]})
    );
    assert_eq!(inputs[1].get("capabilities"), None);
}

#[test]
fn plugins_get_the_bandwidth_of_a_pod() {
    let list = json!({"name": "x", "plugins": [{"type": "bandwidth", "capabilities": {"bandwidth": true, "dns": false}}]});
    let input = |rate: &str| {
        let sandbox = proto::cri::PodSandboxConfig {
            annotations: [("kubernetes.io/egress-bandwidth".to_owned(), rate.to_owned())].into(),
            ..Default::default()
        };
        let mut list = parse(&text(&list)).unwrap();
        Capabilities(&sandbox).fill(&mut list, &[]).ok()?;
        Some(list.plugin_input(&list.plugins[0], None, None, None)["runtimeConfig"].take())
    };
    assert_eq!(
        input("2M"),
        Some(json!({"bandwidth": {"egressRate": 2_000_000, "egressBurst": u32::MAX}}))
    );
    assert_eq!(input("fast"), None);
}
