//! `etcd gateway` and `etcd grpc-proxy`, as etcd's own `etcdctl` sees them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use harness::{Cluster, ClusterOptions, DEADLINE, Held, Server, eventually, peers};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::lease_client::LeaseClient;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use crate::SERIAL;
use crate::client::healthy;
use crate::command::etcdctl;

/// A gateway or proxy process, which is killed on drop.
struct ProxyProcess {
    child: Child,
    log: PathBuf,
    address: String,
}

impl ProxyProcess {
    /// Starts `etcd <kind> start` and waits for its ready line.
    fn start(etcd: &Path, dir: &Path, kind: &str, ready: &str, flags: &[&str]) -> Self {
        let address = format!("127.0.0.1:{}", harness::free_port().unwrap());
        let log = dir.join(format!("{}.log", address.replace(':', "-")));
        let mut command = Command::new(etcd);
        command
            .current_dir(dir)
            .args([kind, "start", "--listen-addr", &address])
            .args(flags)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(fs::File::create(&log).unwrap());
        if kind == "grpc-proxy" {
            command.args(["--advertise-client-url", &address]);
        }
        let child = command.spawn().unwrap();
        let front = ProxyProcess {
            child,
            log,
            address,
        };
        let is_ready = eventually(DEADLINE, || front.log().contains(ready));
        assert!(is_ready, "{}", front.log());
        front
    }

    fn gateway(dir: &Path, endpoints: &str) -> Self {
        let etcd = harness::binary("etcd").unwrap();
        let flags = ["--endpoints", endpoints, "--retry-delay=100ms"];
        Self::start(
            &etcd,
            dir,
            "gateway",
            "ready to proxy client requests",
            &flags,
        )
    }

    fn proxy(etcd: &Path, dir: &Path, endpoints: &str, flags: &[&str]) -> Self {
        let flags = [&["--endpoints", endpoints], flags].concat();
        Self::start(etcd, dir, "grpc-proxy", "started gRPC proxy", &flags)
    }

    fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// The value of one of the proxy's metrics.
    fn metric(&self, name: &str) -> u64 {
        let (_, text) = harness::get(&self.address, "/proxy/metrics").unwrap();
        let mut lines = text.lines().filter_map(|line| line.split_once(' '));
        let found = lines.find(|(known, _)| *known == name);
        found.map_or(0, |(_, value)| value.parse().unwrap())
    }

    fn capture(&self, arguments: &[&str]) -> (bool, String) {
        etcdctl(&[&["--endpoints", &self.address], arguments].concat())
    }
}

impl Drop for ProxyProcess {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// An `etcdctl watch` with its output in a file.
struct Watcher {
    child: Child,
    printed: PathBuf,
    /// Its stderr.
    errors: PathBuf,
}

impl Watcher {
    fn start(dir: &Path, name: &str, endpoint: &str, arguments: &[&str]) -> Self {
        let printed = dir.join(name);
        let errors = dir.join(format!("{name}.errors"));
        let child = Command::new(peers::etcdctl().unwrap())
            .env_clear()
            .args(["--endpoints", endpoint, "watch"])
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(fs::File::create(&printed).unwrap())
            .stderr(fs::File::create(&errors).unwrap())
            .spawn()
            .unwrap();
        Self {
            child,
            printed,
            errors,
        }
    }

    fn capture(&self) -> String {
        fs::read_to_string(&self.printed).unwrap()
    }

