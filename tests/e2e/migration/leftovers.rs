//! A migration leaves neither v2 keys nor clients behind, unless a flag accepts that.

use std::process::Command;

use harness::{DEADLINE, wait_until};

use super::fixture::{Migration, NO_GATEWAY, spawn};
use super::gateway::Gateway;
use super::store::{Kind, Store, etcdctl, failed};

fn v2(store: &Store, line: &str) {
    let mut command = Command::new(harness::binary("etcdctl").unwrap());
    command.env("ETCDCTL_API", "2");
    command.args([
        "--timeout=30s",
        "--total-timeout=30s",
        "--endpoints",
        &store.urls,
    ]);
    harness::succeed(command.args(line.split(' ')), DEADLINE);
}

#[test]
fn v2_keys_stop_the_start_and_the_switch() {
    for (kind, key) in [(Kind::Etcd34, "/leader"), (Kind::Pintle, "/_hidden")] {
        let mut source = Store::new(kind, 1, "--enable-v2");
        source.launch();
        source.ok("put a 1");
        v2(&source, &format!("set {key} one"));
        let mut target = Store::new(Kind::Pintle, 1, "");
        let mut migration = Migration::start(&source, &target, NO_GATEWAY);
        migration.stops("--discard-v2-keys", &source);
        assert!(!migration.path("seed.db").exists());

        v2(&source, &format!("rm {key}"));
        migration.resume();
        target.restore(&migration.seed(), "");
        migration.await_ready();
        v2(&source, "set /late two");
        failed(migration.command("switch"), "has /late");
        migration.stops("--discard-v2-keys", &source);

        migration.line += " --discard-v2-keys";
        migration.resume();
        migration.await_ready();
        migration.switch();
        assert_eq!(target.content(), source.content());
    }
}

#[test]
fn a_client_that_bypasses_the_gateway_stops_the_switch() {
    for (kind, size, command, accepts) in [
        (Kind::Etcd34, 1, "lease keep-alive 1", false),
        (Kind::Etcd, 3, "watch a --rev=1", false),
        (Kind::Pintle, 1, "lease keep-alive 1", true),
    ] {
        let mut source = Store::new(kind, size, "");
        source.launch();
        source.ok("put a 1");
        source.grant(1, 600);
        // Of several members, the migration has to find the client's by itself.
        source.urls = source.cluster.client_url(0);
        let gateway = Gateway::start(&source);
        let start = |endpoint: &str, name| {
            let line = format!("--endpoints={endpoint} {command}");
            let client = spawn("etcdctl", &line, &gateway.path(name));
            wait_until(|| client.log().contains("PUT") || client.log().contains("keepalived"));
            client
        };
        let _forwarded = start(&gateway.address, "forwarded");
        let mut direct = start(&source.cluster.client_url(size - 1), "direct");
        let mut target = Store::new(Kind::Pintle, 1, "");
        let mut migration = Migration::ready(&source, &mut target, &gateway.flags());
        failed(migration.command("switch"), "streams: 1)");
        migration.stops("use_proxies", &source);
        gateway.assert_leads_to(&source);

        if accepts {
            migration.line += " --leave-clients-behind";
        } else {
            direct.kill();
        }
        if size > 1 {
            source.cluster.kill(size - 1);
            wait_until(|| etcdctl(&format!("{} get a", source.flags())).0);
        }
        migration.resume();
        migration.await_ready();
        migration.switch();
        gateway.assert_leads_to(&target);
    }
}
