//! Three etcd members move to Pintle and back through the gateway, under the chaos test's clients, a lock holder and
//! the kube-apiserver in `PINTLE_KUBE_APISERVER`, or else ours.

use std::fs;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use harness::{DEADLINE, Process, free_port, peers, wait_until};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::kv_client::KvClient;
use tempfile::TempDir;

use super::fixture::{Migration, NO_GATEWAY};
use super::gateway::Gateway;
use crate::SERIAL;
use crate::program::Traffic;
use crate::stores::{Kind, Store, block_on};

const FLAGS: &str = "--watch-progress-notify-interval=300ms";
const LOCK_TTL: i64 = 10;

/// Waits until a lease has expired that is longer than the lock's.
fn outlast_the_lock(store: &Store) {
    store.grant(1, LOCK_TTL + 2);
    store.ok("put /foreign/clock 1 --lease=1");
    wait_until(|| store.ok("get /foreign/clock").is_empty());
}

/// The longest time between two acknowledged writes of one client.
async fn longest_pause(address: &str, is_over: impl Fn() -> bool) -> Duration {
    let mut client = KvClient::connect(format!("http://{address}"))
        .await
        .unwrap();
    let request = pb::PutRequest {
        key: "/foreign/pause".into(),
        ..Default::default()
    };
    let mut ticks = tokio::time::interval(Duration::from_millis(20));
    let mut longest = Duration::ZERO;
    let mut last = Instant::now();
    loop {
        ticks.tick().await;
        let is_last = is_over();
        let reply = tokio::time::timeout(DEADLINE, client.put(request.clone()))
            .await
            .unwrap();
        longest = longest.max(last.elapsed());
        if is_last {
            return longest;
        }
        if reply.is_ok() {
            last = Instant::now();
        }
    }
}

struct Kubernetes {
    process: Process,
    port: u16,
    created: usize,
    dir: TempDir,
}

impl Kubernetes {
    fn start(store: &str) -> Self {
        let mut command =
            std::env::var_os("PINTLE_KUBE_APISERVER").map_or_else(Self::ours, Command::new);
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("tokens"), "admin,admin,1\n").unwrap();
        let key = rcgen::KeyPair::generate().unwrap();
        fs::write(dir.path().join("sa.key"), key.serialize_pem()).unwrap();
        fs::write(dir.path().join("sa.pub"), key.public_key_pem()).unwrap();
        let port = free_port().unwrap();
        // The checker reads the whole history, so nothing may compact it.
        let flags = format!(
            "--etcd-servers=http://{store} --etcd-prefix=/foreign/registry --etcd-compaction-interval=0 \
             --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none --secure-port={port} \
             --cert-dir=. --token-auth-file=tokens --authorization-mode=AlwaysAllow --service-account-issuer=test \
             --service-account-key-file=sa.pub --service-account-signing-key-file=sa.key"
        );
        command.current_dir(&dir).args(flags.split_whitespace());
        let process = Process::start(&mut command, dir.path().join("log"));
        let mut server = Self {
            process,
            port,
            created: 0,
            dir,
        };
        for path in ["/readyz", "/api/v1/namespaces/default"] {
            let mut get = server.kubectl(&format!("get --raw {path}"));
            wait_until(|| {
                server.process.assert_running();
                harness::output(&mut get, DEADLINE)
                    .unwrap()
                    .status
                    .success()
            });
        }
        server
    }

    fn ours() -> Command {
        let mut command = Command::new(harness::binary("pintle").unwrap());
        command.arg("kube-apiserver");
        command
    }

    /// One watch request, which is not repeated if it ends.
    fn watch(&self) -> Process {
        let mut command = self.kubectl("get --raw /api/v1/namespaces/default/configmaps?watch=1");
        Process::start(&mut command, self.dir.path().join("watch"))
    }

    /// Creates an object, and waits until `watch` reports it.
    fn create(&mut self, watch: &mut Process) {
        self.process.assert_running();
        self.created += 1;
        let name = format!("object-{}", self.created);
        harness::succeed(
            &mut self.kubectl(&format!("create configmap {name}")),
            DEADLINE,
        );
        watch.wait_for_line(&[&name]);
    }

    fn kubectl(&self, line: &str) -> Command {
        let mut command = Command::new(peers::kubectl().unwrap());
        let line = format!(
            "--server=https://127.0.0.1:{} --insecure-skip-tls-verify --token=admin {line}",
            self.port
        );
        command
            .env_clear()
            .env("HOME", self.dir.path())
            .args(line.split_whitespace());
        command
    }
}

