use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use super::lifecycle::{self, Lifecycle, State};
use super::lock::Lock;
use super::removal::{self, Deletion};
use super::rollback::Rollback;
use super::{command, create, exists, files_below};

const STORE: &str = "store/member/wal/0000000000000000.wal";
const KEYS: [&str; 5] = [
    "pki/ca.crt",
    "pki/ca.key",
    "pki/etcd/ca.key",
    "pki/front-proxy-ca.key",
    "pki/sa.key",
];
const FIRST_OF_TWO: &str = r#"{"storePort": 2379, "peer":
    {"name": "one", "address": "192.0.2.1:2380", "others": ["https://192.0.2.2:2379"]}}"#;
const ADDED: &str = r#"{"storePort": 2379, "peer":
    {"name": "two", "address": "192.0.2.2:2380", "others": ["https://192.0.2.1:2379"], "initialCluster": "x"}}"#;

fn write(directory: &Path, file: &str, text: &str) {
    let path = directory.join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn touch(directory: &Path, files: &[&str]) {
    for file in files {
        write(directory, file, file);
    }
}

fn read(directory: &Path) -> Lifecycle {
    Lifecycle::read(directory).unwrap()
}

fn content(directory: &Path) -> BTreeMap<String, Vec<u8>> {
    let read = |name: String| (name.clone(), fs::read(directory.join(name)).unwrap());
    let files = files_below(directory, ".").unwrap();
    files.into_iter().map(read).collect()
}

/// Leaves what `pintle up` leaves.
#[track_caller]
fn start(directory: &Path) {
    read(directory).check_up().unwrap();
    create(directory).unwrap();
    Lock::take(directory).unwrap();
    read(directory).begin_cluster().unwrap();
    touch(directory, &KEYS);
    touch(directory, &[STORE, "logs/a_b_c/0.log", "admin.kubeconfig"]);
    read(directory).confirm().unwrap();
}

#[track_caller]
fn refused(directory: &Path, expected: &str) {
    let error = read(directory).check_up().unwrap_err().to_string();
    assert!(error.contains(expected), "{error}");
}

fn volume(directory: &Path, name: &str, policy: &str) {
    let text = format!(r#"{{"reclaimPolicy": "{policy}", "claim": "shop/{name}", "more": 1}}"#);
    write(directory, &format!("volumes/{name}/volume.json"), &text);
}

/// The entries that stay, and the lines about volumes.
fn purge(directory: &Path, deletion: Deletion) -> (Vec<String>, String) {
    let mut out = Vec::new();
    let kept = removal::purge(directory, deletion, &mut out).unwrap();
    (kept, String::from_utf8(out).unwrap())
}

#[test]
fn a_directory_without_a_record_is_known_by_its_files() {
    let lost = Some("store is missing");
    let server = [&KEYS[..], &["admin.kubeconfig"]].concat();
    let unstarted = &KEYS[..];
    for (files, membership, state, refusal) in [
        (&[][..], None, State::New, None),
        (&["pki/ca.crt", "pki/ca.key"], None, State::New, None),
        (&[STORE], None, State::Server, None),
        (
            &[STORE],
            Some(ADDED),
            State::Server,
            Some("ca.key is missing"),
        ),
        (unstarted, None, State::Server, lost),
        (unstarted, Some(ADDED), State::JoiningServer, None),
        (&server, Some(ADDED), State::Server, lost),
        (&[], Some(FIRST_OF_TWO), State::Server, Some("remove one`")),
        (
            &["pki/kubelet.kubeconfig"],
            None,
            State::Node,
            Some("worker"),
        ),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        touch(directory, files);
        membership.inspect(|text| write(directory, "pintle.server", text));
        assert_eq!(read(directory).state(), state, "{files:?}");
        match refusal {
            Some(expected) => refused(directory, expected),
            None => read(directory).check_up().unwrap(),
        }
    }
}

#[test]
fn a_store_or_key_that_is_gone_stops_a_server() {
    for (gone, expected) in [
        (&["store"][..], "store is missing"),
        (&[STORE], "store is missing"),
        (&["store", "pki", "admin.kubeconfig"], "store is missing"),
        (&["pki"], "pki/ca.key is missing"),
        (&["pki/sa.key"], "pki/sa.key is missing"),
        (&["pki/etcd"], "pki/etcd/ca.key is missing"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        start(directory);
        for name in gone {
            sys::fs::remove_tree(&directory.join(name)).unwrap();
        }
        refused(directory, expected);
        read(directory).check_server().unwrap_err();
        removal::reset(directory).unwrap();
        start(directory);
    }
}

#[test]
fn a_first_start_that_failed_can_be_repeated_and_an_unfinished_join_founds_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    read(directory).begin_cluster().unwrap();
    touch(directory, &KEYS);
    read(directory).check_up().unwrap();
    for state in [State::JoiningNode, State::JoiningServer] {
        lifecycle::record(directory, state).unwrap();
        refused(directory, "has not finished joining");
    }
    write(directory, "pintle.server", FIRST_OF_TWO);
    refused(directory, "has not finished joining");
    write(directory, "pintle.server", ADDED);
    read(directory).check_up().unwrap();
}

#[test]
fn a_removed_server_starts_if_its_peers_accept_it_but_never_without_its_store() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    start(directory);
    write(directory, "pintle.server", FIRST_OF_TWO);
    drop(lifecycle::record_removal(directory));
    start(directory);
    read(directory).check_server().unwrap();

    drop(lifecycle::record_removal(directory));
    fs::remove_dir_all(directory.join("store")).unwrap();
    refused(directory, "was removed from its cluster");
}

#[test]
fn a_reset_sets_the_membership_aside_and_keeps_the_rest() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    start(directory);
    write(directory, "pintle.server", FIRST_OF_TWO);
    let kept = ["volumes/pvc-1/data/rows", "snapshots/a", "runtime/images/b"];
    touch(directory, &kept);
    drop(lifecycle::record_removal(directory));
    let error = read(directory).check_intact().unwrap_err().to_string();
    assert!(error.contains("was removed from its cluster"), "{error}");
    read(directory).check_server_join(None).unwrap_err();

    let replaced = removal::reset(directory).unwrap().unwrap();
    assert_eq!(removal::reset(directory).unwrap(), None);
    for name in KEYS.into_iter().chain([STORE, "pintle.server"]) {
        assert!(replaced.join(name).exists() && !directory.join(name).exists());
    }
    assert!(kept.iter().all(|name| directory.join(name).exists()));
    refused(directory, "has left its cluster");
    read(directory).check_server_join(Some("key")).unwrap();
    purge(directory, Deletion::Reclaimable);
    start(directory);
}

