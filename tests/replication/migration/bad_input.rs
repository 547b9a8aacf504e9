//! What stops a migration. The source keeps serving in each case.

use std::fs;

use super::fixture::{Migration, NO_GATEWAY};
use super::gateway::Gateway;
use crate::stores::{Kind, Store, etcdctl, failed, put, succeeded};

fn pintle() -> Store {
    Store::new(Kind::Pintle, 1, "")
}

mod long {
    use super::*;

    #[test]
    fn a_target_with_other_data_is_left_alone() {
        let source = Store::running(Kind::Pintle);
        let target = Store::running(Kind::Pintle);
        let before = target.content();
        Migration::start(&source, &target, NO_GATEWAY).stops("is not empty", &source);
        assert_eq!(target.content(), before);
        Migration::start(&source, &source, NO_GATEWAY).stops("is not empty", &source);
    }

    #[test]
    fn missing_rights_and_changed_users_stop_it() {
        for kind in [Kind::Etcd34, Kind::Etcd] {
            let mut source = Store::running(kind);
            for line in [
                "user add root:secret",
                "user add alice:pw",
                "user grant-role root root",
            ] {
                source.ok(line);
            }
            // Enabling does not change the auth revision.
            let mut migration = Migration::start(&source, &pintle(), NO_GATEWAY);
            migration.seed();
            source.ok("auth enable");
            source.credentials = "--user=root:secret".to_owned();
            for login in ["", " --user=alice:pw", " --user=root:wrong"] {
                migration.line += login;
                migration.resume();
                migration.stops("a user with the root role", &source);
            }
            migration.line += " --user=root:secret";
            migration.resume();
            migration.stops("have changed since the snapshot", &source);

            let mut target = pintle();
            let mut migration = Migration::ready(&source, &mut target, NO_GATEWAY);
            source.ok("user delete alice");
            source.ok("user add alice:other");
            assert!(!migration.command("switch").0);
            migration.stops("have changed since the snapshot", &source);
        }
    }

    #[test]
    fn a_compaction_before_the_target_starts_loses_nothing() {
        let source = Store::running(Kind::Etcd34);
        let mut target = pintle();
        let mut migration = Migration::start(&source, &target, NO_GATEWAY);
        let seed = migration.seed();
        source.ok("del a");
        source.ok("put b spooled");
        let segment = migration.path("spool").read_dir().unwrap().next().unwrap();
        let segment = segment.unwrap().path();
        harness::wait_until(|| fs::read(&segment).unwrap().ends_with(b"spooled"));
        source.ok(&format!("compaction {} --physical", source.revision()));
        let (success, printed) = migration.command("switch --catch-up-timeout=1ms");
        assert!(
            !success && printed.contains("did not catch up"),
            "{printed}"
        );
        migration.resume();
        target.restore(&seed, "");
        migration.await_ready();
        migration.switch();
        assert_eq!(target.content(), source.content());
        assert!(!migration.path("spool").exists());
    }

    #[test]
    fn a_compaction_while_the_migration_is_down_needs_a_new_start() {
        let source = Store::running(Kind::Etcd34);
        let mut target = pintle();
        let mut migration = Migration::start(&source, &target, NO_GATEWAY);
        let seed = migration.seed();
        migration.process.kill();
        // A watch of this version would omit the deletion without an error.
        source.ok("del a");
        source.ok("compaction 3 --physical");
        source.ok("put b later");
        target.restore(&seed, "");
        migration.resume();
        migration.stops("has overtaken the migration", &source);
        succeeded(migration.command("abort"));
        migration.resume();
        migration.stops("not restored from this migration's seed", &source);
        target.cluster.kill(0);
        fs::remove_dir_all(target.cluster.data_dir(0)).unwrap();
        target.restore(&seed, "");
        migration.resume();
        migration.await_ready();
        migration.switch();
        assert_eq!(target.content(), source.content());
    }

    #[test]
    fn a_differing_hash_stops_it() {
        let source = Store::running(Kind::Etcd);
        let mut target = pintle();
        let mut migration = Migration::ready(&source, &mut target, NO_GATEWAY);
        migration.process.kill();
        source.ok("put a right");
        target.ok(&format!("{} put a wrong", migration.login()));
        migration.resume();
        migration.stops("the hash of revision 3 differs", &source);
        target.refuses("get a", "user name is empty");
    }

