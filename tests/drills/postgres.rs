//! The drills of docs/applications/storage.md: PostgreSQL keeps every acknowledged row.

mod bucket;
pub(crate) mod database;
mod disk;

use std::process::Stdio;

use harness::machines::{Machine, Network, result};
use harness::{DEADLINE, eventually, output, wait_for, wait_until};
use serde_json::Value;

use crate::servers::await_voters;
use database::{Database, import_image};
use disk::Disk;

const NO_SPACE: &str = "No space left on device";

/// Starts a new cluster with a database in the namespace `shop`.
fn up(machine: &mut Machine, arguments: &[&str]) -> Database {
    machine.start(arguments);
    import_image(machine);
    Database::create(machine, "shop")
}

/// Waits until `pintle status` lists a problem with this text, or succeeds if there is none to expect.
#[track_caller]
pub(crate) fn await_status(machine: &Machine, problem: Option<&str>) {
    let status = || output(machine.command(&machine.program).arg("status"), DEADLINE).unwrap();
    wait_for("the status", status, |done| {
        let printed = String::from_utf8_lossy(&done.stdout);
        done.status.success() == problem.is_none() && printed.contains(problem.unwrap_or_default())
    });
}

/// Waits until `pintle volume list` shows a volume of the database with this status, and returns its name.
#[track_caller]
fn await_volume(machine: &Machine, database: &Database, status: &str) -> String {
    let list = || machine.pintle(&["volume", "list", "-o", "json"]);
    let mut found = None;
    let is_met = eventually(DEADLINE, || {
        let rows: Vec<Value> = serde_json::from_str(&list()).unwrap();
        let mut rows = rows.into_iter();
        found = rows.find(|it| it["claim"] == database.claim() && it["status"] == status);
        found.is_some()
    });
    assert!(is_met, "none is {status} in {}", list());
    found.unwrap()["name"].as_str().unwrap().to_owned()
}

#[test]
fn rows_survive_a_full_disk_of_the_volumes() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut disk = Disk::new(&network, "2G");
    let mut one = network.machine("one", 0);
    disk.attach(&one.data_dir().join("volumes"));
    let mut database = up(&mut one, &["up"]);

    disk.fill();
    let error = database.insert(&one).unwrap_err();
    assert!(error.contains(NO_SPACE), "{error}");
    // Without space for the next WAL segment, PostgreSQL panics.
    let switch = "select pg_switch_wal(); delete from notes";
    let error = database.query(&one, switch).unwrap_err();
    assert!(
        error.contains("PANIC") && error.contains(NO_SPACE),
        "{error}"
    );
    await_status(&one, Some("volumes is full"));

    disk.free();
    database.check(&one);
    await_status(&one, None);
}

#[test]
fn rows_survive_a_full_disk_of_the_whole_data_directory() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut disk = Disk::new(&network, "3G");
    let mut one = network.machine("one", 0);
    disk.attach(&one.data_dir());
    let mut database = up(&mut one, &["up"]);
    let pod = "-n shop get pod db-0 -o jsonpath={.status.phase},{.spec.nodeName}";

    disk.fill();
    // The eviction may come first.
    database.insert(&one).unwrap_err();
    await_status(&one, Some("is full"));
    // The evicted pod's replacement waits for the node.
    one.await_kubectl(pod, "Pending,");

    disk.free();
    // The restart ends the node's DiskPressure, which lasts five minutes otherwise.
    one.stop();
    one.start(&["up"]);
    database.check(&one);
    await_status(&one, None);
}

#[test]
fn rows_survive_a_restore_of_three_servers() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let [mut one, mut two, mut three] = ["one", "two", "three"].map(|it| network.machine(it, 0));
    let join = |machines: [&mut Machine; 2], server: &Machine| {
        let arguments = ["join", "--token", &server.token("server")];
        let started = machines.map(|machine| {
            machine.spawn(&arguments);
            machine
        });
        started.into_iter().for_each(Machine::wait_until_ready);
        await_voters(server, &["one", "three", "two"]);
    };
    // Only the node that is not cordoned can get a new database.
    let create = |server: &Machine, node: &Machine, namespace| {
        import_image(node);
        server.kubectl("cordon one two three");
        server.kubectl(&format!("uncordon {}", node.name));
        let database = Database::create(server, namespace);
        assert_eq!(database.node(server), node.name);
        server.kubectl("uncordon one two three");
        database
    };
    let mut on_restored = up(&mut one, &["up"]);
    join([&mut two, &mut three], &one);
    let mut on_reset = create(&one, &two, "stock");
    let snapshot = network.directory().join("backup.snapshot");
    let snapshot = snapshot.to_str().unwrap();
    one.pintle(&["snapshot", "save", snapshot]);
    on_restored.insert(&one).unwrap();
    on_reset.insert(&one).unwrap();
    let mut newer = create(&one, &three, "newer");

    for server in [&mut three, &mut two, &mut one] {
        server.stop();
    }
    one.pintle(&["snapshot", "restore", snapshot]);
    one.start(&["up"]);
    for server in [&two, &three] {
        server.pintle(&["server", "reset"]);
    }
    join([&mut two, &mut three], &one);
    await_volume(&three, &newer, "Orphaned");
    three.pintle(&["volume", "restore", &newer.claim()]);
    newer.apply(&one);
    for database in [&mut on_restored, &mut on_reset, &mut newer] {
        database.check(&two);
    }
    await_status(&three, None);
}

#[test]
fn rows_return_with_a_deleted_namespace() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut one = network.machine("one", 0);
    let arguments = ["up", "--point-in-time-restore"];
    let mut database = up(&mut one, &arguments);
    let is_restorable = || one.pintle(&["snapshot", "list"]).contains("takes any time");
    wait_until(is_restorable);
    let before = jiff::Timestamp::now().to_string();
    // The volume does not go back in time.
    database.insert(&one).unwrap();

    one.kubectl("delete namespace shop");
    await_volume(&one, &database, "Trashed");
    one.stop();
    one.pintle(&["snapshot", "restore", "--to", &before]);
    one.start(&arguments);
    database.check(&one);

    // Again, without taking the cluster back.
    one.kubectl("delete namespace shop");
    await_volume(&one, &database, "Trashed");
    one.await_kubectl("get pv -o name", "");
    one.pintle(&["volume", "restore", &database.claim()]);
    database.apply(&one);
    database.check(&one);
}

#[test]
fn rows_move_to_another_node() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut old, mut new) = (network.machine("old", 0), network.machine("new", 0));
    let mut database = up(&mut old, &["up"]);
    new.start(&["join", "--token", &old.token("node")]);
    import_image(&new);
    let claim = database.claim();

    old.kubectl("-n shop scale statefulset db --replicas=0");
    old.kubectl("-n shop wait --for=delete pod/db-0 --timeout=2m");
    let mut export = old.command(&old.program);
    export.args(["volume", "export", &claim, "-"]);
    let mut export = export.stdout(Stdio::piped()).spawn().unwrap();
    let mut import = new.command(&new.program);
    import
        .args(["volume", "import", &claim, "-", "--move", "--kubeconfig"])
        .arg(old.data_dir().join("admin.kubeconfig"))
        .stdin(export.stdout.take().unwrap());
    result(import.output().unwrap()).unwrap();
    assert!(export.wait().unwrap().success());
    old.kubectl("-n shop scale statefulset db --replicas=1");
    database.check(&old);
    assert_eq!(database.node(&old), "new");

    let orphan = await_volume(&old, &database, "Orphaned");
    old.pintle(&["volume", "delete", &orphan]);
    database.check(&old);
}