#[test]
fn a_rollback_undoes_only_what_was_written_since_it_began() {
    let parent = tempfile::tempdir().unwrap();
    let (new, old) = (parent.path().join("new/data"), parent.path().join("old"));
    start(&old);
    volume(&old, "pvc-1", "Delete");
    touch(&old, &["pki/addons"]);
    let before = content(&old);
    for directory in [&new, &old] {
        let rollback = Rollback::begin(directory).unwrap();
        lifecycle::record(directory, State::JoiningServer).unwrap();
        for file in ["pki/ca.key", "pki/etcd/peer.key", "pintle.server"] {
            write(directory, file, "changed");
        }
        sys::fs::remove_tree(&directory.join("pki/addons")).unwrap();
        drop(rollback);
    }
    assert!(!parent.path().join("new").exists());
    assert_eq!(content(&old), before);
}

#[test]
fn a_purge_removes_a_directory_that_holds_only_the_cluster() {
    let parent = tempfile::tempdir().unwrap();
    let directory = parent.path().join("My Projects/data");
    start(&directory);
    volume(&directory, "pvc-1", "Delete");
    touch(&directory, &["volumes/.trash/pvc-2/rows"]);
    start(&directory);
    assert_eq!(
        purge(&directory, Deletion::Reclaimable).1,
        "deleted the trash of deleted volumes\ndeleted volume pvc-1 (shop/pvc-1)\n"
    );
    assert!(!directory.exists());
}

#[test]
fn a_purge_keeps_the_files_of_the_user() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let before = ["logs/app.log", "store/shop.py", "volumes/db/x", "notes.txt"];
    touch(directory, &before);
    start(directory);
    touch(directory, &["backup.db"]);
    start(directory);
    assert_eq!(
        purge(directory, Deletion::All).0,
        ["backup.db", "logs", "notes.txt", "store", "volumes"]
    );
    for file in before {
        assert_eq!(fs::read_to_string(directory.join(file)).unwrap(), file);
    }
    assert_eq!(read(directory).state(), State::New);
}

