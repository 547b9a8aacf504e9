//! The five machines, joined by tokens.

use harness::machines::{Machine, Network};
use harness::{DEADLINE, eventually};
use reconcile::call::array;
use serde_json::Value;

use super::api::Api;

/// The names and subnets of the machines, servers first.
const MACHINES: [(&str, u8); 5] = [
    ("server1", 0),
    ("server2", 0),
    ("server3", 1),
    ("node1", 0),
    ("node2", 1),
];
pub(super) const SERVERS: usize = 3;

pub(super) struct Cluster {
    pub(super) api: Api,
    pub(super) machines: Vec<Machine>,
}

impl Cluster {
    /// Returns when all nodes are ready and have the image.
    pub(super) fn start(network: &Network, is_long: bool) -> Self {
        let machines = MACHINES.map(|(name, subnet)| network.machine(name, subnet));
        let mut machines = Vec::from(machines);
        // On an overloaded machine, a healthy node could miss its heartbeats and lose its endpoints.
        let patient = ["--node-monitor-grace-period=15m"];
        let flags = if is_long { &[][..] } else { &patient };
        machines[0].start(&[&["up"], flags].concat());
        let [server, node] = ["server", "node"].map(|role| {
            let printed = machines[0].pintle(&["token", "create", "--role", role]);
            printed.trim().to_owned()
        });
        for machine in &mut machines[1..SERVERS] {
            machine.start(&[&["join", "--token", &server], flags].concat());
        }
        for machine in &mut machines[SERVERS..] {
            machine.spawn(&["join", "--token", &node]);
        }
        for machine in &mut machines {
            machine.wait_until_ready();
            machine.import_image();
        }
        let api = Api::connect(&machines[..SERVERS]);
        api.wait_for("/api/v1/nodes", |nodes| {
            let conditions = array(nodes, "/items").iter();
            let conditions = conditions.flat_map(|node| array(node, "/status/conditions"));
            let ready = conditions.filter(|it| it["type"] == "Ready" && it["status"] == "True");
            ready.count() == MACHINES.len()
        });
        Self { api, machines }
    }

    /// The index of the Raft leader, once the two other servers follow it.
    pub(super) fn leader(&self) -> usize {
        let (mut listed, mut leader) = (Ok(String::new()), None);
        let is_settled = eventually(DEADLINE, || {
            listed = self.machines[0].try_pintle(&["server", "list", "-o", "json"]);
            let text = listed.as_deref().unwrap_or_default();
            let servers: Vec<Value> = serde_json::from_str(text).unwrap_or_default();
            let followers = servers.iter().filter(|it| it["role"] == "follower").count();
            let found = servers.iter().find(|it| it["role"] == "leader");
            let found = found.filter(|_| followers == SERVERS - 1);
            leader = found.and_then(|it| MACHINES.iter().position(|(name, _)| it["name"] == *name));
            leader.is_some()
        });
        assert!(is_settled, "no leader with two followers: {listed:?}");
        leader.unwrap()
    }

    pub(super) fn assert_running(&mut self) {
        for machine in &mut self.machines {
            assert!(machine.is_running(), "{} has exited", machine.name);
        }
    }
}
