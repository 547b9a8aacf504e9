//! `pintle server` and `pintle status` beside a single server, and the lifecycle of servers' data directories.

use std::fs;

use harness::machines::{Machine, Network};
use harness::{DEADLINE, eventually, netns, wait_until};
use serde_json::{Value, json};

use crate::snapshots::{FIXTURE, refused};

#[test]
fn the_only_server_is_listed_and_can_be_neither_removed_nor_recovered() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut one = network.machine("one", 0);
    let error = one.try_pintle(&["server", "list"]).unwrap_err();
    assert!(error.contains("found no running cluster"), "{error}");
    one.start(&["up", "--no-node"]);
    let listed = one.pintle(&["server", "list", "-o", "json"]);
    let listed: Value = serde_json::from_str(&listed).unwrap();
    assert_eq!(listed.as_array().unwrap().len(), 1);
    assert_eq!(listed[0]["role"], "leader");
    let id = listed[0]["id"].as_str().unwrap();
    for (arguments, expected) in [
        (&["server", "remove", id][..], "is this server"),
        (
            &["server", "remove", "other"],
            "there is no server \"other\"",
        ),
        (&["server", "recover"], "stop the server first"),
        (&["server", "reset"], "stop it first"),
    ] {
        let error = one.try_pintle(arguments).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    one.stop();
    let error = one.try_pintle(&["server", "recover"]).unwrap_err();
    assert!(error.contains("needs no recovery"), "{error}");
    fs::remove_dir_all(one.data_dir().join("store")).unwrap();
    refused(&one, &["up", "--no-node"], "store is missing");
    assert!(!one.data_dir().join("store").exists());
}

/// The role and the Raft index of each server, as `machine` lists them.
fn listed(machine: &Machine) -> Vec<(String, Option<u64>)> {
    let listed = machine.pintle(&["server", "list", "-o", "json"]);
    let listed: Vec<Value> = serde_json::from_str(&listed).unwrap();
    let row = |it: &Value| {
        (
            it["role"].as_str().unwrap().to_owned(),
            it["raftIndex"].as_u64(),
        )
    };
    listed.iter().map(row).collect()
}

#[test]
fn a_purge_deletes_volumes_on_their_own_disk_only_on_request() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let one = network.machine("one", 0);
    one.pintle(&["snapshot", "restore", FIXTURE]);
    let disk = one.data_dir().join("volumes");
    let script = r#"mkdir -p "$D"; mount -t tmpfs none "$D"; mkdir "$D/lost+found" "$D/pvc-1"
        echo '{"reclaimPolicy": "Delete", "claim": "shop/db"}' > "$D/pvc-1/volume.json""#;
    netns::script(&format!("D={}\n{script}", disk.display())).unwrap();
    let kept = one.pintle(&["down", "--purge"]);
    let deleted = one.pintle(&["down", "--purge", "--delete-volumes"]);
    let left = fs::read_dir(&disk).unwrap().count();
    sys::mount::detach(&disk).unwrap();
    let expected = "kept volume pvc-1 (shop/db): it is behind a mount point";
    assert!(kept.starts_with(expected), "{kept}");
    assert!(deleted.starts_with("deleted volume pvc-1"), "{deleted}");
    assert_eq!(left, 1);
}

#[test]
fn status_reports_a_running_and_a_stopped_server() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut one = network.machine("one", 0);
    let error = one.try_pintle(&["status"]).unwrap_err();
    assert!(error.contains("found no running cluster"), "{error}");
    one.start(&["up", "--no-node"]);
    assert!(one.pintle(&["status"]).contains("Last backup:    none\n"));
    one.pintle(&["snapshot", "save"]);
    one.apply("{apiVersion: v1, kind: Node, metadata: {name: lost}}");
    let report = |machine: &Machine| {
        let mut command = machine.command(&machine.program);
        let done = harness::output(command.args(["status", "-o", "json"]), DEADLINE).unwrap();
        assert_eq!(done.status.code(), Some(1));
        serde_json::from_slice::<Value>(&done.stdout).unwrap()
    };
    let running = report(&one);
    assert_eq!(running["problems"], json!(["node lost is not ready"]));
    assert_eq!(running["servers"][0]["role"], "leader");
    let backup = running["lastBackup"]["path"].as_str().unwrap();
    assert!(one.directory().join(backup).exists(), "{running}");
    assert!(
        running["certificates"][0]["expires"].is_string(),
        "{running}"
    );
    one.stop();
    assert_eq!(
        report(&one)["problems"],
        json!(["pintle is not running on this machine"])
    );
}

mod long {
    use super::*;

    #[test]
    fn three_servers_outlast_swapped_addresses_and_a_lost_store() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let [mut a, mut b, mut c] = ["a", "b", "c"].map(|name| network.machine(name, 0));
        a.start(&["up", "--no-node", "--bind-address=0.0.0.0"]);
        a.kubectl("create configmap marker");
        let token = a.pintle(&["token", "create", "--role=server"]);
        let join = ["join", "--no-node", "--token", token.trim()];
        b.spawn(&join);
        c.spawn(&join);
        for machine in [&mut b, &mut c] {
            machine.wait_until_ready();
        }
        for machine in [&a, &b, &c] {
            let record = || fs::read_to_string(machine.data_dir().join("pintle.server")).unwrap();
            wait_until(|| record().matches("2379\"").count() == 2);
        }
        for machine in [&mut a, &mut b, &mut c] {
            machine.kill();
        }

        // Alone after a power cut, a server still reports its last log index.
        a.respawn();
        let mut rows = Vec::new();
        let is_candidate = eventually(DEADLINE, || {
            rows = listed(&a);
            rows.len() == 3 && rows[0].0 == "candidate"
        });
        assert!(is_candidate && rows[0].1 > Some(100), "{rows:?}");

        let addresses = (b.address, c.address);
        b.set_address(addresses.1);
        c.set_address(addresses.0);
        b.respawn();
        c.respawn();
        for machine in [&mut a, &mut b, &mut c] {
            machine.wait_until_ready();
        }

        // The first server returns to an older disk.
        a.stop();
        a.shell("cp -a pintle-data/store older");
        a.respawn();
        a.wait_until_ready();
        a.kubectl("create configmap later");
        a.stop();
        a.shell("rm -r pintle-data/store && mv older pintle-data/store");
        let error = a.try_pintle(&["up", "--no-node"]).unwrap_err();
        let remedy = error.lines().last().unwrap();
        assert!(remedy.contains("`pintle server reset"), "{error}");

        // The first server loses its store. Neither a start nor a refused join touches what it has left.
        let rows = a.data_dir().join("volumes/pvc-1/rows");
        fs::create_dir_all(rows.parent().unwrap()).unwrap();
        fs::write(&rows, "kept").unwrap();
        fs::remove_dir_all(a.data_dir().join("store")).unwrap();
        refused(
            &a,
            &["up", "--no-node"],
            "`pintle server remove a` on another",
        );
        let server = format!("--server={}", b.url());
        let rejoin = [&join[..], &[&server]].concat();
        refused(&a, &rejoin, "store is missing");
        refused(&a, &["snapshot", "restore", FIXTURE], "would split in two");
        a.pintle(&["server", "reset"]);
        refused(&a, &["up", "--no-node"], "has left its cluster");
        b.await_kubectl("get configmap marker -o name", "configmap/marker");
        assert_eq!(fs::read_to_string(rows).unwrap(), "kept");
    }
}
