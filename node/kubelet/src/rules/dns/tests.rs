use serde_json::{Value, json};

use super::{config, reachable, read};
use crate::rules::plan::tests::pod;

const HOST: &str = "# made by hand\nnameserver 192.0.2.53\nsearch example.com lan\noptions edns0\n";

fn dns_config(spec: Value) -> String {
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
        assert_eq!(dns_config(spec.clone()), expected, "{spec}");
    }
}

#[test]
fn dns_config_is_appended_and_its_options_override() {
    let own = json!({
        "nameservers": ["192.0.2.1"],
        "searches": ["cluster.local", "own.example"],
        "options": [{ "name": "ndots", "value": "2" }, { "name": "rotate" }],
    });
    let spec = json!({ "containers": [], "dnsConfig": own });
    assert_eq!(
        dns_config(spec),
        "10.96.0.10 192.0.2.1 | default.svc.cluster.local svc.cluster.local cluster.local example.com lan own.example | ndots:2 rotate"
    );
}

#[test]
fn the_root_domain_is_dropped_and_option_lines_add_up() {
    let host = read("options edns0 ndots:1\nsearch .\noptions ndots:2\n");
    assert!(host.searches.is_empty());
    assert_eq!(host.options, ["edns0", "ndots:2"]);
    assert_eq!(
        read("search lan. . example.com").searches,
        ["lan", "example.com"]
    );
}

#[test]
fn a_stub_on_loopback_is_replaced() {
    for (own, upstream, expected) in [
        ("192.0.2.1", "192.0.2.2", "192.0.2.1"),
        ("127.0.0.53", "fe80::1%2 192.0.2.2", "192.0.2.2"),
        ("127.0.0.1 192.0.2.1", "192.0.2.2", "192.0.2.1"),
        ("127.0.0.11 ::1", "", "10.96.0.10"),
        ("", "192.0.2.2", ""),
    ] {
        let list = |text: &str| text.split_whitespace().map(str::to_owned).collect();
        let mut host = read("");
        host.servers = list(own);
        let host = reachable(host, [list(upstream), list("10.96.0.10")].into_iter());
        assert_eq!(host.servers.join(" "), expected, "{own}");
    }
}

#[test]
fn the_search_list_is_cut_to_its_limits() {
    for (length, expected) in [(2, 32), (200, 10)] {
        let domains: Vec<String> = (0..40).map(|n| format!("{n:0length$}")).collect();
        let host = read(&format!("search {}", domains.join(" ")));
        let pod = pod(json!({ "containers": [], "dnsPolicy": "Default" }));
        assert_eq!(config(&pod, &[], "", &host).searches, domains[..expected]);
    }
}
