//! The `kubernetes` Service, its Endpoints and its EndpointSlice follow the live API servers.
//!
//! The advertised addresses are only published; nothing connects to them.

use std::process::Command;

use harness::{DEADLINE, Signal, eventually, wait_until};
use serde_json::{Value, json};

use crate::cluster::{Api, Options};
use crate::wire::Client;

const SERVICE: &str = "/api/v1/namespaces/default/services/kubernetes";
const ENDPOINTS: &str = "/api/v1/namespaces/default/endpoints/kubernetes";
const SLICE: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes";
const CLUSTER_IP: &str = "/apis/networking.k8s.io/v1/ipaddresses/10.0.0.1";
const MASTER_COUNT: &str = "--endpoint-reconciler-type=master-count";

fn store() -> harness::Server {
    harness::Server::start(harness::binary("etcd").unwrap(), &[]).unwrap()
}

fn start(store: &harness::Server, ip: &str, flags: &[&str]) -> Api {
    let mut options = Options::default();
    options.flags.push(format!("--advertise-address={ip}"));
    // The identity Lease would be a write while idle.
    let gate = "--feature-gates=APIServerIdentity=false";
    options.flags.push(gate.to_owned());
    options.flags.extend(flags.iter().map(ToString::to_string));
    let api = Api::start(&store.client_url(), &options);
    let admin = api.admin();
    wait_until(|| admin.get("/readyz").code == 200);
    api
}

