use serde_json::json;

use super::*;

fn configure(directory: &Path, name: &str, plugin: &str) -> Value {
    let list = json!({"name": name, "plugins": [{"type": plugin}]});
    fs::write(directory.join("10-net.conflist"), list.to_string()).unwrap();
    list
}

fn attach(runtime: &Settings, list: &Value, address: &str) {
    let attachment =
        json!({"list": list, "result": {"ips": [{"address": format!("{address}/16")}]}});
    fs::create_dir_all(runtime.state.join("cni")).unwrap();
    fs::write(runtime.state.join("cni/pod.json"), attachment.to_string()).unwrap();
}

#[test]
fn without_a_flag_only_a_node_that_depends_on_the_hosts_plugins_keeps_them() {
    for (plugin, pod, was_kept, expected) in [
        ("bridge", None, false, false),
        ("bridge", Some("10.88.0.2"), false, false),
        ("bridge", Some("10.244.0.2"), false, true),
        ("bridge", None, true, false),
        ("calico", None, false, false),
        ("calico", Some("192.168.0.2"), false, true),
        ("calico", None, true, true),
    ] {
        let [host, state] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let runtime = Settings::new(state.path());
        let list = configure(host.path(), "net", plugin);
        if let Some(address) = pod {
            attach(&runtime, &list, address);
        }
        let ranges = ["10.244.0.0/16".parse().unwrap()];
        let found = depends_on(host.path(), &runtime, &ranges, was_kept);
        assert_eq!(found, expected, "{plugin} {pod:?} {was_kept}");
    }
}

#[test]
fn an_unused_plugin_and_pods_on_a_former_network_are_problems() {
    let [host, state, programs] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let mut runtime = Settings::new(state.path());
    runtime.cni_bin_dirs = vec![programs.path().to_owned()];
    let network = PodNetwork {
        mode: Mode::Bridge,
        conf_dir: host.path().to_owned(),
        is_kept: false,
    };
    for (plugin, is_installed, is_problem) in [
        ("flannel", false, false),
        ("flannel", true, true),
        ("loopback", true, false),
        ("bridge", true, false),
    ] {
        configure(host.path(), "net", plugin);
        if is_installed {
            fs::write(programs.path().join(plugin), "").unwrap();
        }
        assert_eq!(network.problem(&runtime).is_some(), is_problem, "{plugin}");
    }
    let list = configure(host.path(), "podman", "bridge");
    attach(&runtime, &list, "10.88.0.2");
    assert!(network.problem(&runtime).unwrap().contains("\"podman\""));
}

#[test]
fn an_empty_directory_waits_for_a_plugin_unless_it_stands_for_the_bridge() {
    let [flag, host, state] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let runtime = Settings::new(state.path());
    let is_bridge = || stands_for_bridge(flag.path(), host.path(), &runtime);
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
