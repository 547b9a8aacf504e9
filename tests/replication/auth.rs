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
fn a_lock_and_a_campaign_outlast_their_token() {
    use proto::etcdserverpb::auth_client::AuthClient;
    use proto::v3electionpb::{CampaignRequest, election_client::ElectionClient};
    use proto::v3lockpb::{LockRequest, lock_client::LockClient};

    use crate::stores::{Kind, Store, block_on};

    fn with_token<T>(message: T, token: &str) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        request
            .metadata_mut()
            .insert("token", token.parse().unwrap());
        request
    }

    let mut store = Store::running(Kind::Pintle);
    (1..=2).for_each(|id| store.grant(id, 600));
    for line in [
        "put turn/lock/0 1",
        "put turn/seat/0 1",
        "user add root:secret",
        "user grant-role root root",
        "auth enable",
    ] {
        store.ok(line);
    }
    store.credentials = "--user=root:secret".to_owned();
    let url = store.urls.clone();
    let waiting = std::thread::spawn(move || {
        block_on(async {
            let (name, password) = ("root".into(), "secret".into());
            let login = proto::etcdserverpb::AuthenticateRequest { name, password };
            let mut auth = AuthClient::connect(url.clone()).await.unwrap();
            let token = auth.authenticate(login).await.unwrap().into_inner().token;
            let mut locks = LockClient::connect(url.clone()).await.unwrap();
            let mut elections = ElectionClient::connect(url).await.unwrap();
            let (name, value) = ("turn/seat".into(), "me".into());
            let lock = LockRequest {
                name: "turn/lock".into(),
                lease: 1,
            };
            let campaign = CampaignRequest {
                name,
                lease: 2,
                value,
            };
            tokio::try_join!(
                locks.lock(with_token(lock, &token)),
                elections.campaign(with_token(campaign, &token))
            )
            .map(drop)
        })
    });
    wait_until(|| store.json("get turn/ --prefix")["count"] == 4);
    // This ends the token as its expiry would.
    let mut passwd = std::process::Command::new("sh");
    let line = r#"echo other | "$0" $1 user passwd root --interactive=false"#;
    harness::succeed(
        passwd
            .args(["-c", line])
            .arg(harness::binary("etcdctl").unwrap())
            .arg(store.flags()),
        DEADLINE,
    );
    store.credentials = "--user=root:other".to_owned();
    store.ok("del turn/lock/0");
    store.ok("del turn/seat/0");
    waiting.join().unwrap().unwrap();
}

mod long {
    use super::*;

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
}
