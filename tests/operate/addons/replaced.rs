//! Joined nodes follow their servers' `--disable` for the essential add-ons.

use harness::machines::{Network, result};
use harness::{DEADLINE, eventually};

use super::join;

mod long {
    use super::*;

    #[test]
    fn a_node_runs_kube_proxy_only_while_its_servers_do() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = network.machine("server", 0);
        server.start(&["up", "--disable=kube-proxy"]);
        let node = join(&network, &server);
        let has_rules = || {
            let tables = node.command("nft").args(["list", "tables"]).output();
            result(tables.unwrap()).unwrap().contains("kube-proxy")
        };
        assert!(!has_rules());
        assert!(!node.log().contains("restarting"), "{}", node.log());

        server.stop();
        server.start(&["up"]);
        assert!(eventually(DEADLINE, has_rules), "{}", node.log());
        server.await_kubectl(
            "get nodes -l node-role.kubernetes.io/control-plane -o name",
            "node/server",
        );
    }
}
