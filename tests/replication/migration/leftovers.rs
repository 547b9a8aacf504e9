//! A migration leaves neither v2 keys nor clients behind, unless a flag accepts that.

use std::process::Command;
use std::time::Instant;

use harness::{DEADLINE, wait_until};
use serde_json::Value;

use super::fixture::{Migration, NO_GATEWAY, spawn};
use super::gateway::Gateway;
use crate::stores::{Kind, Store, etcdctl, failed};

fn v2(store: &Store, line: &str) -> String {
    let mut command = Command::new(harness::binary("etcdctl").unwrap());
    command.env("ETCDCTL_API", "2");
    command.args([
        "--timeout=30s",
        "--total-timeout=30s",
        "--endpoints",
        &store.urls,
    ]);
    harness::succeed(command.args(line.split(' ')), DEADLINE)
}

fn v2_get(store: &Store, target: &str) -> Value {
    let (_, body) = harness::get(&store.cluster.endpoint(0), &format!("/v2/keys{target}")).unwrap();
    serde_json::from_str(&body).unwrap()
}

/// Each key with its value, and whether it expires.
fn v2_keys(node: &Value) -> Vec<String> {
    let own = format!(
        "{} {} {}",
        node["key"],
        node["value"],
        node["ttl"].is_number()
    );
    let children = node["nodes"].as_array().into_iter().flatten();
    children.flat_map(v2_keys).chain([own]).collect()
}

mod long {
    use super::*;

    #[test]
    fn v2_keys_carry_over_with_their_ttls() {
        for kind in [Kind::Etcd34, Kind::Pintle] {
            let mut source = Store::new(kind, 1, "--enable-v2");
            source.launch();
            source.ok("put a 1");
            for line in [
                "set /leader one --ttl=3600",
                "set /odd/?%#+ä &=+%41",
                "set /changed before",
                "set /gone/deep/key 1",
                "set /kind file",
                "set /kept 1 --ttl=3600",
                "mkdir /empty",
                "set /_own/a 1",
                "set /_own/gone 1",
                "mkdir /lapsing --ttl=7200",
                "mk --in-order /lapsing first",
            ] {
                v2(&source, line);
            }
            let mut target = Store::new(Kind::Pintle, 1, "--enable-v2");
            let flags = format!("{NO_GATEWAY} --hidden-v2-keys=/_own/,kept2/_late,/_typo");
            let mut migration = Migration::ready(&source, &mut target, &flags);
            for line in [
                "rm /_own/gone",
                "set /kept2/_late 2",
                "set /changed after",
                "rm -r /gone",
                "rm /kind",
                "set /kind/below 1",
                "set /kept 1",
            ] {
                v2(&source, line);
            }
            let all = |store| v2_keys(&v2_get(store, "/?recursive=true&sorted=true")["node"]);
            let (keys, leader) = (all(&source), v2_get(&source, "/leader"));
            let read_at = Instant::now();
            let said = migration.switch();
            assert!(
                said.contains("it stays fenced") && said.contains(r#"lacks ["/_typo"]"#),
                "{said}"
            );

            assert_eq!(all(&target), keys);
            assert_eq!(v2(&target, "ls /_own").trim(), "/_own/a");
            assert_eq!(v2(&target, "get /kept2/_late").trim(), "2");
            // A client that has bypassed the gateways must not keep a lock there.
            assert_eq!(v2_get(&source, "/leader")["errorCode"], 110);
            let ttl = |key: &Value| key["node"]["ttl"].as_u64().unwrap();
            let left = ttl(&v2_get(&target, "/leader"));
            assert!((ttl(&leader) - read_at.elapsed().as_secs() - 2..=3600).contains(&left));
            // A client's index from the source neither matches nor hides a change.
            let index = &leader["node"]["modifiedIndex"];
            let watch = v2_get(&target, &format!("/leader?wait=true&waitIndex={index}"));
            assert_eq!(watch["errorCode"], 401);
            v2(&target, "mk --in-order /lapsing second");
            let queue = v2_get(&target, "/lapsing?sorted=true");
            assert_eq!(queue["node"]["nodes"][1]["value"], "second");
        }
    }

    #[test]
    fn v2_keys_that_cannot_carry_over_stop_the_migration() {
        let start = |kind, lines: &[&str]| {
            let mut source = Store::new(kind, 1, "--enable-v2");
            source.launch();
            source.ok("put a 1");
            lines.iter().for_each(|line| drop(v2(&source, line)));
            let target = Store::new(Kind::Pintle, 1, "");
            let migration = Migration::start(&source, &target, NO_GATEWAY);
            (source, target, migration)
        };
        for (kind, lines, text) in [
            (Kind::Pintle, &["set /a/_hidden 1"][..], "does not list it"),
            (
                Kind::Etcd34,
                &["user add root:secret", "auth enable"],
                "v2 authentication",
            ),
        ] {
            let (source, _target, mut migration) = start(kind, lines);
            migration.stops(text, &source);
            assert!(!migration.path("seed.db").exists());
        }

        let (source, mut target, mut migration) = start(Kind::Etcd34, &["set /leader one"]);
        target.restore(&migration.seed(), "");
        migration.stops("--enable-v2", &source);
        migration.line += " --discard-v2-keys";
        migration.resume();
        migration.await_ready();
        migration.switch();
        assert_eq!(target.content(), source.content());
        assert_eq!(v2_get(&source, "/leader")["errorCode"], 110);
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
            assert_eq!(migration.switch().contains("at once: clients"), accepts);
            gateway.assert_leads_to(&target);
        }
    }
}
