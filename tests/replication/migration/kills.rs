//! A migration is killed at each step, and then resumed or aborted.

use harness::{Process, Signal, wait_until};

use super::fixture::{Migration, NO_GATEWAY};
use super::gateway::{Gateway, Relay};
use crate::stores::{Kind, Store, etcdctl, failed, put, succeeded};

/// A migration that is ready to switch.
struct Scene {
    migration: Migration,
    source: Store,
    target: Store,
    gateway: Gateway,
    relay: Relay,
}

impl Scene {
    fn new(from: Kind, to: Kind) -> Self {
        let source = Store::running(from);
        let mut target = Store::new(to, 1, "");
        let mut gateway = Gateway::start(&source);
        let relay = Relay::before(&mut gateway);
        let migration = Migration::ready(&source, &mut target, &gateway.flags());
        Self {
            migration,
            source,
            target,
            gateway,
            relay,
        }
    }

    fn switch_until(&self, step: &'static str) -> Process {
        self.relay.catch(step, || self.migration.begin_switch())
    }

    /// Kills the migration when it has closed the gateway, and still waits for the source.
    fn kill_when_closed(&mut self) {
        let _switch = self.switch_until("close");
        self.source.cluster.pause(0).unwrap();
        self.relay.release();
        let state = self.gateway.path("state");
        wait_until(|| {
            !std::fs::read_to_string(&state)
                .unwrap()
                .contains(r#""closed_by": null"#)
        });
        self.migration.process.kill();
        self.source.cluster.resume(0).unwrap();
    }

    fn resume_at_the_source(&mut self) {
        self.migration.resume();
        self.migration.await_ready();
        self.assert_source_serves();
    }

    fn assert_source_serves(&self) {
        self.gateway.assert_leads_to(&self.source);
        self.target.refuses("put a 2", "user name is empty");
    }

    fn assert_switched(&mut self) {
        assert!(self.migration.process.wait().success());
        assert_eq!(self.target.content(), self.source.content());
        self.source.refuses("put a 2", "corrupt cluster");
        self.gateway.assert_leads_to(&self.target);
        self.gateway.restart();
        self.gateway.assert_leads_to(&self.target);
    }
}

mod long {
    use super::*;

    #[test]
    fn the_snapshot_and_the_replay_resume() {
        let source = Store::running(Kind::Etcd);
        (0..4).for_each(|_| source.txn([put("large", 500_000, 0)]));
        let mut target = Store::new(Kind::Pintle, 1, "");
        let mut migration = Migration::start(&source, &target, NO_GATEWAY);
        migration.process.wait_for_line(&["Taking a snapshot"]);
        migration.resume();
        let seed = migration.seed();
        migration.process.kill();
        target.restore(&seed, "");
        for _ in 0..3 {
            (0..50).for_each(|n| source.txn([put(&format!("k{}", n % 7), n, 0)]));
            migration.resume();
            migration.process.wait_for_line(&["Following"]);
        }
        target.cluster.kill(0);
        source.ok("del k --prefix");
        target.launch();
        migration.switch();
        assert_eq!(target.content(), source.content());
    }

    #[test]
    fn a_switch_is_undone_until_the_target_opens() {
        let mut scene = Scene::new(Kind::Etcd, Kind::Pintle);
        for step in ["hold", "close"] {
            let mut switch = scene.switch_until(step);
            scene.migration.process.kill();
            assert!(!switch.wait().success());
            scene.resume_at_the_source();
        }
        scene.kill_when_closed();
        scene.gateway.restart();
        let read = format!(
            "--endpoints={} --command-timeout=200ms get a",
            scene.gateway.address
        );
        failed(etcdctl(&read), "deadline exceeded");
        scene.resume_at_the_source();
        scene.migration.switch();
        scene.assert_switched();
    }

    #[test]
    fn a_switch_undoes_itself_after_a_signal_or_a_late_change() {
        let mut scene = Scene::new(Kind::Etcd34, Kind::Pintle);
        let mut switch = scene.switch_until("close");
        scene.migration.process.signal(Signal::TERM).unwrap();
        switch.wait();
        scene
            .migration
            .stops("interrupted; to resume", &scene.source);
        for (change, text) in [
            ("alarm disarm", "no longer fenced"),
            ("role add late", "have changed"),
        ] {
            scene.resume_at_the_source();
            let mut switch = scene.switch_until("close");
            scene.source.ok(change);
            scene.relay.release();
            failed((switch.wait().success(), switch.log()), text);
            scene.assert_source_serves();
        }
    }

    #[test]
    fn an_abort_gives_the_source_back() {
        for is_killed in [false, true] {
            let mut scene = Scene::new(Kind::Pintle, Kind::Pintle);
            if is_killed {
                scene.kill_when_closed();
                scene.source.refuses("put a 2", "corrupt cluster");
                failed(scene.migration.command("status"), "repeat `migration run`");
            }
            succeeded(
                scene
                    .migration
                    .command(&format!("abort {}", scene.source.flags())),
            );
            scene.assert_source_serves();
            assert!(!scene.migration.path("seed.db").exists());
        }
    }

    #[test]
    fn an_abort_after_an_undone_switch_needs_no_gateway() {
        let mut scene = Scene::new(Kind::Pintle, Kind::Pintle);
        scene.kill_when_closed();
        scene.resume_at_the_source();
        scene.gateway.process.kill();
        let abort = format!("abort {}", scene.source.flags());
        succeeded(scene.migration.command(&abort));
        scene.source.ok("put still serving");
    }

    #[test]
    fn a_switch_is_finished_once_the_target_may_be_open() {
        for (from, to) in [(Kind::Etcd, Kind::Pintle), (Kind::Pintle, Kind::Etcd)] {
            let mut scene = Scene::new(from, to);
            let mut switch = scene.switch_until("close");
            scene.target.cluster.pause(0).unwrap();
            scene.relay.release();
            wait_until(|| {
                scene
                    .migration
                    .command("status")
                    .1
                    .contains("phase: opening")
            });
            scene.migration.process.kill();
            switch.wait();
            scene.target.cluster.resume(0).unwrap();
            failed(scene.migration.command("abort"), "too late to abort");
            scene.relay.catch("move", || scene.migration.resume());
            scene.migration.resume();
            scene.assert_switched();
        }
    }
}
