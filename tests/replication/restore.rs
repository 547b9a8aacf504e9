//! Restoring a cluster from a backup.

use harness::{Server, wait_until};

use crate::SERIAL;
use crate::command::etcdctl;
use crate::member::{Member, cluster, restore, url};

#[test]
fn three_members_are_restored_from_one_backup() {
    let _serial = SERIAL.blocking_lock();
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let before = Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
    let at = ["--endpoints", &before.endpoint()];
    for value in ["1", "2", "3"] {
        assert!(etcdctl(&[&at[..], &["put", "a", value]].concat()).0);
    }
    let file = path("backup.db");
    assert!(etcdctl(&[&at[..], &["snapshot", "save", &file]].concat()).0);
    drop(before);
    let names = ["m0", "m1", "m2"];
    let peers = names.map(|_| url());
    let cluster = cluster(&names, &peers);
    for (name, peer) in names.iter().zip(&peers) {
        let what = [
            "snapshot",
            "restore",
            &file,
            "--bump-revision=1000",
            "--mark-compacted",
        ];
        let (success, printed) = restore(dir.path(), name, &cluster, peer, &what);
        assert!(success, "{printed}");
    }
    let mut members: Vec<Member> = names
        .iter()
        .zip(&peers)
        .map(|(name, peer)| Member::start(dir.path(), name, peer, &[]))
        .collect();
    for member in &members {
        assert!(
            member.await_log("ready to serve client requests"),
            "{}",
            member.log()
        );
    }
    for member in &members {
        let get = ["--endpoints", &member.client, "get", "a", "-w", "fields"];
        let (success, printed) = etcdctl(&get);
        assert!(
            success && printed.contains("\"Value\" : \"3\""),
            "{printed}"
        );
        assert!(printed.contains("\"Revision\" : 1004"), "{printed}");
    }
    // Any two members are a quorum.
    let lost = members.remove(0);
    drop(lost);
    let put = [
        "--endpoints",
        &members[0].client,
        "put",
        "a",
        "4",
        "--command-timeout=30s",
    ];
    // The killed member may have been the leader.
    let is_put = || etcdctl(&put) == (true, "OK\n".to_owned());
    wait_until(is_put);
    let hash = |member: &Member| {
        let endpoint = ["--endpoints", &member.client, "endpoint", "hashkv"];
        let (_, printed) = etcdctl(&endpoint);
        printed.split_once(", ").map(|(_, hash)| hash.to_owned())
    };
    let all_same = || hash(&members[0]) == hash(&members[1]);
    wait_until(all_same);
}

#[test]
fn the_wal_can_have_its_own_directory() {
    let _serial = SERIAL.blocking_lock();
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let peer = url();
    let cluster = cluster(&["m0"], std::slice::from_ref(&peer));
    let flags = |wal: &str| {
        let wal = format!("--wal-dir={}", path(wal));
        [wal, format!("--initial-cluster={cluster}")]
    };
    let start = |wal: &str| {
        let flags = flags(wal);
        let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
        Member::start(dir.path(), "m0", &peer, &flags)
    };
    let is_ready = |member: &Member| {
        let ready = member.await_log("ready to serve client requests");
        assert!(ready, "{}", member.log());
    };
    let first = start("log");
    is_ready(&first);
    let at = ["--endpoints", &first.client];
    assert!(etcdctl(&[&at[..], &["put", "a", "1"]].concat()).0);
    let backup = path("backup.db");
    assert!(etcdctl(&[&at[..], &["snapshot", "save", &backup]].concat()).0);
    drop(first);
    assert!(!dir.path().join("m0/member/wal").exists());
    // Another directory would make it another member.
    let elsewhere = start("other");
    assert!(
        elsewhere.await_log("whose WAL is not in"),
        "{}",
        elsewhere.log()
    );
    drop(elsewhere);
    let second = start("log");
    is_ready(&second);
    let get = ["--endpoints", &second.client, "get", "a"];
    assert_eq!(etcdctl(&get), (true, "a\n1\n".to_owned()));
    drop(second);
    std::fs::remove_dir_all(path("m0")).unwrap();
    let restore = |wal: &str| {
        let wal = path(wal);
        let what = ["snapshot", "restore", &backup, "--wal-dir", &wal];
        restore(dir.path(), "m0", &cluster, &peer, &what)
    };
    let (success, printed) = restore("log");
    assert!(!success && printed.contains("exists"), "{printed}");
    let (success, printed) = restore("restored");
    assert!(success, "{printed}");
    let third = start("restored");
    is_ready(&third);
    let get = ["--endpoints", &third.client, "get", "a"];
    assert_eq!(etcdctl(&get), (true, "a\n1\n".to_owned()));
}
