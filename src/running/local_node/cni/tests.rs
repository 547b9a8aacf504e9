use serde_json::json;

use super::*;

#[test]
fn only_installed_plugins_without_a_daemon_are_standalone() {
    let bin_dir = tempfile::tempdir().unwrap();
    for name in ["bridge", "calico", "host-local", "portmap"] {
        fs::write(bin_dir.path().join(name), "").unwrap();
    }
    let bridge = json!({"type": "bridge", "ipam": {"type": "host-local"}});
    for (config, expected) in [
        (json!({"plugins": [bridge, {"type": "portmap"}]}), true),
        (json!({"plugins": [bridge, {"type": "missing"}]}), false),
        (
            json!({"type": "bridge", "ipam": {"type": "missing"}}),
            false,
        ),
        (json!({"type": "ptp"}), false),
        (json!({"type": "calico"}), false),
        (json!({"plugins": []}), false),
        (json!(7), false),
        (bridge, true),
    ] {
        let found = is_standalone(&config, &[bin_dir.path().to_owned()]);
        assert_eq!(found, expected, "{config}");
    }
}

#[test]
fn an_empty_directory_waits_for_a_plugin_unless_it_stands_for_the_bridge() {
    let [flag, host, state] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let runtime = Settings::new(state.path());
    let is_bridge = || uses_bridge(Some(flag.path()), host.path(), &runtime);
    assert!(!is_bridge());

    let left_over = host.path().join("10-old.conf");
    fs::write(&left_over, r#"{"type": "calico"}"#).unwrap();
    assert!(is_bridge());
    fs::remove_file(left_over).unwrap();

    let used = r#"{"pods": {}, "last": ["10.244.0.2"]}"#;
    fs::write(state.path().join("addresses.json"), used).unwrap();
    assert!(is_bridge());
    fs::write(flag.path().join("10-new.conf"), r#"{"type": "calico"}"#).unwrap();
    assert!(!is_bridge());
}