#[test]
fn a_cluster_with_the_users_ca_is_purged_and_starts_again() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    touch(directory, &["pki/ca.crt", "pki/ca.key"]);
    for _ in 0..2 {
        start(directory);
        purge(directory, Deletion::Reclaimable);
        assert!(directory.join("pki/ca.key").exists() && !directory.join("store").exists());
    }
}

#[test]
fn kept_volumes_outlive_later_clusters_until_their_deletion_is_requested() {
    let parent = tempfile::tempdir().unwrap();
    let directory = &parent.path().join("data");
    start(directory);
    volume(directory, "photos", "Retain");
    volume(directory, "pvc-1", "Delete");
    touch(directory, &["volumes/pvc-2/disk.img"]);
    write(directory, "pintle.server", FIRST_OF_TWO);
    let (kept, printed) = purge(directory, Deletion::Reclaimable);
    assert_eq!(kept, ["volumes"]);
    let expected =
        "kept volume photos (shop/photos): its reclaim policy is Retain, or no PV leads to it
kept volume pvc-1 (shop/pvc-1): its cluster has a server on another machine
kept volume pvc-2: its reclaim policy is unknown
`pintle down --purge --delete-volumes --data-dir ";
    assert!(printed.starts_with(expected), "{printed}");

    read(directory).check_server_join(Some("key")).unwrap();
    start(directory);
    volume(directory, "pvc-3", "Delete");
    let (_, printed) = purge(directory, Deletion::Reclaimable);
    assert_eq!(printed.matches("kept volume ").count(), 3, "{printed}");
    assert!(printed.contains("deleted volume pvc-3"), "{printed}");

    assert!(!exists(directory) && removal::has_kept_volumes(directory));
    let again = |deletion| removal::purge_kept_volumes(directory, deletion, &mut Vec::new());
    again(Deletion::Reclaimable).unwrap();
    assert!(directory.join("volumes/pvc-1").exists());
    again(Deletion::All).unwrap();
    assert!(!directory.exists());
}

#[test]
fn a_purge_keeps_the_volumes_of_a_node_of_a_lost_store_and_of_another_disk() {
    let node: fn(&Path) = |directory| {
        fs::remove_dir_all(directory.join("store")).unwrap();
        touch(directory, &["pki/kubelet.kubeconfig"]);
        lifecycle::record(directory, State::Node).unwrap();
    };
    let lost: fn(&Path) = |directory| fs::remove_dir_all(directory.join("store")).unwrap();
    let damaged: fn(&Path) = |directory| write(directory, "pintle.state", "{");
    let linked: fn(&Path) = |directory| {
        fs::rename(directory.join("volumes"), directory.join("disk")).unwrap();
        std::os::unix::fs::symlink("disk", directory.join("volumes")).unwrap();
    };
    for (change, reason) in [
        (node, "a server on another machine"),
        (lost, "store is not here"),
        (damaged, "store is not here"),
        (linked, "behind a mount point or a symbolic link"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        start(directory);
        volume(directory, "pvc-1", "Delete");
        change(directory);
        let (_, printed) = purge(directory, Deletion::Reclaimable);
        assert!(printed.contains(reason), "{printed}");
        assert!(directory.join("volumes/pvc-1/volume.json").exists());
    }
}

#[test]
fn another_program_s_ca_makes_no_data_directory_and_is_not_overwritten() {
    let directory = tempfile::tempdir().unwrap();
    touch(directory.path(), &["pki/ca.crt"]);
    assert!(!exists(directory.path()));
    let joined = read(directory.path()).check_server_join(Some("key"));
    assert!(joined.unwrap_err().to_string().contains("a pki directory"));
    start(directory.path());
    assert!(exists(directory.path()));
}

#[test]
fn advice_names_the_data_directory_as_a_shell_needs_it() {
    for (path, expected) in [
        ("pintle-data", "`pintle up`"),
        ("/var/lib/pintle", "`pintle up --data-dir /var/lib/pintle`"),
        ("/Al's data", r"`pintle up --data-dir '/Al'\''s data'`"),
    ] {
        assert_eq!(command("up", Path::new(path)), expected);
    }
}
