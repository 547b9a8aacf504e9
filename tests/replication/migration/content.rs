//! What carries over: revisions of any size, leases, users and roles.

use std::path::Path;

use harness::{free_port, wait_until};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::auth_client::AuthClient;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::request_op::Request;

use super::fixture::{Migration, NO_GATEWAY, spawn};
use super::gateway::Gateway;
use crate::secure::certificates;
use crate::stores::{Kind, Store, block_on, put, transaction};

fn write_large_revisions(store: &Store) {
    let nested = |requests: Vec<Request>| Request::RequestTxn(transaction(requests));
    let delete = |key: &'static str, end: &'static str| {
        Request::RequestDeleteRange(pb::DeleteRangeRequest {
            key: key.into(),
            range_end: end.into(),
            prev_kv: false,
        })
    };
    // Every other one of 900 keys has the lease.
    store.grant(1, 600);
    store.txn((10..40).map(|a| {
        nested(
            (10..40)
                .map(|b| put(&format!("k{a}{b}"), 1, b % 2))
                .collect(),
        )
    }));
    store.ok("lease revoke 1");
    store.txn([
        delete("k10", "k20"),
        delete("k20!!", "k30"),
        put("k20!", 1, 0),
        delete("k31", "k38"),
    ]);
    let large = ["x", "y", "z"];
    large
        .iter()
        .for_each(|key| store.txn([put(key, 800_000, 0)]));
    store.txn(large.map(|key| {
        Request::RequestPut(pb::PutRequest {
            key: key.into(),
            ignore_value: true,
            ..Default::default()
        })
    }));
    // The two ways to change a key twice in one revision.
    store.txn([delete("x", "\0"), put("y", 1, 0)]);
    store.txn([nested(vec![put("b", 1, 0)]), nested(vec![delete("b", "")])]);
}

/// Lease 1 is short and renewed, 2 has a key, 3 has none, 4 is revoked, and 5 is granted anew with another TTL.
fn migrate_leases(from: Kind, to: Kind) -> (Store, Store) {
    let source = Store::running(from);
    let gateway = Gateway::start(&source);
    for (id, ttl) in [(2, 600), (4, 600), (5, 600), (1, 3)] {
        source.grant(id, ttl);
    }
    let line = format!("--endpoints={} lease keep-alive 1", gateway.address);
    let mut holder = spawn("etcdctl", &line, &gateway.path("holder"));
    source.txn([put("held", 1, 1), put("long", 1, 2), put("reused", 1, 5)]);
    let mut target = Store::new(to, 1, "");
    let mut migration = Migration::ready(&source, &mut target, &gateway.flags());
    migration.process.kill();
    source.grant(3, 600);
    source.ok("lease revoke 4");
    source.txn([put("reused", 2, 5)]);
    source.ok("lease revoke 5");
    source.grant(5, 900);
    source.txn([put("reused", 3, 5)]);
    // Lease 3 is the clock by which lease 1 runs out at the target.
    wait_until(|| source.ttl(3).0 <= 595);
    migration.resume();
    if to == Kind::Etcd {
        migration.stops("ran out at the target", &source);
        target.cluster.kill(0);
        migration.resume();
        target.launch();
    }
    migration.await_ready();
    migration.switch();
    assert_eq!(target.content(), source.content());
    assert_eq!(
        [1, 2, 3, 4, 5].map(|id| target.ttl(id).1),
        [3, 600, 600, 0, 900]
    );
    if to == Kind::Pintle {
        assert!(target.ttl(2).0 <= 596 && target.ttl(3).0 <= 596);
        holder.kill();
        wait_until(|| target.ok("get held").is_empty());
    }
    (source, target)
}

fn with_tls(kind: Kind, dir: &Path) -> Store {
    let dir = dir.display();
    let urls = format!("https://127.0.0.1:{}", free_port().unwrap());
    let flags = format!(
        "--listen-client-urls={urls} --advertise-client-urls={urls} --client-cert-auth \
         --cert-file={dir}/server.pem --key-file={dir}/server-key.pem --trusted-ca-file={dir}/ca.pem"
    );
    let credentials =
        format!("--cacert={dir}/ca.pem --cert={dir}/client.pem --key={dir}/client-key.pem");
    Store {
        urls,
        credentials,
        ..Store::new(kind, 1, &flags)
    }
}

mod long {
    use super::*;

    #[test]
    fn revisions_beyond_the_limits_carry_over() {
        let mut source = Store::running(Kind::Etcd34);
        for kind in [Kind::Pintle, Kind::Etcd] {
            let mut target = Store::new(kind, 1, "");
            let mut migration = Migration::ready(&source, &mut target, NO_GATEWAY);
            write_large_revisions(&source);
            target.refuses("put a 2", "user name is empty");
            target.refuses("get a", "user name is empty");
            migration.switch();
            assert_eq!(target.content(), source.content());
            let hash = |store: &Store| {
                store.json("endpoint hashkv")[0]["HashKV"]["hash"]
                    .as_u64()
                    .unwrap()
            };
            assert_eq!(hash(&target), hash(&source));
            source.cluster.kill(0);
            source.launch();
            source.refuses("put a 2", "corrupt cluster");
            target.ok(&format!("compaction {}", target.revision()));
            source = target;
        }
    }

