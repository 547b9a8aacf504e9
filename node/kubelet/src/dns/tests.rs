use serde_json::{Value, json};

use super::{config, read};
use crate::plan::tests::pod;

const HOST: &str = "# made by hand\nnameserver 192.0.2.53\nsearch example.com lan\noptions edns0\n";

fn told(spec: Value) -> String {
    let host = read(HOST);
    let servers = ["10.96.0.10".to_owned()];
    let config = config(&pod(spec), &servers, "cluster.local", &host);
    let lists = [config.servers, config.searches, config.options];
    lists.map(|list| list.join(" ")).join(" | ")
}

#[test]
fn policies() {
    let cluster = "10.96.0.10 | default.svc.cluster.local svc.cluster.local cluster.local example.com lan | ndots:5";
    let host = "192.0.2.53 | example.com lan | edns0";
    for (spec, expected) in [
        (json!({ "containers": [] }), cluster),
        (
            json!({ "containers": [], "dnsPolicy": "ClusterFirst", "hostNetwork": true }),
            host,
        ),
        (
            json!({ "containers": [], "dnsPolicy": "ClusterFirstWithHostNet", "hostNetwork": true }),
            cluster,
        ),
        (json!({ "containers": [], "dnsPolicy": "Default" }), host),
        (json!({ "containers": [], "dnsPolicy": "None" }), " |  | "),
    ] {
        assert_eq!(told(spec.clone()), expected, "{spec}");
    }
}

#[test]
fn own_additions_come_last_and_options_replace() {
    let own = json!({
        "nameservers": ["192.0.2.1"],
        "searches": ["cluster.local", "own.example"],
        "options": [{ "name": "ndots", "value": "2" }, { "name": "rotate" }],
    });
    let spec = json!({ "containers": [], "dnsConfig": own });
    assert_eq!(
        told(spec),
        "10.96.0.10 192.0.2.1 | default.svc.cluster.local svc.cluster.local cluster.local example.com lan own.example | ndots:2 rotate"
    );
}
