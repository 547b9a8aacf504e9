//! The optional features of a run's cluster, and the invariants that come with them.

use std::collections::BTreeSet;

use harness::machines::{IMAGE, Machine, Network};
use harness::{DEADLINE, eventually};
use kube::Client;
use reconcile::call::{self, array, text};
use serde_json::Value;

use super::cluster::Cluster;
use super::plan::{NAMES, SERVERS};

const VARIABLE: &str = "PINTLE_OPERATOR_FEATURES";
const FEATURES: [&str; 6] = [
    "dual",
    "wireguard",
    "tunnel",
    "claims",
    "encrypted",
    "backups",
];
const BLOCK_KUBELET: &str = "nft 'table inet closed { chain input {
    type filter hook input priority -10; iifname != lo tcp dport 10250 drop; }; }'";
const CLAIMS: &str = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";
const DEVICES: usize = 2;
/// Three pods compete for two devices. There is no driver, so they are scheduled but never start.
const CLAIMANTS: &str = "apiVersion: v1
kind: List
items:
- {apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: card}, spec: {}}
- {apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: cards}, spec: {driver: card.example.com,
    allNodes: true, pool: {name: cards, generation: 1, resourceSliceCount: 1}, devices: [{name: a}, {name: b}]}}
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: card},
    spec: {spec: {devices: {requests: [{name: card, exactly: {deviceClassName: card}}]}}}}
- {apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: claimant}, spec: {replicas: 3,
    selector: {matchLabels: {app: claimant}}, template: {metadata: {labels: {app: claimant}}, spec: {
      resourceClaims: [{name: card, resourceClaimTemplateName: card}],
      containers: [{name: main, image: 'IMAGE', resources: {claims: [{name: card}]}}]}}}}";

#[derive(Clone, Copy, Debug)]
pub(super) struct Features {
    dual: bool,
    wireguard: bool,
    /// The worker's kubelet port is blocked. A server's own node opens no tunnel.
    tunnel: bool,
    claims: bool,
    /// Snapshots are encrypted, and more are kept than by default.
    pub(super) encrypted: bool,
    /// The first server backs up the volumes with its scheduled snapshots.
    pub(super) backups: bool,
}

impl Features {
    /// Those that the variable lists, or else the seed's. Seed 1, the default, has none, and 16 seeds in a row have every
    /// combination of the first four. Only every third has the backups, which keep a core busy.
    pub(super) fn of(seed: u64) -> Self {
        let bit = |name: &str| {
            let position = FEATURES.iter().position(|it| *it == name);
            1_u64
                << position.unwrap_or_else(|| panic!("{VARIABLE}: {name} is none of {FEATURES:?}"))
        };
        let bits = match std::env::var(VARIABLE) {
            Ok(list) => list
                .split_terminator(',')
                .fold(0, |bits, name| bits | bit(name)),
            Err(_) if seed.is_multiple_of(3) => 1_u64.wrapping_sub(seed) | bit("backups"),
            Err(_) => 1_u64.wrapping_sub(seed) & !bit("backups"),
        };
        let [dual, wireguard, tunnel, claims, encrypted, backups] =
            FEATURES.map(|name| bits & bit(name) != 0);
        Self {
            dual,
            wireguard,
            tunnel,
            claims,
            encrypted,
            backups,
        }
    }

    /// The machines, with the network that the features need.
    pub(super) fn machines(self, network: &Network) -> [Machine; NAMES.len()] {
        let mut machines = NAMES.map(|name| network.machine(name, 0));
        if self.wireguard {
            network.isolate_wireguard();
        }
        if self.dual {
            network.route_ipv6();
            machines.iter_mut().for_each(Machine::add_ipv6);
        }
        if self.tunnel {
            machines[SERVERS..]
                .iter_mut()
                .for_each(|it| it.configure(BLOCK_KUBELET));
        }
        machines
    }

    /// A further machine on the same link, at an address that no other ever gets.
    pub(super) fn spare(self, network: &Network) -> Machine {
        let mut machine = network.machine("spare", 0);
        machine.set_address([10, 99, 0, 20].into());
        if self.dual {
            machine.add_ipv6();
        }
        machine
    }

    /// The arguments that create the cluster. All other starts have to remember or learn these settings.
    pub(super) fn up(self) -> Vec<String> {
        let mut arguments = vec!["up".to_owned()];
        arguments.extend(self.dual.then(|| "--ip-family=dual".to_owned()));
        arguments.extend(self.wireguard.then(|| "--wireguard".to_owned()));
        arguments
    }

