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