    #[test]
    fn a_lower_limit_of_the_target_is_named() {
        let source = Store::running(Kind::Pintle);
        let mut target = Store::new(Kind::Etcd, 1, "--max-request-bytes=1000");
        let mut migration = Migration::ready(&source, &mut target, NO_GATEWAY);
        source.txn([put("a", 2000, 0)]);
        migration.stops("--max-request-bytes", &source);
    }

    #[test]
    fn a_lease_below_the_minimum_of_the_target_does_not_stop_it() {
        let source = Store::running(Kind::Pintle);
        source.grant(1, 70);
        source.ok("put leased 1 --lease=1");
        // The minimum TTL is one and a half election timeouts.
        let mut target = Store::new(Kind::Pintle, 1, "--election-timeout=50000");
        let mut migration = Migration::ready(&source, &mut target, NO_GATEWAY);
        migration.switch();
        assert_eq!(target.content(), source.content());
    }

    #[test]
    fn wrong_flags_and_files_are_refused() {
        let source = Store::running(Kind::Pintle);
        let other = Store::running(Kind::Pintle);
        let mut gateway = Gateway::start(&source);
        let target = pintle();
        Migration::start(&source, &target, "").stops("--gateways=none", &source);
        let tls = format!("{} --target=https://127.0.0.1:1", gateway.flags());
        Migration::start(&source, &target, &tls).stops("only one of source and target", &source);
        for (token, text) in [
            ("short", "fewer than 16 bytes"),
            (
                "not what the gateway has read",
                "failed to control the gateway",
            ),
        ] {
            fs::write(gateway.path("token"), token).unwrap();
            Migration::start(&source, &target, &gateway.flags()).stops(text, &source);
        }
        gateway.process.wait_for_line(&["the tokens differ"]);
        gateway.assert_leads_to(&source);
        fs::write(gateway.path("state"), r#"{"version":2}"#).unwrap();
        assert!(gateway.restart().contains("its version is 2"));

        let mut migration = Migration::start(&source, &target, NO_GATEWAY);
        let seed = migration.seed();
        failed(etcdctl(&migration.line), "already running");
        migration.process.kill();
        failed(migration.command("switch"), "not running");
        failed(migration.command("status"), "has stopped");
        failed(
            etcdctl(&migration.line.replace(&source.urls, &other.urls)),
            "check its endpoints",
        );
        for (state, text) in [(r#"{"version":2}"#, "has version 2"), ("{", "state.json")] {
            fs::write(migration.path("state.json"), state).unwrap();
            failed(etcdctl(&migration.line), text);
        }
        fs::remove_file(migration.path("state.json")).unwrap();
        failed(etcdctl(&migration.line), "holds no migration");
        assert!(seed.exists());
    }

    #[test]
    fn a_switch_names_a_target_member_that_is_down() {
        let source = Store::running(Kind::Etcd);
        let mut target = Store::new(Kind::Pintle, 3, "");
        let mut migration = Migration::ready(&source, &mut target, NO_GATEWAY);
        target.cluster.kill(2);
        let mut switch = migration.begin_switch();
        switch.wait_for_line(&[&target.cluster.client_url(2), "does not answer"]);
        source.ok("put still serving");
        target.cluster.launch(&[2]).unwrap();
        assert!(switch.wait().success(), "{}", switch.log());
        assert!(migration.process.wait().success());
        assert_eq!(target.content(), source.content());
    }

    #[test]
    fn a_switch_that_cannot_be_short_enough_is_not_begun() {
        let source = Store::running(Kind::Etcd);
        source.grant(1, 600);
        let mut target = Store::new(Kind::Pintle, 1, "");
        let flags = format!("{NO_GATEWAY} --switch-timeout=1us");
        let mut migration = Migration::ready(&source, &mut target, &flags);
        assert!(
            migration
                .process
                .log()
                .contains("Clients will pause for about")
        );
        failed(migration.command("switch"), "was not begun");
        migration.stops("--switch-timeout above", &source);
        assert!(!migration.process.log().contains("Switching"));
    }
}