    /// Waits until the output ends with `expected`, and checks that it occurs only once.
    fn awaits(&self, expected: &str) {
        assert!(
            eventually(DEADLINE, || self.capture().ends_with(expected)),
            "expected {expected:?}, got {:?}; {}",
            self.capture(),
            fs::read_to_string(&self.errors).unwrap()
        );
        assert_eq!(self.capture().matches(expected).count(), 1);
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn a_gateway_skips_a_stopped_member_until_it_returns() {
    let _serial = SERIAL.blocking_lock();
    let etcd = harness::binary("etcd").unwrap();
    let dir = tempfile::tempdir().unwrap();
    let mut servers = [(); 2].map(|()| Server::start(&etcd, &[]).unwrap());
    for (name, server) in ["a", "b"].iter().zip(&servers) {
        assert!(etcdctl(&["--endpoints", &server.endpoint(), "put", "name", name]).0);
    }
    let endpoints = format!("{},{}", servers[0].client_url(), servers[1].endpoint());
    let gateway = ProxyProcess::gateway(dir.path(), &endpoints);
    let get_name = || gateway.capture(&["get", "name", "--print-value-only"]).1;
    let mut responses = [get_name(), get_name()];
    responses.sort();
    assert_eq!(responses, ["a\n", "b\n"]);
    servers[0].kill();
    assert_eq!([get_name(), get_name(), get_name()], ["b\n", "b\n", "b\n"]);
    servers[0].restart().unwrap();
    let both = || [get_name(), get_name()].contains(&"a\n".to_owned());
    assert!(eventually(DEADLINE, both), "{}", gateway.log());
}

#[test]
fn a_gateway_does_not_forward_to_itself() {
    let _serial = SERIAL.blocking_lock();
    let address = format!("127.0.0.1:{}", harness::free_port().unwrap());
    let output = Command::new(harness::binary("etcd").unwrap())
        .args(["gateway", "start", "--listen-addr", &address])
        .args(["--endpoints", &address])
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let printed = String::from_utf8_lossy(&output.stderr).into_owned();
    let expected = "should not resolve to the gateway listen addr";
    assert!(printed.contains(expected), "{printed}");
}

/// Commands whose output has no revision; each proxy has its own keys.
const SAME: &[&str] = &[
    "put a 1",
    "get a",
    "get a --consistency=s",
    "get a --consistency=s",
    "put a 2",
    "get a --consistency=s",
    "put b 1 --prev-kv",
    "put b 2 --prev-kv",
    "get a b --print-value-only",
    "get --prefix=true --keys-only a",
    "get --from-key a",
    "get --prefix a --order=DESCEND --sort-by=VALUE --limit 1",
    "put a --ignore-value",
    "put nothing --ignore-value",
    "del b --prev-kv",
    "del b",
    "get b --consistency=s",
    "del --prefix a",
    "get a --consistency=s",
    "put a x --lease=1234",
    "lease timetolive 1234 --keys",
    "lease revoke 1234",
    "lease list",
    "compaction 1000000",
    "endpoint health --command-timeout=5s",
    "auth status",
    "role list",
    "alarm list",
    "get a --rev 1000000",
];

#[test]
fn a_proxy_responds_like_etcds() {
    let _serial = SERIAL.blocking_lock();
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(peers::etcd().unwrap(), &[]).unwrap();
    let ours = harness::binary("etcd").unwrap();
    let real = peers::etcd().unwrap();
    let front = |etcd: &Path, name: &str| {
        ProxyProcess::proxy(etcd, dir.path(), &server.endpoint(), &["--namespace", name])
    };
    let (ours, real) = (front(&ours, "ours/"), front(&real, "real/"));
    for line in SAME {
        let words: Vec<&str> = line.split(' ').collect();
        let printed = [&ours, &real].map(|front| {
            let (success, text) = front.capture(&words);
            let text = text.replace(&front.address, "<address>");
            // Ignore the client's own log lines and durations.
            let kept = text.lines().filter(|line| !line.starts_with('{'));
            let kept: Vec<&str> = kept.map(|l| l.split("took").next().unwrap_or(l)).collect();
            (success, kept.join("\n"))
        });
        assert_eq!(printed[0], printed[1], "{line}");
    }
    let under = |prefix| etcdctl(&["--endpoints", &server.endpoint(), "get", "--prefix", prefix]).1;
    let moved = under("real/").replace("real/", "ours/");
    assert_eq!(under("ours/"), moved);
    assert_eq!(
        ours.metric("etcd_grpc_proxy_cache_hits_total"),
        real.metric("etcd_grpc_proxy_cache_hits_total")
    );
}

#[test]
fn a_proxy_does_not_serve_one_users_read_to_another() {
    let _serial = SERIAL.blocking_lock();
    let dir = tempfile::tempdir().unwrap();
    let etcd = harness::binary("etcd").unwrap();
    let server = Server::start(&etcd, &["--bcrypt-cost=4"]).unwrap();
    let proxy = ProxyProcess::proxy(&etcd, dir.path(), &server.endpoint(), &[]);
    let run = |line: &str| proxy.capture(&Vec::from_iter(line.split_whitespace()));
    for line in [
        "put key secret",
        "user add root:pw",
        "user add other:pw",
        "auth enable",
        "--user=root:pw get key",
    ] {
        let (success, printed) = run(line);
        assert!(success, "{line}: {printed}");
    }
    for user in ["", "--user=other:pw"] {
        let (success, printed) = run(&format!("{user} get key --consistency=s"));
        assert!(!success && !printed.contains("secret"), "{printed}");
    }
}

#[test]
fn keepalives_are_coalesced_and_proxies_discover_each_other() {
    let _serial = SERIAL.blocking_lock();
    let dir = tempfile::tempdir().unwrap();
    let etcd = harness::binary("etcd").unwrap();
    let server = Server::start(&etcd, &[]).unwrap();
    let flags = ["--resolver-prefix=___proxies", "--resolver-ttl=5"];
    let proxies =
        [(); 2].map(|()| ProxyProcess::proxy(&etcd, dir.path(), &server.endpoint(), &flags));
    let known = || proxies[0].capture(&["member", "list"]).1;
    let all = |list: &str| proxies.iter().all(|proxy| list.contains(&proxy.address));
    assert!(eventually(DEADLINE, || all(&known())), "{}", known());
    let (_, granted) = proxies[0].capture(&["lease", "grant", "4"]);
    let lease = granted.split(' ').nth(1).unwrap().to_owned();
    let keep = |proxy: &ProxyProcess| {
        Command::new(peers::etcdctl().unwrap())
            .env_clear()
            .args(["--endpoints", &proxy.address, "lease", "keep-alive", &lease])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap()
    };
    let mut renewers = [keep(&proxies[0]), keep(&proxies[0])];
    // Longer than the lease's TTL.
    std::thread::sleep(Duration::from_secs(5));
    let (_, left) = proxies[1].capture(&["lease", "timetolive", &lease]);
    for renewer in &mut renewers {
        let _ = renewer.kill();
        let _ = renewer.wait();
    }
    assert!(left.contains("granted with TTL(4s), remaining("), "{left}");
    let health = harness::get(&proxies[0].address, "/proxy/health").unwrap();
    assert_eq!(health, (200, r#"{"health":"true","reason":""}"#.into()));
}

#[test]
fn the_last_of_a_repeated_flag_counts_and_lists_add_up() {
    let _serial = SERIAL.blocking_lock();
    let dir = tempfile::tempdir().unwrap();
    let etcd = harness::binary("etcd").unwrap();
    let server = Server::start(&etcd, &[]).unwrap();
    let port = server.endpoint().replace("127.0.0.1", "");
    let unused = format!("127.0.0.1:{}", harness::free_port().unwrap());
    let endpoints = ["--endpoints", &port, "--endpoints", &unused];
    let flags = [&endpoints[..], &["--retry-delay=1s", "--retry-delay=2s"]].concat();
    let gateway = ProxyProcess::start(&etcd, dir.path(), "gateway", "ready to proxy", &flags);
    let repeated = [
        "--namespace=a/",
        "--namespace=b/",
        "--auto-tls",
        "--auto-tls=false",
    ];
    let flags = [&endpoints[..], &repeated].concat();
    let proxy = ProxyProcess::start(
        &etcd,
        dir.path(),
        "grpc-proxy",
        "started gRPC proxy",
        &flags,
    );
    assert!(proxy.capture(&["put", "k", "v"]).0, "{}", proxy.log());
    assert_eq!(gateway.capture(&["get", "b/k"]).1, "b/k\nv\n");
}

#[test]
fn the_scheme_of_an_endpoint_decides_about_tls() {
    let _serial = SERIAL.blocking_lock();
    let dir = tempfile::tempdir().unwrap();
    let etcd = harness::binary("etcd").unwrap();
    let server = Server::start(&etcd, &[]).unwrap();
    let tls = ["--insecure-skip-tls-verify"];
    let plain = ProxyProcess::proxy(&etcd, dir.path(), &server.client_url(), &tls);
    assert!(plain.capture(&["put", "k", "v"]).0, "{}", plain.log());
    assert_eq!(harness::get(&plain.address, "/metrics").unwrap().0, 200);

    let secure = ProxyProcess::proxy(&etcd, dir.path(), &server.endpoint(), &["--auto-tls"]);
    let unused = harness::free_port().unwrap();
    let endpoints = format!("http://127.0.0.1:{unused},https://{}", secure.address);
    let mixed = ProxyProcess::proxy(&etcd, dir.path(), &endpoints, &tls);
    assert_eq!(mixed.capture(&["get", "k"]).1, "k\nv\n", "{}", mixed.log());
}

/// Sends `count` renewals of different leases on a new stream, and awaits a response to each.
async fn renew_many(proxy: &ProxyProcess, count: i64) {
    let url = format!("http://{}", proxy.address);
    let mut client = LeaseClient::connect(url).await.unwrap();
    let (requests, receiver) = mpsc::channel(count.try_into().unwrap());
    for id in 1..=count {
        requests.try_send(pb::LeaseKeepAliveRequest { id }).unwrap();
    }
    let responded = async {
        let opened = client.lease_keep_alive(ReceiverStream::new(receiver));
        let mut responses = opened.await.unwrap().into_inner();
        let mut ids = Vec::new();
        for _ in 0..count {
            ids.push(responses.message().await.unwrap().unwrap().id);
        }
        ids
    };
    let mut ids = tokio::time::timeout(DEADLINE, responded).await.unwrap();
    ids.sort_unstable();
    assert!(ids.into_iter().eq(1..=count));
}

#[tokio::test]
async fn a_burst_of_keepalives_succeeds_in_front_of_etcd() {
    let _serial = SERIAL.lock().await;
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(peers::etcd().unwrap(), &[]).unwrap();
    let etcd = harness::binary("etcd").unwrap();
    let proxy = ProxyProcess::proxy(&etcd, dir.path(), &server.endpoint(), &[]);
    renew_many(&proxy, 8_000).await;
}

#[tokio::test]
async fn renewals_move_on_from_a_hung_or_isolated_member() {
    let _serial = SERIAL.lock().await;
    let dir = tempfile::tempdir().unwrap();
    let etcd = harness::binary("etcd").unwrap();
    let mut cluster = Cluster::start(ClusterOptions::new(&etcd, 3)).unwrap();
    let endpoints: Vec<String> = (0..3).map(|member| cluster.endpoint(member)).collect();
    let proxy = ProxyProcess::proxy(&etcd, dir.path(), &endpoints.join(","), &[]);
    renew_many(&proxy, 10).await;
    for member in 0..3 {
        cluster.pause(member).unwrap();
        renew_many(&proxy, 10).await;
        cluster.resume(member).unwrap();
        healthy(&cluster, &[0, 1, 2]).await;
    }
    for member in 0..3 {
        cluster.links().isolate(member);
        renew_many(&proxy, 10).await;
        cluster.links().heal(Held::Delivered);
        healthy(&cluster, &[0, 1, 2]).await;
    }
}

#[test]
fn streams_that_require_a_leader_are_served_with_authentication() {
    let _serial = SERIAL.blocking_lock();
    let dir = tempfile::tempdir().unwrap();
    let etcd = harness::binary("etcd").unwrap();
    let server = Server::start(&etcd, &["--bcrypt-cost=4"]).unwrap();
    for line in [
        "put k v",
        "user add root:pw",
        "user grant-role root root",
        "auth enable",
    ] {
        let words: Vec<&str> = line.split(' ').collect();
        assert!(etcdctl(&[&["--endpoints", &server.endpoint()], &words[..]].concat()).0);
    }
    let proxy = ProxyProcess::proxy(&etcd, dir.path(), &server.endpoint(), &[]);
    // The command fails at the first event, which ends the watch.
    let watch = ["--user=root:pw", "watch", "k", "--rev=1", "--", "false"];
    let is_served = || proxy.capture(&watch).1.starts_with("PUT\nk\nv\n");
    assert!(eventually(DEADLINE, is_served), "{}", proxy.log());
}

mod long {
    use super::*;

    #[test]
    fn watches_are_shared_and_outlive_members() {
        let _serial = SERIAL.blocking_lock();
        let dir = tempfile::tempdir().unwrap();
        let etcd = harness::binary("etcd").unwrap();
        let mut cluster = Cluster::start(ClusterOptions::new(&etcd, 3)).unwrap();
        let endpoints: Vec<String> = (0..3).map(|member| cluster.endpoint(member)).collect();
        let proxy = ProxyProcess::proxy(&etcd, dir.path(), &endpoints.join(","), &[]);
        assert!(proxy.capture(&["put", "x0", "0"]).0);
        let watch =
            |name, arguments: &[&str]| Watcher::start(dir.path(), name, &proxy.address, arguments);
        let plain = watch("plain", &["x", "--prefix"]);
        let previous = watch("previous", &["x", "--prefix", "--prev-kv"]);
        let past = watch("past", &["x", "--prefix", "--rev=1"]);
        let mut printed = String::new();
        let all = [&plain, &previous, &past];
        let have_events = || {
            proxy.capture(&["put", "x0", "0"]);
            all.iter().all(|watcher| !watcher.capture().is_empty())
        };
        assert!(eventually(DEADLINE, have_events), "{}", proxy.log());
        // One watch starts in the past, and is coalesced with the others once it has caught up.
        let shared = || proxy.metric("etcd_grpc_proxy_watchers_coalescing_total");
        assert!(eventually(DEADLINE, || shared() == 2), "{}", shared());
        for round in 0..3 {
            let put = |value: &str| proxy.capture(&["put", "x1", value, "--command-timeout=20s"]);
            let value = round.to_string();
            assert!(eventually(DEADLINE, || put(&value).0), "{}", proxy.log());
            printed += &format!("PUT\nx1\n{round}\n");
            plain.awaits(&printed);
            past.awaits(&printed);
            cluster.kill(round);
            cluster.launch(&[round]).unwrap();
        }
        let with_previous = printed.replace("PUT\nx1\n1", "PUT\nx1\n0\nx1\n1");
        let with_previous = with_previous.replace("PUT\nx1\n2", "PUT\nx1\n1\nx1\n2");
        previous.awaits(&with_previous);
        // etcdctl's watches require a leader. If the last killed member was the leader, all are reopened and coalesced
        // again.
        assert!(eventually(DEADLINE, || shared() == 2), "{}", shared());
    }
}
