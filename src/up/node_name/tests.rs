use std::time::SystemTime;

use super::{record, recorded};

#[test]
fn the_name_is_the_recorded_one_or_else_the_certified_one() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = directory.path();
    let names = pki::Names {
        node: "certified".to_owned(),
        ..pki::Names::default()
    };
    pki::ensure(&data_dir.join("pki"), &names, SystemTime::now()).unwrap();
    assert_eq!(recorded(data_dir), None);
    std::fs::create_dir(data_dir.join("kubelet")).unwrap();
    assert_eq!(recorded(data_dir).unwrap(), "certified");
    record(data_dir, "recorded").unwrap();
    assert_eq!(recorded(data_dir).unwrap(), "recorded");
}

#[test]
fn a_node_is_this_machine_s_by_its_address_or_if_it_ran_here_and_is_silent() {
    for (address, ready, ran_here, expected) in [
        ("192.0.2.1", "True", false, true),
        ("192.0.2.2", "Unknown", true, true),
        ("192.0.2.2", "Unknown", false, false),
        ("192.0.2.2", "True", true, false),
        ("192.0.2.2", "False", true, false),
    ] {
        let node = serde_json::json!({"status": {
            "addresses": [{"type": "InternalIP", "address": "192.0.2.1"}],
            "conditions": [{"type": "Ready", "status": ready}],
        }});
        let is_own = super::is_own(&node, address.parse().unwrap(), ran_here);
        assert_eq!(is_own, expected, "{address} {ready} {ran_here}");
    }
}
