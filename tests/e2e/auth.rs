//! Users and roles in a cluster: they reach every member, and survive kills and backups.

use harness::{Cluster, ClusterOptions, DEADLINE, Server, eventually, peers, wait_until};

use crate::{SERIAL, command};

/// Runs the real `etcdctl` as `user`.
fn etcdctl(endpoint: &str, user: &str, arguments: &str) -> (bool, String) {
    let mut all = vec!["--endpoints", endpoint];
    if !user.is_empty() {
        all.extend(["--user", user]);
    }
    all.extend(arguments.split(' '));
    command::etcdctl(&all)
}

fn succeed(endpoint: &str, user: &str, arguments: &str) {
    let printed = etcdctl(endpoint, user, arguments);
    assert!(printed.0, "{arguments}: {}", printed.1);
}

/// Checks that u may write only a, and that an unauthenticated client may do nothing.
fn assert_enforced(endpoint: &str) {
    let printed = |user, arguments| etcdctl(endpoint, user, arguments).1;
    assert_eq!(printed("u:pw", "put a 1"), "OK\n");
    assert_eq!(printed("u:pw", "get a --print-value-only"), "1\n");
    for (user, arguments, text) in [
        ("u:pw", "put b 1", "permission denied"),
        ("u:pw", "user list", "permission denied"),
        ("u:pw", "get a --from-key", "permission denied"),
        (
            "u:wrong",
            "get a",
            "authentication failed, invalid user ID or password",
        ),
        ("", "get a", "user name is empty"),
        ("", "member list", "user name is empty"),
    ] {
        let seen = printed(user, arguments);
        assert!(
            seen.contains(&format!("etcdserver: {text}")),
            "{user} {arguments}: {seen}"
        );
    }
}

#[test]
fn every_member_enforces_permissions() {
    let _serial = SERIAL.blocking_lock();
    let options = ClusterOptions::new(harness::binary("etcd").unwrap(), 3);
    let mut cluster = Cluster::start(options).unwrap();
    let first = cluster.endpoint(0);
    for command in [
        "user add root:secret",
        "user grant-role root root",
        "user add u:pw",
        "role add r",
        "role grant-permission r readwrite a",
        "user grant-role u r",
        "auth enable",
    ] {
        succeed(&first, "", command);
    }
    for member in 0..3 {
        assert_enforced(&cluster.endpoint(member));
    }
    // A killed member keeps its auth state and catches up with later changes.
    cluster.kill(2);
    // The killed member may have been the leader.
    let grant = || etcdctl(&first, "root:secret", "role grant-permission r readwrite c");
    assert!(eventually(DEADLINE, || grant().0), "{}", grant().1);
    cluster.launch(&[2]).unwrap();
    let last = cluster.endpoint(2);
    let put = || etcdctl(&last, "u:pw", "put c 1");
    wait_until(|| put() == (true, "OK\n".into()));
    assert_enforced(&last);

    // A restored backup still requires authentication, both with etcd's tool and server and with ours.
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup").display().to_string();
    succeed(&first, "root:secret", &format!("snapshot save {file}"));
    let ours = harness::binary("etcdutl").unwrap();
    let real = peers::etcdutl().unwrap();
    let servers = [harness::binary("etcd").unwrap(), peers::etcd().unwrap()];
    for (etcdutl, etcd) in [ours, real].into_iter().zip(servers) {
        let data = tempfile::tempdir().unwrap();
        let data_dir = data.path().join("data");
        let target = data_dir.display().to_string();
        let restored = command::capture(
            &etcdutl,
            &["snapshot", "restore", &file, "--data-dir", &target],
        );
        assert!(restored.0, "{}", restored.1);
        let server = Server::start_with(harness::Options {
            dir: Some(data.path().to_owned()),
            ..harness::Options::new(etcd)
        });
        let server = server.unwrap();
        assert_enforced(&server.endpoint());
    }
}