    #[test]
    fn compacted_and_bumped_stores_are_verified() {
        let original = Store::running(Kind::Etcd);
        let dir = tempfile::tempdir().unwrap();
        let backup = dir.path().join("backup");
        original.ok(&format!("snapshot save {}", backup.display()));
        let mut bumped = Store::new(Kind::Etcd, 1, "");
        bumped.restore(&backup, "--bump-revision=1000 --mark-compacted");
        for (source, last) in [
            (bumped, "put c 1"),
            (original, "put c 1"),
            (Store::running(Kind::Etcd34), "get a"),
        ] {
            let mut target = Store::new(Kind::Pintle, 1, "");
            let mut migration = Migration::ready(&source, &mut target, NO_GATEWAY);
            source.ok("put b 1");
            source.ok("del b");
            let compacted = source.revision();
            target.credentials = migration.login();
            wait_until(|| target.revision() == compacted);
            target.credentials.clear();
            source.ok(&format!("compaction {compacted}"));
            source.ok(last);
            migration.switch();
            assert_eq!(target.content(), source.content());
            target.refuses(&format!("get a --rev={}", compacted - 1), "compacted");
        }
    }

    #[test]
    fn leases_outlast_a_dead_migration_and_keep_their_remaining_ttl() {
        let (source, target) = migrate_leases(Kind::Etcd, Kind::Pintle);
        for id in [2, 3] {
            assert!(target.ttl(id).0 >= source.ttl(id).0);
        }
    }

    #[test]
    fn leases_outlast_a_dead_migration_at_etcd() {
        let (_, target) = migrate_leases(Kind::Pintle, Kind::Etcd);
        assert!(target.cluster.log(0).contains("failed to revoke lease"));
    }

    #[test]
    fn users_and_roles_carry_over_with_tls() {
        let dir = tempfile::tempdir().unwrap();
        certificates(dir.path());
        let mut source = with_tls(Kind::Etcd34, dir.path());
        source.launch();
        // `client` is the name in the certificate.
        let setup = "user add root:secret; user grant-role root root; user add client --no-password; user grant-role client root; \
        role add app; role grant-permission app --prefix readwrite app/; user add alice:pw; user grant-role alice app; auth enable";
        setup.split(';').for_each(|line| drop(source.ok(line)));
        let gateway = Gateway::start(&source);
        for (kind, login) in [
            (Kind::Pintle, ""),
            (Kind::Etcd, "--user=root:secret"),
            (Kind::Pintle, ""),
            (Kind::Etcd34, ""),
        ] {
            let mut target = with_tls(kind, dir.path());
            let mut migration = Migration::ready(
                &source,
                &mut target,
                &format!("{} {login}", gateway.flags()),
            );
            source.ok("--user=alice:pw put app/a 1");
            for user in ["", "--user=alice:pw", "--user=root:secret"] {
                target.refuses(&format!("{user} put app/a 2"), "permission denied");
            }
            migration.switch();
            assert_eq!(target.content(), source.content());
            target.ok("--user=alice:pw put app/a 2");
            target.refuses("--user=alice:pw put other 2", "permission denied");
            gateway.assert_leads_to(&target);
            source = target;
        }
    }

    #[test]
    fn a_simple_token_is_rejected_at_once_and_a_jwt_stays_valid() {
        let key = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&key, "the key that signs the tokens").unwrap();
        let jwt = format!(
            "--auth-token=jwt,priv-key={},sign-method=HS256",
            key.path().display()
        );
        for flags in ["", &jwt] {
            let mut source = Store::new(Kind::Pintle, 1, flags);
            source.launch();
            // The source's Raft index must be beyond what the target reaches by itself.
            (0..60).for_each(|_| source.txn([put("a", 1, 0)]));
            source.ok("user add root:secret");
            source.ok("auth enable");
            source.credentials = "--user=root:secret".to_owned();
            let token = block_on(async {
                let mut client = AuthClient::connect(source.urls.clone()).await.unwrap();
                let login = pb::AuthenticateRequest {
                    name: "root".into(),
                    password: "secret".into(),
                };
                client.authenticate(login).await.unwrap().into_inner().token
            });
            let mut target = Store::new(Kind::Etcd, 1, flags);
            Migration::ready(&source, &mut target, NO_GATEWAY).switch();
            let line = format!("--auth-jwt-token={token} put a 2");
            if flags.is_empty() {
                target.refuses(&line, "invalid auth token");
            } else {
                target.ok(&line);
            }
        }
    }

    #[test]
    fn a_backlog_of_locks_carries_over_although_they_leave_no_key() {
        const LOCKS: usize = 400;
        let source = Store::running(Kind::Etcd);
        let mut target = Store::new(Kind::Pintle, 3, "");
        let mut migration = Migration::start(&source, &target, NO_GATEWAY);
        let seed = migration.seed();
        block_on(async {
            let mut client = KvClient::connect(source.urls.clone()).await.unwrap();
            for number in 0..LOCKS {
                let key = format!("lock/{number}");
                client.txn(transaction([put(&key, 1, 0)])).await.unwrap();
                let release = pb::DeleteRangeRequest {
                    key: key.into(),
                    ..Default::default()
                };
                client.delete_range(release).await.unwrap();
            }
        });
        target.restore(&seed, "");
        migration.await_ready();
        migration.switch();
        assert_eq!(target.content(), source.content());
    }
}