mod long {
    use super::*;

    #[test]
    fn three_members_move_to_pintle_and_back_under_load() {
        let _serial = SERIAL.blocking_lock();
        let mut source = Store::new(Kind::Etcd, 3, FLAGS);
        source.launch();
        let gateway = Gateway::start(&source);
        let mut kubernetes = Kubernetes::start(&gateway.address);
        let mut watch = kubernetes.watch();
        // On a busy machine, etcd takes little more than one replayed revision for each of its commits.
        let mut traffic =
            Traffic::start(&["--rate=60".to_owned()], &vec![gateway.address.clone(); 3]);
        let mut lock = Command::new(peers::etcdctl().unwrap());
        lock.args([
            "--endpoints",
            &gateway.address,
            "lock",
            "/foreign/lock",
            &format!("--ttl={LOCK_TTL}"),
        ]);
        let mut holder = Process::start(&mut lock, gateway.path("holder"));
        let lock_key = holder.wait_for_line(&["/foreign/lock/"]);
        let locked = source.json(&format!("get {lock_key}"))["kvs"].take();
        for kind in [Kind::Pintle, Kind::Etcd] {
            let mut target = Store::new(kind, 3, FLAGS);
            let mut migration = Migration::ready(&source, &mut target, &gateway.flags());
            // The lock's lease runs out at the target, which must not end it.
            migration.process.kill();
            outlast_the_lock(&source);
            migration.resume();
            migration.await_ready();
            kubernetes.create(&mut watch);
            traffic.mark(&format!("switch to {kind:?}"));
            thread::scope(|scope| {
                let switch = scope.spawn(|| migration.switch());
                let pause = block_on(longest_pause(&gateway.address, || switch.is_finished()));
                println!(
                    "to {kind:?}: writes paused for {pause:.0?}. {}",
                    switch.join().unwrap()
                );
            });
            kubernetes.create(&mut watch);
            source.refuses("put /foreign/late 1", "corrupt cluster");
            source = target;
            outlast_the_lock(&source);
            holder.assert_running();
            assert_eq!(source.json(&format!("get {lock_key}"))["kvs"], locked);
        }
        assert_eq!(
            watch.log().matches(r#""type":"ADDED""#).count(),
            kubernetes.created
        );
        drop((watch, kubernetes, holder));
        // No expiry may add a revision while the history is read.
        source.ok("del /foreign/ --prefix");
        let (report, holds) = traffic.end(Duration::from_secs(600));
        println!("{report}");
        assert!(holds);
    }

    #[test]
    fn each_earlier_release_moves_to_pintle_and_back() {
        for kind in [
            Kind::Etcd34,
            Kind::Built("etcd-3.5"),
            Kind::Built("etcd-3.6"),
        ] {
            let mut source = Store::running(kind);
            for line in [
                "user add root:secret",
                "user grant-role root root",
                "auth enable",
            ] {
                source.ok(line);
            }
            let mut lease = 0;
            for kind in [Kind::Pintle, kind] {
                source.credentials = "--user=root:secret".to_owned();
                let mut target = Store::new(kind, 3, "");
                let mut migration = Migration::start(&source, &target, NO_GATEWAY);
                let seed = migration.seed();
                // All of this reaches the target through the spool, from before a compaction.
                for _ in 0..10 {
                    lease = source.json("lease grant 600")["ID"].as_i64().unwrap();
                    source.ok(&format!("put /lock held --lease={lease:x}"));
                    source.ok("del /lock");
                }
                source.ok(&format!("put /{kind:?} held --lease={lease:x}"));
                source.ok(&format!("compact {}", source.revision() - 1));
                target.restore(&seed, "");
                migration.await_ready();
                let warns = migration.process.log().contains("rules of etcd 3.7");
                assert_eq!(warns, kind == Kind::Pintle);
                let content = source.content();
                migration.switch();
                target.credentials = source.credentials.clone();
                assert_eq!(target.content(), content);
                source.refuses("put late 1", "corrupt cluster");
                source = target;
            }
            assert_eq!(source.ttl(lease).1, 600);
        }
    }
}