    pub(super) fn deploy(self, server: &Machine) {
        if self.claims {
            server.apply(&CLAIMANTS.replace("IMAGE", IMAGE));
        }
    }
}

impl Cluster {
    /// What holds after every step: no device is allocated twice, and an encrypted network has no plain route.
    pub(super) fn check_features(&mut self) {
        if self.features.claims {
            let mut servers = self.running_servers().into_iter();
            count_allocated(&servers.find_map(|it| self.claims(it)).unwrap_or_default());
        }
        if self.features.wireguard {
            for host in &self.hosts {
                let routes = host
                    .machine
                    .shell("ip route show proto 80; ip -6 route show proto 80");
                let is_plain = |it: &str| it.contains(" via ") && !it.contains("pintle-wg");
                assert!(
                    !routes.lines().any(is_plain),
                    "{} routes in plain text: {routes}",
                    host.machine.name
                );
            }
        }
    }

    /// What holds in a healthy cluster.
    pub(super) fn await_features(&self) {
        let Features {
            dual,
            wireguard,
            tunnel,
            claims,
            ..
        } = self.features;
        if dual || wireguard {
            let family = if dual { "path-ipv6" } else { "path-ipv4" };
            let way = if wireguard {
                "through WireGuard"
            } else {
                "directly"
            };
            for host in &self.hosts {
                self.await_ok(&format!("the paths from {}", host.machine.name), || {
                    let rows = host.machine.path_checks();
                    let mut paths = rows.lines().filter(|it| it.starts_with("path-ipv"));
                    let is_sound = rows.contains(family)
                        && !rows.contains("FAILURE")
                        && paths.all(|it| it.contains(way) || self.is_about_empty_nodes(it));
                    is_sound.then_some(()).ok_or(rows)
                });
            }
        }
        if tunnel {
            for (host, name) in self.hosts[..SERVERS]
                .iter()
                .flat_map(|host| NAMES.map(|name| (host, name)))
            {
                let logs = format!("--request-timeout=20s logs {name}-0");
                self.await_ok(&format!("{logs} on {}", host.machine.name), || {
                    host.machine.try_kubectl(&logs).map(drop)
                });
            }
        }
        if claims {
            let old = self.await_allocations(&[]);
            self.hosts[0]
                .machine
                .kubectl("delete pods -l app=claimant --force --wait=false");
            self.await_allocations(&old);
        }
    }

    /// Whether `doctor` skips a path only because no application lives there, as after a move.
    fn is_about_empty_nodes(&self, row: &str) -> bool {
        let nodes = row.strip_suffix(": not tested: no pod is known to run there");
        nodes.is_some_and(|it| !self.apps.iter().any(|app| it.contains(NAMES[app.home])))
    }

    /// Waits until all devices are allocated and the `old` claims are gone. Returns the claims.
    fn await_allocations(&self, old: &[Value]) -> Vec<Value> {
        let is_old = |claim: &Value| {
            old.iter()
                .any(|it| it["metadata"]["uid"] == claim["metadata"]["uid"])
        };
        let mut claims = Vec::new();
        self.await_ok("the release and allocation of devices", || {
            claims = self.claims(0).unwrap_or_default();
            match count_allocated(&claims) == DEVICES && !claims.iter().any(is_old) {
                true => Ok(()),
                false => Err(serde_json::to_string(&claims).unwrap()),
            }
        });
        claims
    }

    fn claims(&self, server: usize) -> Option<Vec<Value>> {
        self.request(server, async |client: &Client| {
            call::list(client, CLAIMS).await
        })
        .ok()
    }

    fn await_ok(&self, what: &str, mut attempt: impl FnMut() -> Result<(), String>) {
        let mut last = String::new();
        let holds = eventually(DEADLINE, || attempt().map_err(|error| last = error).is_ok());
        assert!(holds, "{what}: {last}\n{}", self.describe(0));
    }
}

/// The number of allocated devices.
///
/// # Panics
/// If two claims have the same.
fn count_allocated(claims: &[Value]) -> usize {
    let mut devices = BTreeSet::new();
    for result in claims
        .iter()
        .flat_map(|it| array(it, "/status/allocation/devices/results"))
    {
        assert!(
            devices.insert(text(result, "/device")),
            "{result} is allocated twice: {claims:?}"
        );
    }
    devices.len()
}