fn etcdctl(store: &harness::Server, arguments: &[&str]) -> Value {
    let mut command = Command::new(harness::binary("etcdctl").unwrap());
    command.args(["--endpoints", &store.client_url(), "-w", "json"]);
    let output = harness::output(command.args(arguments), DEADLINE).unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// The contents of the three objects.
fn published(admin: &Client) -> Value {
    let [service, endpoints, slice] = [SERVICE, ENDPOINTS, SLICE].map(|it| admin.get(it).value());
    let spec = &service["spec"];
    json!({
        "service": [spec["clusterIP"], spec["ports"], spec["selector"]],
        "endpoints": endpoints["subsets"],
        "slice": [slice["endpoints"], slice["ports"]],
    })
}

/// Waits until `via` shows these addresses, with the port of `port_of`.
#[track_caller]
fn expect(via: &Api, ips: &[&str], port_of: &Api) {
    let port: u16 = port_of.address.rsplit(':').next().unwrap().parse().unwrap();
    let ports = json!([{"name": "https", "port": port, "protocol": "TCP"}]);
    let https = json!([{"name": "https", "port": 443, "protocol": "TCP", "targetPort": port}]);
    let addresses: Vec<Value> = ips.iter().map(|ip| json!({"ip": ip})).collect();
    let ready = |ip| json!({"addresses": [ip], "conditions": {"ready": true}});
    let wanted = json!({
        "service": ["10.0.0.1", https, null],
        "endpoints": [{"addresses": addresses, "ports": ports}],
        "slice": [ips.iter().map(ready).collect::<Vec<_>>(), ports],
    });
    let admin = via.admin();
    let is_so = eventually(DEADLINE, || published(&admin) == wanted);
    assert!(is_so, "{}\n{wanted}\n{}", published(&admin), via.log());
}

mod long {
    use super::*;

    #[test]
    fn a_restarted_sole_server_replaces_its_address_and_repairs_the_objects() {
        let store = store();
        let first = start(&store, "192.0.2.1", &[MASTER_COUNT]);
        expect(&first, &["192.0.2.1"], &first);
        assert_eq!(first.admin().send("DELETE", CLUSTER_IP, &[], b"").code, 200);
        // SIGKILL.
        drop(first);

        let api = start(&store, "192.0.2.2", &[MASTER_COUNT]);
        expect(&api, &["192.0.2.2"], &api);
        let admin = api.admin();
        let is_allocated = eventually(DEADLINE, || admin.get(CLUSTER_IP).code == 200);
        assert!(is_allocated, "the repair of ClusterIPs has not run");

        for path in [SERVICE, ENDPOINTS, SLICE] {
            assert_eq!(admin.send("DELETE", path, &[], b"").code, 200, "{path}");
        }
        expect(&api, &["192.0.2.2"], &api);
        let ports = json!([{"name": "other", "port": 1}]);
        let subsets = json!([{"addresses": [{"ip": "192.0.2.9"}], "ports": ports}]);
        for (path, patch) in [
            (
                SERVICE,
                json!({"spec": {"selector": {"a": "b"}, "ports": ports}}),
            ),
            (ENDPOINTS, json!({"subsets": subsets})),
            (SLICE, json!({"endpoints": [], "ports": ports})),
        ] {
            assert_eq!(admin.json("PATCH", path, &patch).code, 200, "{path}");
        }
        expect(&api, &["192.0.2.2"], &api);

        // What a crash between the deletion of the Service and the release of its ClusterIP leaves.
        etcdctl(
            &store,
            &["del", "/registry/services/specs/default/kubernetes"],
        );
        expect(&api, &["192.0.2.2"], &api);
    }

    #[test]
    fn servers_agree_by_leases_and_write_nothing_when_idle() {
        let store = store();
        let lease_of = |ip: &str| {
            let found = etcdctl(&store, &["get", &format!("/registry/masterleases/{ip}")]);
            format!("{:x}", found["kvs"][0]["lease"].as_i64().unwrap())
        };
        let first = start(&store, "192.0.2.1", &[]);
        expect(&first, &["192.0.2.1"], &first);
        let mut second = start(&store, "192.0.2.2", &[]);
        let both = ["192.0.2.1", "192.0.2.2"];
        expect(&first, &both, &second);

        let written = |key: &str| {
            etcdctl(&store, &["get", key])["kvs"][0]["mod_revision"]
                .as_i64()
                .unwrap()
        };
        let announced = written("/registry/masterleases/192.0.2.2");
        assert!(announced < written("/registry/services/specs/default/kubernetes"));

        // A renewal shows as a remaining time that rises.
        let lease = lease_of("192.0.2.1");
        let revision = || etcdctl(&store, &["get", "none"])["header"]["revision"].clone();
        let before = revision();
        let mut least = i64::MAX;
        wait_until(|| {
            let ttl = etcdctl(&store, &["lease", "timetolive", &lease])["ttl"].as_i64();
            least = least.min(ttl.unwrap());
            ttl > Some(least)
        });
        let newest = [
            "get",
            "--prefix",
            "",
            "--keys-only",
            "--sort-by=MODIFY",
            "--order=DESCEND",
            "--limit=3",
        ];
        assert_eq!(revision(), before, "{}", etcdctl(&store, &newest));

        // A live server whose lease was lost takes a new one.
        etcdctl(&store, &["lease", "revoke", &lease]);
        let keys = || etcdctl(&store, &["get", "--prefix", "/registry/masterleases/"]);
        wait_until(|| keys()["count"] == 2);
        expect(&second, &both, &first);

        // A dead server is removed when its lease expires; revoking it saves the wait.
        drop(first);
        etcdctl(&store, &["lease", "revoke", &lease_of("192.0.2.1")]);
        expect(&second, &["192.0.2.2"], &second);

        // The last server gives up its lease, and leaves the Endpoints.
        second.signal(Signal::TERM);
        wait_until(|| !second.is_running());
        assert_eq!(keys()["kvs"], Value::Null);
        let passive = start(&store, "192.0.2.3", &["--endpoint-reconciler-type=none"]);
        let subsets = &passive.admin().get(ENDPOINTS).value()["subsets"];
        assert_eq!(subsets[0]["addresses"], json!([{"ip": "192.0.2.2"}]));
    }

    #[test]
    fn a_server_that_stops_withdraws_its_address() {
        let store = store();
        let flags = [MASTER_COUNT, "--apiserver-count=2"];
        let first = start(&store, "192.0.2.1", &flags);
        expect(&first, &["192.0.2.1"], &first);
        let mut second = start(&store, "192.0.2.2", &flags);
        expect(&first, &["192.0.2.1", "192.0.2.2"], &second);
        second.signal(Signal::TERM);
        wait_until(|| !second.is_running());
        expect(&first, &["192.0.2.1"], &first);
    }

    #[test]
    fn a_reconciler_that_keeps_failing_warns() {
        let store = store();
        let api = start(&store, "192.0.2.1", &[]);
        expect(&api, &["192.0.2.1"], &api);
        let admin = api.admin();
        let other = json!({"spec": {"parentRef": {"resource": "services", "namespace": "a", "name": "b"}}, "metadata": {"name": "10.0.0.1"}});
        assert_eq!(admin.send("DELETE", CLUSTER_IP, &[], b"").code, 200);
        admin.make("/apis/networking.k8s.io/v1/ipaddresses", &other);
        etcdctl(
            &store,
            &["del", "/registry/services/specs/default/kubernetes"],
        );
        let is_warning = |line: &str| {
            let parts = [
                "WARN",
                "failed to reconcile the kubernetes Service",
                "already allocated",
            ];
            parts.iter().all(|part| line.contains(part))
        };
        assert!(
            eventually(DEADLINE, || api.log().lines().any(is_warning)),
            "{}",
            api.log()
        );
    }
}
