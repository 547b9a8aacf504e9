use apiserver::authn::User;
use apiserver::revocation::Revocations as _;
use apiserver::serve::Peer;
use serde_json::json;

use super::*;

struct Cluster;

impl Lookup for Cluster {
    fn get(&self, _: &str, _: &str, _: &str, _: &str) -> Option<Value> {
        Some(json!({"subsets": [{"addresses": [{"ip": "192.0.2.9"}]}]}))
    }

    fn list(&self, _: &str, resource: &str, _: &str) -> Vec<Value> {
        vec![match resource {
            "nodes" => json!({
                "metadata": {"name": "b", "annotations": {PUBLIC_KEY: "taken"}},
                "spec": {"podCIDRs": ["10.244.1.0/24"]},
                "status": {"addresses": [
                    {"type": INTERNAL, "address": "192.0.2.2"},
                    {"type": EXTERNAL, "address": "203.0.113.1"},
                ]},
            }),
            _ => json!({"spec": {"cidrs": ["fd00:96::/112"]}}),
        }]
    }
}

fn plugin(server: &str) -> NodeAddresses {
    NodeAddresses {
        data_dir: "/nonexistent".into(),
        own: Some(("server".to_owned(), server.parse().unwrap())),
        ranges: vec!["10.244.0.0/16".parse().unwrap()],
        clients: Arc::default(),
    }
}

fn node(name: &str, kind: &str, address: &str) -> Value {
    json!({"metadata": {"name": name}, "status": {"addresses": [{"type": kind, "address": address}]}})
}

fn admits(plugin: &NodeAddresses, node: &Value) -> bool {
    plugin.check(&Value::Null, node, &Cluster).is_ok()
}

#[test]
fn foreign_addresses_are_denied_when_added() {
    let plugin = plugin("192.0.2.1");
    for (kind, address, cause) in [
        (INTERNAL, "192.0.2.2", "node b"),
        (EXTERNAL, "::ffff:192.0.2.2", "node b"),
        (INTERNAL, "203.0.113.1", "node b"),
        (INTERNAL, "192.0.2.1", "a server"),
        (EXTERNAL, "192.0.2.9", "a server"),
        (INTERNAL, "10.244.9.9", "10.244.0.0/16"),
        (EXTERNAL, "fd00:96::5", "fd00:96::/112"),
        (INTERNAL, "224.0.0.1", "unicast"),
        (INTERNAL, "::", "unicast"),
        (INTERNAL, "192.0.2.02", "unicast"),
    ] {
        let new = node("a", kind, address);
        let denial = plugin.check(&Value::Null, &new, &Cluster).unwrap_err();
        assert!(denial.to_string().contains(cause), "{address}: {denial}");
        assert_eq!(plugin.check(&new, &new, &Cluster), Ok(()));
    }
    assert!(admits(&plugin, &node("a", EXTERNAL, "203.0.113.1")));
    assert!(admits(&plugin, &node("server", INTERNAL, "192.0.2.2")));
}

#[test]
fn only_allocated_parts_of_a_range_with_a_server_count() {
    let plugin = plugin("10.244.200.1");
    assert!(admits(&plugin, &node("a", INTERNAL, "10.244.200.2")));
    assert!(!admits(&plugin, &node("a", INTERNAL, "10.244.1.2")));
}

#[tokio::test]
async fn a_node_takes_over_the_address_that_it_connects_from() {
    let plugin = plugin("192.0.2.1");
    let peer = Peer {
        certificates: Arc::new(vec![vec![0_u8].into()]),
        address: "192.0.2.2:40000".parse().ok(),
    };
    let user = User {
        name: "system:node:a".to_owned(),
        ..User::default()
    };
    plugin.clients.set_known();
    let is_revoked = plugin.clients.check(&peer, &user).unwrap().await;
    assert!(!is_revoked());
    assert!(admits(&plugin, &node("a", INTERNAL, "192.0.2.2")));
    assert!(!admits(&plugin, &node("c", INTERNAL, "192.0.2.2")));
}

#[test]
fn a_key_belongs_to_one_node() {
    for (key, is_allowed) in [("taken", false), ("free", true)] {
        let new = json!({"metadata": {"name": "a", "annotations": {PUBLIC_KEY: key}}});
        assert_eq!(admits(&plugin("192.0.2.1"), &new), is_allowed);
    }
}

#[test]
fn trusted_addresses_are_set_once_for_each_family() {
    let own = BTreeSet::from(["192.0.2.3", "fd00::3"].map(|it| parse(it).unwrap()));
    for (old, new, is_allowed) in [
        (None, Some("192.0.2.3,fd00::3"), true),
        (None, Some("192.0.2.3,192.0.2.4"), false),
        (None, Some(""), false),
        (Some("192.0.2.4"), None, false),
        (Some("192.0.2.4"), Some("192.0.2.3"), false),
        (Some("192.0.2.4"), Some("192.0.2.4,192.0.2.3"), false),
        (Some("192.0.2.4"), Some("192.0.2.4,fd00::4"), false),
        (Some("192.0.2.4"), Some("192.0.2.4,fd00::3"), true),
    ] {
        let checked = trusted::check_change(old, new, &own);
        assert_eq!(checked.is_ok(), is_allowed, "{old:?} to {new:?}");
    }
}
