use harness::{DEADLINE, wait_until};

use super::*;

fn policy(name: &str, app: &str, mut spec: Value) -> Value {
    spec["podSelector"] = json!({"matchLabels": {"app": app}});
    json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": name}, "spec": spec})
}

mod long {
    use super::*;

    #[test]
    fn policies_hold_across_nodes_through_services_and_from_a_pods_first_packet() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let server = server(&network);
        let mut node = join(&network, &server);
        let idle = |name, node| pod(name, node, "sleep 9999");
        let pods = [
            pod("db", "node", WEB_SERVER),
            idle("app", "server"),
            idle("near", "node"),
            idle("far", "server"),
        ];
        apply(&server, &[&pods[..], &[service("db", 80)]].concat());
        await_pods(&server);
        let db = server.kubectl("get pod db -o jsonpath={.status.podIP}");
        let (web, other) = (format!("{db}:8080"), format!("{db}:8081"));
        let reaches = |from: &str, to: &str| {
            server
                .try_kubectl(&format!("exec {from} -- timeout 2 wget -qO- {to}"))
                .is_ok()
        };
        let expect = |from: &str, to: &str, is_open: bool| {
            assert!(
                eventually(DEADLINE, || reaches(from, to) == is_open),
                "{from} to {to}: expected {is_open}"
            );
        };
        for from in ["app", "near", "far"] {
            expect(from, "db", true);
        }

        let from_app = json!({"from": [{"podSelector": {"matchLabels": {"app": "app"}}}], "ports": [{"port": "web"}]});
        apply(
            &server,
            &[policy("db", "db", json!({"ingress": [from_app]}))],
        );
        expect("near", &web, false);
        expect("app", "db", true);
        assert!(!reaches("far", "db") && !reaches("app", &other));
        server.kubectl("annotate networkpolicy db a=b --warnings-as-errors");

        // The policy and the pod are created back to back, and the pod connects at once.
        let script = format!(
            "{{ timeout 2 wget -qO- {web} && echo open || echo closed; }} 2>&-; sleep 9999"
        );
        let mut eager = pod("eager", "node", &script);
        eager["metadata"]["labels"]["app"] = "app".into();
        let dns = json!({"to": [{"namespaceSelector": {}, "podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}}]});
        apply(
            &server,
            &[
                policy(
                    "app",
                    "app",
                    json!({"policyTypes": ["Egress"], "egress": [dns]}),
                ),
                eager,
            ],
        );
        server.await_kubectl("logs eager", "closed");
        let lookup = "exec eager -- nslookup db.default.svc.cluster.local";
        wait_until(|| server.try_kubectl(lookup).is_ok());
        let range = json!({"to": [{"ipBlock": {"cidr": "0.0.0.0/0", "except": ["192.0.2.0/24"]}}], "ports": [{"port": 8000, "endPort": 8080}]});
        apply(
            &server,
            &[policy(
                "range",
                "app",
                json!({"policyTypes": ["Egress"], "egress": [range]}),
            )],
        );
        expect("eager", "db", true);

        let nft = |node: &Machine, arguments: &str| {
            node.command("nft")
                .args(arguments.split(' '))
                .output()
                .unwrap()
                .status
                .success()
        };
        assert!(nft(&node, "delete table bridge pintle-policy"));
        wait_until(|| nft(&node, "list table bridge pintle-policy"));
        assert!(nft(&node, "delete table ip pintle-policy"));
        expect("near", &web, false);
        server.kubectl("delete networkpolicy db");
        expect("near", &web, true);
        node.stop();
        assert!(nft(&node, "list table ip pintle-policy"));
        node.pintle(&["down"]);
        assert!(!nft(&node, "list table ip pintle-policy"));
        assert!(!nft(&node, "list table bridge pintle-policy"));
    }
}
