//! Kills servers under writers and watchers: every acknowledged write survives, none is partial, and no client sees an
//! object go back in time. `go/restarts.go` does the checking.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;

use harness::{ClusterOptions, ControlPlane, DEADLINE, Signal, eventually, wait_until};
use serde_json::json;

use crate::cluster::{Api, Options};
use crate::go;
use crate::wire::{Client, Identity};

/// The default of `PINTLE_KUBE_KILLS`.
const KILLS: u64 = 6;
/// Writes that are acknowledged between two kills.
const WRITES_PER_KILL: u64 = 140;

fn kills() -> u64 {
    let configured = std::env::var("PINTLE_KUBE_KILLS").ok();
    configured.map_or(KILLS, |text| text.parse().unwrap())
}

/// The Go program that writes and watches.
struct Writers {
    child: Child,
    /// The program runs until this is closed.
    stdin: Option<ChildStdin>,
    acknowledged: Arc<AtomicU64>,
    reading: Option<JoinHandle<String>>,
}

impl Drop for Writers {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Writers {
    fn start(servers: &[&Path]) -> Self {
        Self::start_beside(servers, Path::new(""))
    }

    /// Starts the program with one more server, which it only reads from.
    fn start_beside(servers: &[&Path], other: &Path) -> Self {
        let files: Vec<String> = servers
            .iter()
            .map(|path| path.display().to_string())
            .collect();
        let mut child = Command::new(go::program())
            .arg("restarts")
            .env("KUBECONFIG", files.join(":"))
            .env("LOOK_ALSO", other)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let acknowledged = Arc::new(AtomicU64::new(0));
        let stdin = child.stdin.take();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        let shared = acknowledged.clone();
        let reading = std::thread::spawn(move || {
            let mut last = String::new();
            for line in stdout.lines().map_while(Result::ok) {
                match line.strip_prefix("acknowledged ") {
                    Some(count) => shared.store(count.parse().unwrap(), Ordering::Relaxed),
                    None if line == "ok" => {}
                    None => last = line,
                }
            }
            last
        });
        Self {
            child,
            stdin,
            acknowledged,
            reading: Some(reading),
        }
    }

    /// Waits for `more` further acknowledged writes.
    fn await_more(&mut self, more: u64) {
        let wanted = self.acknowledged.load(Ordering::Relaxed) + more;
        let is_enough = eventually(DEADLINE, || {
            let has_ended = !matches!(self.child.try_wait(), Ok(None));
            has_ended || self.acknowledged.load(Ordering::Relaxed) >= wanted
        });
        assert!(is_enough, "{wanted} writes take longer than {DEADLINE:?}");
    }

    /// Stops the program and checks that it succeeded.
    fn end(mut self) {
        drop(self.stdin.take());
        let mut status = None;
        let _ = eventually(DEADLINE, || {
            status = self.child.try_wait().unwrap();
            status.is_some()
        });
        let mut stderr_text = String::new();
        if let Some(mut stderr) = self.child.stderr.take() {
            let _ = self.child.kill();
            std::io::Read::read_to_string(&mut stderr, &mut stderr_text).unwrap();
        }
        assert!(
            status.is_some_and(|status| status.success()),
            "{status:?} {stderr_text}"
        );
        println!("{}", self.reading.take().unwrap().join().unwrap());
    }
}

/// The index of the leader.
fn leader(store: &harness::Cluster) -> usize {
    let leads = |member: usize| {
        let received = harness::get(&store.endpoint(member), "/metrics");
        received.is_ok_and(|(_, text)| text.lines().any(|line| line == "etcd_server_is_leader 1"))
    };
    let mut found = None;
    wait_until(|| {
        found = (0..3).find(|member| leads(*member));
        found.is_some()
    });
    found.unwrap()
}

/// A watch that resumes after a restart gets an earlier deletion or an expiry error, even if no object of the kind is
/// left.
#[test]
fn a_watch_over_a_restart_misses_no_deletion() {
    let mut up = ControlPlane::start(&[]);
    let admin = admin_of(&up);
    let path = "/api/v1/namespaces/default/limitranges";
    let created = admin.make(path, &json!({"metadata": {"name": "last"}}));
    let revision = created["metadata"]["resourceVersion"].as_str().unwrap();
    let deleted = admin.send("DELETE", &format!("{path}/last"), &[], b"");
    assert_eq!(deleted.code, 200, "{}", deleted.text());
    up.process().kill();
    up.restart();
    let watch = format!("{path}?watch=1&timeoutSeconds=1&resourceVersion={revision}");
    let received = admin_of(&up).get(&watch).text();
    assert!(
        received.contains("DELETED") || received.contains("too old resource version"),
        "{received}"
    );
}

/// During a store outage cached reads succeed and other requests fail in time. The server recovers when the store
/// returns.
#[test]
fn the_server_survives_a_store_outage() {
    let mut store = harness::Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
    let api = Api::start(&store.client_url(), &Options::default());
    api.await_ready();
    let admin = api.admin();
    let path = "/api/v1/namespaces/default/configmaps";
    let object = |name: &str| json!({"metadata": {"name": name}});
    admin.make(path, &object("before"));
    assert_eq!(admin.get(&format!("{path}/before")).code, 200);
    for _ in 0..3 {
        store.kill();
        let old = admin.get(&format!("{path}/before?resourceVersion=0"));
        assert_eq!(old.code, 200, "{}", old.text());
        let list = admin.get(&format!("{path}?resourceVersion=0"));
        assert_eq!(list.code, 200, "{}", list.text());
        let all = format!("{path}?timeout=5s");
        let one = format!("{path}/before?timeout=5s");
        for reply in [
            admin.get(&all),
            admin.get(&one),
            admin.json("POST", &all, &object("meanwhile")),
            admin.send("DELETE", &one, &[], b""),
        ] {
            assert!((500..=504).contains(&reply.code), "{}", reply.text());
            assert_eq!(reply.value()["kind"], "Status");
        }
        store.restart().unwrap();
        let is_back = || admin.get(path).code == 200;
        wait_until(is_back);
        assert_eq!(admin.get(&format!("{path}/before")).code, 200);
    }
    admin.make(path, &object("after"));
    let list = admin.get(path).value();
    let names: Vec<&str> = list["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|item| item["metadata"]["name"].as_str().unwrap())
        .collect();
    assert_eq!(names, ["after", "before"]);
}

/// The revision of a server's watch cache.
fn cached_revision(api: &Api) -> u64 {
    let path = "/api/v1/namespaces?resourceVersion=0";
    let list = api.admin().get(path).value();
    let version = list["metadata"]["resourceVersion"].as_str().unwrap();
    version.parse().unwrap()
}

/// A cluster-admin client.
fn admin_of(up: &ControlPlane) -> Client {
    let read = |name: &str| std::fs::read_to_string(up.data_dir().join("pki").join(name)).unwrap();
    let identity = Identity {
        cert: read("admin.crt"),
        key: read("admin.key"),
    };
    Client::new(&up.address(), &read("ca.crt"), Some(&identity))
}

mod long {
    use super::*;

    #[test]
    fn a_killed_server_has_every_acknowledged_write() {
        let mut up = ControlPlane::start(&[]);
        let kubeconfig = up.kubeconfig();
        let mut writers = Writers::start(&[&kubeconfig]);
        for _ in 0..kills() {
            writers.await_more(WRITES_PER_KILL);
            up.process().kill();
            up.restart();
        }
        writers.end();
    }

    #[test]
    fn a_store_that_loses_its_leaders_loses_no_write() {
        let options = ClusterOptions::new(harness::binary("etcd").unwrap(), 3);
        let mut store = harness::Cluster::start(options).unwrap();
        let servers: Vec<String> = (0..3).map(|member| store.client_url(member)).collect();
        let certificates = tempfile::tempdir().unwrap();
        let options = Options {
            certificates: Some(certificates.path().to_owned()),
            ..Options::default()
        };
        let apis = [(); 2].map(|()| Api::start(&servers.join(","), &options));
        apis.iter().for_each(Api::await_ready);
        let kubeconfigs = apis.each_ref().map(|api| api.kubeconfig());
        let mut writers = Writers::start(&kubeconfigs.each_ref().map(|path| path.as_path()));
        for _ in 0..kills() {
            writers.await_more(WRITES_PER_KILL / 2);
            let leader = leader(&store);
            store.kill(leader);
            writers.await_more(WRITES_PER_KILL / 2);
            store.launch(&[leader]).unwrap();
        }
        writers.end();
    }

    /// A server that was paused while the store advanced and compacted relists, and its clients converge.
    #[test]
    fn a_server_that_missed_history_lists_again() {
        let mut store = harness::Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
        let certificates = tempfile::tempdir().unwrap();
        let options = Options {
            certificates: Some(certificates.path().to_owned()),
            ..Options::default()
        };
        let [served, mut paused] = [(); 2].map(|()| Api::start(&store.client_url(), &options));
        served.await_ready();
        paused.await_ready();
        let mut writers = Writers::start_beside(&[&served.kubeconfig()], &paused.kubeconfig());
        writers.await_more(WRITES_PER_KILL);
        for _ in 0..2 {
            paused.signal(Signal::STOP);
            writers.await_more(WRITES_PER_KILL);
            // Its watch of the store has ended, and its resume revision is compacted.
            store.kill();
            store.restart().unwrap();
            writers.await_more(WRITES_PER_KILL);
            let list = served.admin().get("/api/v1/namespaces").value();
            let revision = list["metadata"]["resourceVersion"].as_str().unwrap();
            let mut compact = Command::new(harness::binary("etcdctl").unwrap());
            compact.args(["--endpoints", &store.client_url(), "compact", revision]);
            let output = harness::output(&mut compact, DEADLINE).unwrap();
            assert!(output.status.success(), "{output:?}");
            paused.signal(Signal::CONT);
            // If it were paused again before its list is complete, one list would close both gaps.
            let compacted: u64 = revision.parse().unwrap();
            wait_until(|| cached_revision(&paused) >= compacted);
            writers.await_more(WRITES_PER_KILL);
        }
        writers.end();
        let received = paused.log();
        assert_eq!(received.matches("relisting").count(), 2, "{received}");
    }
}
